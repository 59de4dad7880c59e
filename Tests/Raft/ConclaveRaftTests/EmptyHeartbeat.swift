import RaftCore

extension AppendEntries {
    /// A heartbeat of a leader with an empty log.
    static let emptyHeartbeat = AppendEntries(
        previous: .start,
        entries: [],
        leaderCommit: .zero,
        readRound: .zero,
        session: .zero
    )
}
