/// What INFO reports about a server.
package struct ServerInfo: Sendable {
    /// The Redis version whose commands and error texts are supported. Clients use it to detect features.
    package static let redisVersion = "8.4.0"

    package var conclaveVersion: String
    package var processID: Int
    package var clientPort: Int
    package var uptime: Duration
    package var clientCount: Int
    package var keyCount: Int
    package var expiring: Expiring
    package var memory: Memory
    package var raft: Raft
    var clients: [Line] = []
    var statistics: [Line] = []
    var commandStatistics: [Line] = []

    typealias Line = (name: String, value: String)

    /// The keys that have a deadline, and their mean time to live.
    package struct Expiring: Hashable, Sendable {
        var count = 0
        var meanMilliseconds: Int64 = 0

        fileprivate var text: String { "expires=\(count),avg_ttl=\(meanMilliseconds)" }
    }

    package struct Memory: Hashable, Sendable {
        package var usedBytes: Int
        /// At this limit, only reads and deletions are accepted. Nil means no limit.
        package var maximumBytes: Int?

        package init(usedBytes: Int, maximumBytes: Int?) {
            self.usedBytes = usedBytes
            self.maximumBytes = maximumBytes
        }
    }

    package struct Raft: Hashable, Sendable {
        package var nodeID: UInt64
        /// `leader`, `follower`, `candidate`, `pre-candidate` or `learner`.
        package var role: String
        package var term: UInt64
        package var leaderID: UInt64?
        package var voterIDs: [UInt64]
        package var lastIndex: UInt64
        package var commitIndex: UInt64
        package var appliedIndex: UInt64
        /// `ample`, `low` (only reads and deletions are accepted) or `none`.
        package var diskSpace: String
        /// The log is damaged and not repaired yet.
        package var isQuarantined: Bool

        package init(
            nodeID: UInt64,
            role: String,
            term: UInt64,
            leaderID: UInt64?,
            voterIDs: [UInt64],
            lastIndex: UInt64,
            commitIndex: UInt64,
            appliedIndex: UInt64,
            diskSpace: String,
            isQuarantined: Bool
        ) {
            self.nodeID = nodeID
            self.role = role
            self.term = term
            self.leaderID = leaderID
            self.voterIDs = voterIDs
            self.lastIndex = lastIndex
            self.commitIndex = commitIndex
            self.appliedIndex = appliedIndex
            self.diskSpace = diskSpace
            self.isQuarantined = isQuarantined
        }
    }

    package init(
        conclaveVersion: String,
        processID: Int,
        clientPort: Int,
        uptime: Duration,
        clientCount: Int,
        keyCount: Int,
        expiring: Expiring = Expiring(),
        memory: Memory,
        raft: Raft
    ) {
        self.conclaveVersion = conclaveVersion
        self.processID = processID
        self.clientPort = clientPort
        self.uptime = uptime
        self.clientCount = clientCount
        self.keyCount = keyCount
        self.expiring = expiring
        self.memory = memory
        self.raft = raft
    }

    /// The reply to INFO.
    /// - Parameter sections: names in lower case. `all` and `everything` return all sections. Empty and `default` leave
    ///   out Commandstats. Unknown names are ignored.
    package func reply(sections: [String]) -> RESPReply {
        let wanted = allSections.filter { Self.includes($0.title.lowercased(), in: sections) }
        let texts = wanted.map { section in
            "# \(section.title)\r\n" + section.lines.map { "\($0.name):\($0.value)\r\n" }.joined()
        }
        return .verbatim(format: "txt", text: Bytes(text: texts.joined(separator: "\r\n")))
    }

    static func includes(_ name: String, in sections: [String]) -> Bool {
        if [name, "all", "everything"].contains(where: sections.contains) { return true }
        return name != "commandstats" && (sections.isEmpty || sections.contains("default"))
    }

    /// As Redis writes it: `1.50M`.
    private static func humanSize(_ bytes: Int) -> String {
        let units = [(30, "G"), (20, "M"), (10, "K")]
        guard let (shift, unit) = units.first(where: { bytes >= 1 << $0.0 }) else { return "\(bytes)B" }
        let hundredths = bytes / ((1 << shift) / 64) * 100 / 64
        let fraction = hundredths % 100
        return "\(hundredths / 100).\(fraction < 10 ? "0" : "")\(fraction)\(unit)"
    }

    private typealias Section = (title: String, lines: [Line])

    private var allSections: [Section] {
        let seconds = uptime.components.seconds
        return [
            (
                "Server",
                [
                    ("redis_version", Self.redisVersion),
                    ("redis_mode", "standalone"),
                    ("conclave_version", conclaveVersion),
                    ("process_id", "\(processID)"),
                    ("tcp_port", "\(clientPort)"),
                    ("uptime_in_seconds", "\(seconds)"),
                    ("uptime_in_days", "\(seconds / 86_400)"),
                ]
            ),
            ("Clients", [("connected_clients", "\(clientCount)")] + clients),
            (
                "Memory",
                [
                    ("used_memory", "\(memory.usedBytes)"),
                    ("used_memory_human", Self.humanSize(memory.usedBytes)),
                    ("maxmemory", "\(memory.maximumBytes ?? 0)"),
                    ("maxmemory_human", Self.humanSize(memory.maximumBytes ?? 0)),
                    ("maxmemory_policy", "noeviction"),
                ]
            ),
            ("Stats", statistics),
            ("Replication", [("role", "master")]),
            ("Commandstats", commandStatistics),
            (
                "Raft",
                [
                    ("raft_node_id", "\(raft.nodeID)"),
                    ("raft_role", raft.role),
                    ("raft_term", "\(raft.term)"),
                    ("raft_leader_id", raft.leaderID.map { "\($0)" } ?? ""),
                    ("raft_voters", raft.voterIDs.map { "\($0)" }.joined(separator: ",")),
                    ("raft_last_index", "\(raft.lastIndex)"),
                    ("raft_commit_index", "\(raft.commitIndex)"),
                    ("raft_applied_index", "\(raft.appliedIndex)"),
                    ("raft_disk_space", raft.diskSpace),
                    ("raft_quarantined", raft.isQuarantined ? "1" : "0"),
                ]
            ),
            ("Keyspace", keyCount == 0 ? [] : [("db0", "keys=\(keyCount),\(expiring.text)")]),
        ]
    }
}
