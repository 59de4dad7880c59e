import ConclaveRaft

/// The servers' reports in the text format of Prometheus, version 0.0.4.
struct Metrics {
    private(set) var text = ""
    private let reports: [ServerReport]

    /// A server without a report has only the series `conclave_up`.
    init(servers: [Int], reports: [Int: ServerReport]) {
        self.reports = servers.compactMap { reports[$0] }
        begin("up", "gauge", "Whether the server answered.")
        for id in servers { text += "conclave_up{server=\"\(id)\"} \(reports[id] == nil ? 0 : 1)\n" }
        flag("raft_has_leader", "Whether the server knows a leader.") { $0.raft.leader != nil }
        flag("raft_is_leader", "Whether the server leads.") { $0.raft.leader == $0.raft.id }
        add("raft_term", "The current term.", \.raft.term)
        add("raft_leader_changes_total", "Terms in which the server has known a leader.", \.raft.leaderChanges)
        add("raft_last_index", "The last entry in the log.", \.raft.last)
        add("raft_commit_index", "The last committed entry.", \.raft.committed)
        add("raft_applied_index", "The last applied entry.", \.raft.applied)
        add("raft_snapshot_index", "The last entry in the snapshot.", \.raft.snapshot)
        add("raft_voters", "Voters in the current configuration.", \.raft.voters.count)
        add("raft_learners", "Learners in the current configuration.", \.raft.learners.count)
        add("raft_proposals_pending", "Proposals of this server that are not committed.", \.raft.pendingProposals)
        add("raft_log_bytes", "The size of the log on disk.", \.logBytes)
        flag("raft_quarantined", "Whether the log is damaged and awaiting repair.", \.isQuarantined)
        flag("raft_snapshot_failed", "Whether the last snapshot has failed.", \.hasSnapshotFailed)
        add("raft_peers_silent", "On a leader, peers that do not answer.", \.silentPeers)
        addFollowers()
        flag("disk_stalled", "Whether a write has waited for two election timeouts.", \.isDiskStalled)
        flag("disk_full", "Whether the server refuses writes for lack of disk space.", \.isDiskFull)
        add("state_bytes", "Memory used by keys, values and sessions.", \.stateBytes)
        addStateLimits()
        add("keys", "Keys in the store.", \.keys)
        add("clients", "Connected clients.", \.clients)
        add("commands_total", "Commands from clients.", \.commands)
        add("request_failures_total", "Reads and writes that were refused or timed out.", \.failures)
        histogram("read_duration_seconds", "The duration of successful reads.", \.reads)
        histogram("write_duration_seconds", "The duration of successful writes.", \.writes)
    }

    private mutating func add<Value: BinaryInteger>(_ name: String, _ help: String, _ value: (ServerReport) -> Value) {
        begin(name, name.hasSuffix("_total") ? "counter" : "gauge", help)
        for report in reports { sample(name, report, value(report)) }
    }

    private mutating func flag(_ name: String, _ help: String, _ isSet: (ServerReport) -> Bool) {
        add(name, help) { isSet($0) ? 1 : 0 }
    }

    private mutating func addStateLimits() {
        let name = "state_limit_bytes"
        begin(name, "gauge", "The size of the state at which writes that add data are refused.")
        for report in reports { if let limit = report.stateLimitBytes { sample(name, report, limit) } }
    }

    private mutating func addFollowers() {
        let name = "raft_peer_match_index"
        begin(name, "gauge", "On a leader, the last entry that a peer is known to have stored.")
        for report in reports {
            for peer in report.raft.followers { sample(name, report, peer.match, labels: ",peer=\"\(peer.id)\"") }
        }
    }

    private mutating func histogram(_ name: String, _ help: String, _ value: (ServerReport) -> ServerReport.Histogram) {
        begin(name, "histogram", help)
        for report in reports {
            var total = 0
            for (bound, count) in zip(report.latencyBounds.map(\.description) + ["+Inf"], value(report).counts) {
                total += count
                sample("\(name)_bucket", report, total, labels: ",le=\"\(bound)\"")
            }
            sample("\(name)_sum", report, value(report).sumSeconds)
            sample("\(name)_count", report, total)
        }
    }

    private mutating func begin(_ name: String, _ type: String, _ help: String) {
        text += "# HELP conclave_\(name) \(help)\n# TYPE conclave_\(name) \(type)\n"
    }

    private mutating func sample(_ name: String, _ report: ServerReport, _ value: some Numeric, labels: String = "") {
        text += "conclave_\(name){server=\"\(report.raft.id)\"\(labels)} \(value)\n"
    }
}
