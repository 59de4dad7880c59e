package import Conclave

/// What a simulation reads from the server that runs on a machine, between two steps.
package protocol ServerView: Sendable {
    /// Whether the actor is a part of the server, and so follows the steady clock.
    func isOwn(_ actor: ActorHandle) -> Bool

    /// The interval at which the server looks for work. Its other waits are multiples of this.
    var tick: Duration { get }
    /// The last entry in the server's log, and the last that it has applied.
    var indexes: (last: UInt64, applied: UInt64) { get }
    /// May read all that the server stores.
    var outlook: ServerOutlook { get }
    /// The messages that are set aside in its replica.
    var setAside: [(kind: String, key: String, reason: String)] { get }
    /// A sentence about each job that is paused in its replica, sorted.
    var pausedJobs: [String] { get }
    /// What has run on this server since it started.
    var work: (turns: Int, attempts: Int) { get }
}

/// What a server waits for.
package struct ServerOutlook {
    package enum State: Comparable {
        case idle
        /// It waits for something that should happen soon, but may never: a leader, a connection, an overdue turn.
        case unsettled
        /// It does something whose time limit follows the steady clock.
        case working
    }

    package let state: State
    /// The time until something is due that is not due yet.
    let next: Duration?

    package init(_ state: State, next: Duration? = nil) {
        self.state = state
        self.next = next
    }
}
