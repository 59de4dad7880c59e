/// The actors of a system as a tree of values.
///
/// ```swift
/// let snapshot = await system.snapshot()
/// for actor in snapshot.actors { print(actor.path, actor.state) }
/// ```
///
/// Each actor describes itself between two messages, so the tree does not show one single moment. An actor that starts
/// or ends meanwhile may be missing.
public struct SystemSnapshot: Sendable {
    /// The system's name.
    public let name: String
    /// The root, with all actors below it.
    public let root: ActorSnapshot
    /// Messages so far that no actor received.
    public let deadLetterCount: Int
    /// Replies so far that came after their ask was over.
    public let lateReplyCount: Int
    /// Whether actors at the deepest levels were omitted to stay within `maximumActors`.
    public let isTruncated: Bool
    /// See `ActorSystem.describeInSnapshots`.
    package var addition: (any Sendable & CustomStringConvertible)?

    /// All actors, parents before children and older children first.
    public var actors: [ActorSnapshot] {
        var found: [ActorSnapshot] = []
        var next = [root]
        while let actor = next.popLast() {
            found.append(actor)
            next += actor.children.reversed()
        }
        return found
    }

    /// The actor at `path`, if it is in the tree.
    public subscript(path: String) -> ActorSnapshot? { actors.first { $0.path == path } }
}

/// One actor of a snapshot.
public struct ActorSnapshot: Sendable {
    /// The path in the tree.
    public let path: String
    /// Its name, or its behaviour's type if it has none.
    public let label: String
    /// The messages that it takes.
    public let messageType: Any.Type
    /// What it was doing.
    public let state: State
    /// The message that it was handling, if any.
    public let current: CurrentMessage?
    /// The number of queued messages, timers, replies and DOWNs.
    ///
    /// It includes the waiting jobs of a pool, and the messages that wait for capacity in a key's mailbox.
    ///
    /// For an unbounded mailbox, it is capped at `countLimit`, and is nil if the actor did not answer in time.
    public let mailboxDepth: Int?
    /// The capacity of its mailbox; nil if unbounded.
    public let mailboxCapacity: Int?
    /// Messages so far that found its bounded mailbox full.
    public let overflowCount: Int
    /// What only the actor itself knows; nil if it did not answer in time.
    public let details: Details?
    /// Its children, oldest first.
    public internal(set) var children: [ActorSnapshot] {
        get { branch.children ?? [] }
        set { branch = Branch(newValue) }
    }
    var branch = Branch([])

    /// A separate object, so that a deep tree is not released by recursion.
    final class Branch: @unchecked Sendable {
        // SAFETY: changes only in `deinit`.
        private(set) var children: [ActorSnapshot]?

        init(_ children: [ActorSnapshot]) { self.children = children }

        deinit { ThreadState.current.release(children as Any) { children = nil } }
    }

    /// What an actor reports about itself.
    public struct Details: Sendable {
        /// Successful restarts so far.
        public let restartCount: Int
        /// Stashed messages.
        public let stashDepth: Int
        /// The number of pending timers.
        public let timerCount: Int
        /// The number of actors and tasks waiting for it to end.
        public let watcherCount: Int
        /// The paths of the actors that it monitors.
        public let monitoring: [String]
        /// The paths of the actors that it is linked with.
        public let links: [String]
        /// The error of an agent that has failed, and waits for `Agent.restart`.
        public let failure: (any Error)?
        /// For how long a handler or hook has awaited, or an ask has held the mailbox. Nil if none does.
        package let waitTime: Duration?
    }

    /// The highest depth reported for an unbounded mailbox.
    public static var countLimit: Int { 100_000 }

    /// What an actor was doing.
    public enum State: String, Sendable {
        /// Its `started` hook is running, awaits, or is about to run.
        case starting
        /// It was idle or between two messages.
        case receiving
        /// Its handler is running or awaits, or an ask holds its mailbox.
        case handling
        /// It is ready to run and waiting for a worker.
        case waitingForWorker
        /// Its incarnation is ending, once its children have stopped.
        case ending
        /// Its incarnation has ended, and the next one has not started. Also an agent that has failed.
        case suspended
    }

    /// A message in a handler.
    public struct CurrentMessage: Sendable {
        /// The type of the actor's messages.
        public let type: Any.Type
        /// A lower bound on the handler's time: since it began to await or to hold the mailbox, or else since the first
        /// snapshot that found it running.
        public let age: Duration
    }
}
