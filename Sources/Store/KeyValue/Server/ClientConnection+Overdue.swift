import Conclave
import ConclaveRaft

// Answers commands without waiting for the cluster, because a library that gets no answer sends its pipeline again.

extension ClientConnection {
    /// Gives up a write that has been in progress for `limit`, or a read that holds up other commands. Later commands
    /// are refused until its result arrives. Returns whether it gave up.
    mutating func checkOverdue(now: ActorClock.Instant, limit: Duration) -> Bool {
        guard let group = inProgress, group.isTimedWrite || !group.reads.isEmpty && next != nil else { return false }
        inProgress?.foundAt = group.foundAt ?? now
        guard let start = group.foundAt, start.duration(to: now) >= limit else { return false }
        giveUp(group.isTimedWrite ? .timeout : .overloaded, refusing: RaftError.overloaded.reply)
        return true
    }

    mutating func giveUp(_ error: RaftError, refusing refusal: RESPReply) {
        self.refusal = refusal
        if inProgress != nil { finish(.failure(error)) }
    }

    /// Call this when a result arrives. Returns true if its commands were given up.
    mutating func discardsResult() -> Bool {
        guard let refusal else { return false }
        if refusal != .failure(.stopping) { self.refusal = nil }
        return true
    }
}

extension ConnectionState.Handling {
    var needsCluster: Bool {
        switch self {
        case .write, .read, .once, .transaction, .session, .cluster, .wait: true
        case .subscription(let change): change.subscribes
        case .reply, .local, .info, .close, .refuseBrowser: false
        }
    }
}
