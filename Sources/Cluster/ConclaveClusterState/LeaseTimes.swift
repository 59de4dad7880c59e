/// The times that follow from the length of a lease. The comments give them for 2 s.
@usableFromInline
package struct LeaseTimes: Sendable {
    package static let allowedNanoseconds: ClosedRange<Nanoseconds> = 500_000_000...120_000_000_000

    @usableFromInline package let lease: Nanoseconds

    @inlinable package init(lease: Nanoseconds) { self.lease = lease }

    /// Raft's heartbeat, and the interval of retries: 100 ms.
    @inlinable package var tick: Nanoseconds { lease / 20 }
    /// 200 ms: an actor that needs a tick within this time does not pause its ticks.
    package var shortestSleep: Nanoseconds { 2 * tick }
    /// The interval of renewals: 200 ms.
    package var renewal: Nanoseconds { lease / 10 }
    /// For the drift of clocks, and for killed actors to end: 200 ms.
    package var margin: Nanoseconds { lease / 10 }
    /// The silence before a suspension: 1 s.
    package var operationTimeout: Nanoseconds { lease / 2 }
    /// The silence before a server loses its vote: 10 s. A restart usually takes less.
    package var absence: Nanoseconds { 5 * lease }
    /// 300 ms: the pause before a command that has had no effect is proposed again.
    package var proposalRetry: Nanoseconds { 3 * tick }
    /// 500 ms: between two checks of a condition that no event announces.
    package var recheck: Nanoseconds { lease / 4 }
    /// 4 s: the wait for a server that may be starting.
    package var shortWait: Nanoseconds { 2 * lease }
    /// 6 s: the wait to learn a name's next holder.
    package var succession: Nanoseconds { 3 * lease }
    /// 10 s: between two counts of waiting jobs and messages.
    package var backlogCount: Nanoseconds { 5 * lease }
    /// 30 s: the wait for what is probably stuck, such as a full inbox or a missing server.
    package var longWait: Nanoseconds { 15 * lease }
    /// 30 s: between two warnings of the same failure.
    package var warningInterval: Nanoseconds { 15 * lease }
    /// 1 min: between two proposals of a command that a limit or a member's version holds back.
    package var refusalRetry: Nanoseconds { 30 * lease }
    /// 5 min: between two warnings of a lasting condition.
    package var reminder: Nanoseconds { 150 * lease }
}
