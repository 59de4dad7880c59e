/// What a follower must have applied to count as caught up: all that its leader had committed a short time ago.
struct CatchUpGoal: Sendable {
    /// Zero until the leader has reported a commit index.
    private(set) var index = LogIndex.zero
    /// The commit index of the leader's last message.
    private(set) var latest = LogIndex.zero
    /// The next goal, and the tick at which the leader reported it.
    private var next: (index: LogIndex, at: UInt64)?

    /// The first report is the goal at once. A later one becomes the goal after at least `delay` ticks.
    mutating func leaderCommitted(_ committed: LogIndex, delay: UInt64, now: UInt64) {
        latest = committed
        if let next, now - next.at < delay { return }
        raise(to: next?.index ?? committed)
        next = (committed, now)
    }

    mutating func raise(to goal: LogIndex) { index = max(index, goal) }
}

extension RaftCore {
    /// This server is catching up until it has applied this entry. Zero unless it follows a leader.
    package var catchUpGoal: LogIndex {
        guard let follower = state.follower, follower.leader != nil else { return .zero }
        return follower.goal.index
    }

    /// Whether a leader that is in contact has committed more than this server knows of.
    package var isBehindLeader: Bool {
        guard let follower = state.follower, let leader = follower.leader else { return false }
        return follower.goal.latest > commitIndex && now - leader.heardAt < UInt64(timing.electionTicks.upperBound)
    }

    /// The stored bytes of the snapshot that this server is receiving. Nil if it receives none.
    package var receivedSnapshotBytes: UInt64? {
        guard let receipt = state.follower?.receipt, receipt.snapshot.last.index > commitIndex else { return nil }
        return receipt.stored
    }
}
