/// The states of a `Gate`, and all transitions between them. A pure value.
///
/// The work and the commit advance independently, so that an actor runs while its commit is in flight. Only a rollback
/// changes both. The cases carry counts: an array in a case would be copied at each change.
struct GateState: Sendable {
    enum Work {
        /// The actor neither loads nor runs.
        case idle
        /// The actor loads or runs a batch, with this many of the first waiting calls.
        case busy(callCount: Int)
        /// The actor loads or runs a batch that builds on refused turns. The gate will discard the result.
        case outdated
    }

    enum Commit {
        /// No commit is pending. Between two events of the owner, the gate then holds no turns.
        case idle
        /// The gate waits in `PendingCommits`. Further turns can still join the commit.
        case queued
        /// This many of the first held turns are proposed or being checked.
        case inFlight(turnCount: Int)
    }

    enum Event {
        case batchBegan(callCount: Int)
        /// The batch continues with only this many of its calls.
        case callsWithdrawn(keptCount: Int)
        case batchEnded
        case commitQueued
        case commitBegan(turnCount: Int)
        case commitApplied
        /// The commit was refused, or the shard has moved.
        case rolledBack
    }

    private(set) var work = Work.idle
    private(set) var commit = Commit.idle

    /// How many of the waiting calls the batch uses.
    var startedCount: Int { if case .busy(let callCount) = work { callCount } else { 0 } }

    /// How many of the held turns are in flight.
    var inFlightCount: Int { if case .inFlight(let turnCount) = commit { turnCount } else { 0 } }

    /// Inlined, so that each caller keeps only the rows of its event.
    @inline(__always)
    mutating func handle(_ event: Event) {
        switch (event, work, commit) {
        case (.batchBegan(let callCount), .idle, _): work = .busy(callCount: callCount)
        case (.callsWithdrawn(let keptCount), .busy, _): work = .busy(callCount: keptCount)
        case (.batchEnded, .busy, _), (.batchEnded, .outdated, _): work = .idle
        case (.commitQueued, _, .idle): commit = .queued
        case (.commitBegan(let turnCount), _, .queued): commit = .inFlight(turnCount: turnCount)
        case (.commitApplied, _, .inFlight): commit = .idle
        case (.rolledBack, _, .inFlight), (.rolledBack, _, .idle):
            commit = .idle
            if case .busy = work { work = .outdated }
        default: preconditionFailure("a gate cannot handle \(event): its work is \(work), and its commit is \(commit)")
        }
    }
}
