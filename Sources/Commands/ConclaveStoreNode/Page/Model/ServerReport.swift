package import ConclaveKeyValue
package import ConclaveRaft

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// All that the page and the metrics show about one server. Counters start at zero when its process starts.
package struct ServerReport: Codable, Sendable {
    struct Histogram: Codable {
        /// One count for each of `latencyBounds`, plus one for longer durations. Not cumulative.
        var counts: [Int]
        var sumSeconds: Double

        init(_ histogram: LatencyHistogram) {
            counts = histogram.counts
            sumSeconds = histogram.sum / .seconds(1)
        }
    }

    /// A line is about 1 kB long, or about 10 kB with a full trace.
    package static let longestLineBytes = 64 << 10
    private static let linePrefix = #"{"event":"report","report":"#

    var time = wallTime
    var process = ProcessInfo.processInfo.processIdentifier
    var raft: ConsensusInspection
    var isQuarantined: Bool
    var isDiskStalled: Bool
    var isDiskFull: Bool
    var hasSnapshotFailed: Bool
    var silentPeers: Int
    var logBytes: Int
    var stateBytes: Int
    /// Nil if the state has no limit.
    var stateLimitBytes: Int?
    var keys: Int
    var clients: Int
    var commands: Int
    var failures: Int
    /// In seconds.
    var latencyBounds: [Double] = LatencyHistogram.bounds.map { $0 / .seconds(1) }
    var reads: Histogram
    var writes: Histogram

    package init(
        _ raft: ConsensusInspection,
        of server: RaftServer<KeyValueMachine>,
        _ service: KeyValueService,
        keys: Int
    ) {
        let status = server.status.current
        let totals = service.statistics.current
        self.raft = raft
        self.keys = keys
        isQuarantined = status.isQuarantined
        isDiskStalled = status.isDiskStalled
        isDiskFull = server.disk.space != .ample
        hasSnapshotFailed = status.snapshotFailure != nil
        silentPeers = status.silentPeers.count
        logBytes = status.logSizeBytes
        stateBytes = server.status.stateBytes
        stateLimitBytes = status.stateLimitBytes
        clients = service.clientCount
        commands = totals.commands
        failures = totals.failures
        reads = Histogram(totals.reads)
        writes = Histogram(totals.writes)
    }

    /// The form in which a server passes the report to its launcher, without a line end.
    package var jsonLine: String { "\(Self.linePrefix)\(json(self))}" }

    package init?(jsonLine: String) {
        guard jsonLine.hasPrefix(Self.linePrefix) else { return nil }
        let data = Data(jsonLine.utf8).dropFirst(Self.linePrefix.utf8.count).dropLast()
        guard let report = try? JSONDecoder().decode(Self.self, from: data) else { return nil }
        self = report
    }

    /// Does not change while the server is idle.
    var progress: [UInt64] { [raft.term, raft.leader ?? 0, raft.last, raft.applied] }
}
