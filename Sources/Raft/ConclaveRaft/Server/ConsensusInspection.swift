import ConclaveCollections
import RaftCore

/// The state of a server's consensus at one instant, in plain numbers, for the live page and the metrics.
package struct ConsensusInspection: Codable, Equatable, Sendable {
    /// Consecutive entries of one term. The run ends where the next one begins.
    package struct TermRun: Codable, Equatable, Sendable {
        package var first: UInt64
        package var term: UInt64
    }

    package struct Follower: Codable, Equatable, Sendable {
        package var id: UInt64
        package var match: UInt64
    }

    private static let maximumRuns = 16

    package var id: UInt64
    package var role: String
    package var standing: String
    package var term: UInt64
    package var leader: UInt64?
    package var voters: [UInt64]
    package var learners: [UInt64]
    package var last: UInt64
    package var committed: UInt64
    package var applied: UInt64
    package var snapshot: UInt64
    /// The latest terms in the log, oldest first.
    package var runs: [TermRun]
    /// Empty unless the server leads.
    package var followers: [Follower]
    /// See `CatchUpProgress.description`. Nil if the server is up to date.
    package var catchUp: String?
    package var leaderChanges = 0
    package var pendingProposals = 0
    /// The time of the inspection, in microseconds of the server's monotonic clock.
    package var clock: UInt64 = 0
    package var trace: ConsensusTrace?

    init(_ core: RaftCore, applied: LogIndex) {
        id = core.id.rawValue
        role = "\(core.role)"
        standing = core.standing.rawValue
        term = core.term.rawValue
        leader = core.leader?.rawValue
        voters = core.configuration.voters.map(\.rawValue)
        learners = core.configuration.learners.map(\.rawValue)
        last = core.lastIndex.rawValue
        committed = core.commitIndex.rawValue
        self.applied = applied.rawValue
        snapshot = core.snapshotIndex.rawValue
        runs = Self.runs(from: core.logStart.index, to: core.lastIndex, term: core.term(at:))
        followers = core.peerStatus.map { Follower(id: $0.id.rawValue, match: $0.match.rawValue) }
    }

    /// Terms never decrease along a log, so a binary search finds the start of each run.
    static func runs(from start: LogIndex, to last: LogIndex, term: (LogIndex) -> Term?) -> [TermRun] {
        var runs: [TermRun] = []
        let first = max(start, LogIndex(1))
        var end = last
        while end >= first, runs.count < maximumRuns, let wanted = term(end) {
            let distance: Int = end - first
            let low = first + (0..<distance).partitioningIndex { term(first + $0) == wanted }
            runs.append(TermRun(first: low.rawValue, term: wanted.rawValue))
            end = low - 1
        }
        return runs.reversed()
    }
}
