import RaftCore

/// The logs of leaders that hold a command which this server cannot read. A pure value.
///
/// This server can never follow such a log to its end. So it ignores the leader, and votes for no server with that log.
/// If a majority does so, it elects a leader without the command, which truncates it. Otherwise the majority continues,
/// and this server waits for its upgrade. Ignoring messages is always safe in Raft.
struct UnreadableLogs {
    /// Older logs are forgotten. Their leaders send the command again if they are elected again.
    private static let bound = 16

    /// The leader's term, and the index of the command.
    private var logs: [LogPosition] = []

    /// Returns whether the log is new.
    mutating func add(ofLeaderIn term: Term, at index: LogIndex) -> Bool {
        guard !logs.contains(where: { $0.term == term }) else { return false }
        logs = logs.suffix(Self.bound - 1) + [LogPosition(index: index, term: term)]
        return true
    }

    func ignores(_ message: RaftMessage) -> Bool {
        guard !logs.isEmpty else { return false }
        switch message.kind {
        case .appendEntries, .installSnapshot, .acknowledged, .timeoutNow:
            return logs.contains { $0.term == message.term }
        case .preVoteRequest(let last), .voteRequest(let last, _):
            // A log that ends with an entry of a term is a prefix of the log of that term's leader.
            return logs.contains { $0.term == last.term && $0.index <= last.index }
        default: return false
        }
    }
}
