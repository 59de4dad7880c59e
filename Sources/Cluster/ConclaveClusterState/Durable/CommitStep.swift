/// One change that a turn makes.
@usableFromInline
package enum CommitStep: Equatable, Sendable {
    case save(StoredState)
    /// Removes the state and the timers.
    case delete
    /// Removes an inbox item, or schedules a repeating timer again.
    case consume(UInt64)
    case send(ActorKey, [UInt8])
    /// Replaces the timer with this name. An interval of 0 means once.
    case startTimer(ClusterName, delay: Microseconds, interval: Microseconds, [UInt8])
    case cancelTimer(ClusterName)
    /// Gives the timer that the previous step has started a time of day, which it then follows.
    case moveTimer(ClusterName, due: Microseconds)
    /// An empty answer is one that is too large to keep. Unless `deadline` is 0, the commit is refused from then on.
    case remember(ClusterName, answer: [UInt8], digest: MessageDigest = .init(), deadline: Microseconds = 0)
    /// Adds to the item's failures, and delivers it again after `pause`.
    case postpone(UInt64, failures: UInt64, pause: Microseconds)
    case setAside(UInt64, reason: [UInt8])
    /// Shows operators an item that the previous step has postponed. It keeps its place, and they may discard it.
    /// Only for a table that `flagsItems`.
    case flag(UInt64, reason: [UInt8])
    /// The item is about to be delivered again after its owner failed.
    case attempt(UInt64)
    /// The last step of a commit that has only one item's turn. If a receiver is full, the whole inbox waits for it.
    case mayWait
    case startJob(StoredJob)
    case cancelJob(ActorKey)
    /// Cancels the actor's jobs. It comes before the steps of the turn that deletes the actor. Without it, that
    /// deletion keeps the jobs.
    case cancelOwnJobs
    /// The trace of the commit's following sends and timers. Empty for none.
    case trace([UInt8])
    /// Why a turn has failed, for operators.
    case recordError([UInt8])
}

extension CommitStep {
    @inlinable package var changesState: Bool {
        switch self {
        case .save, .delete: true
        default: false
        }
    }

    @inlinable package var changesOwnInbox: Bool {
        switch self {
        case .save, .send, .remember, .mayWait, .startJob, .cancelJob, .cancelOwnJobs, .trace, .recordError: false
        default: true
        }
    }

    @inlinable package var receiver: ActorKey? { if case .send(let receiver, _) = self { receiver } else { nil } }

    /// The item whose turn this step ends.
    var deliveredItem: UInt64? {
        switch self {
        case .consume(let id), .postpone(let id, _, _), .setAside(let id, _): id
        default: nil
        }
    }

    /// Whether a timer with this name that was read before this step is no longer valid.
    package func ends(timer name: ClusterName) -> Bool {
        switch self {
        case .delete: true
        case .startTimer(let other, _, _, _), .cancelTimer(let other): other == name
        default: false
        }
    }

    /// An upper bound of the encoded size.
    package var sizeBytes: Int {
        switch self {
        case .save(let state): 32 + state.bytes.count
        case .send(let actor, let message): 32 + actor.kind.count + actor.key.count + message.count
        case .startTimer(let name, _, _, let message): 32 + name.count + message.count
        case .remember(let id, let answer, _, _): 32 + id.count + answer.count
        case .cancelTimer(let name), .moveTimer(let name, _): 32 + name.count
        case .setAside(_, let text), .flag(_, let text), .trace(let text), .recordError(let text): 32 + text.count
        case .startJob(let job):
            64 + job.id.kind.count + job.bytes.count + job.trace.count + job.cancellation.count
        case .cancelJob(let id): 48 + id.kind.count + id.key.count
        case .delete, .consume, .postpone, .attempt, .mayWait, .cancelOwnJobs: 32
        }
    }
}
