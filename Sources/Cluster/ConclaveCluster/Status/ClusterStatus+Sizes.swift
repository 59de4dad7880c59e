import ConclaveClusterState
import ConclaveRaft
import ConclaveText

extension ClusterStatus {
    /// How much data this server holds, and how near that is to its limits. Reading it takes no pass over the keys.
    public struct Sizes: Hashable, Sendable {
        /// The key with the largest state among the durable actors of one kind.
        public struct LargestKey: Hashable, Sendable {
            /// The key. A user may have chosen it, so escape it in a page or a terminal.
            public let key: String
            /// The size of its encoded state.
            public let bytes: Int
        }

        /// The memory of all state: durable actors, their inboxes and request ids, jobs and names.
        public let stateBytes: Int
        /// The limit of ``stateBytes``: half of ``ActorClusterOptions/memoryLimitBytes``. Nil only in a simulation.
        public let stateLimitBytes: Int?
        /// For each kind of durable actor that has stored states, its largest key, or one of several such keys.
        public let largestKeys: [String: LargestKey]
        /// The limit of one key's encoded state.
        public var keyLimitBytes: Int { DurableLimit.stateBytes }
        /// The memory of this server's indexes.
        public let indexBytes: Int
        /// The limit of ``indexBytes``: an eighth of the memory limit. Nil only in a simulation.
        public let indexLimitBytes: Int?
        /// The resident memory of this process, read every 2 s. Nil in a simulation.
        public let processBytes: Int?
        /// The memory of the machine, or of the process's container if that is less. Nil in a simulation.
        public let processLimitBytes: Int?
        /// A message with its remedy for each limit that data is near now, and for each index that has exceeded one.
        public let warnings: [String]
    }
}

extension ClusterStatus.Sizes {
    init(_ replica: LocalReplica) {
        let ledger = replica.view.sizes.current
        let process = replica.raft.status.processMemory
        stateBytes = replica.raft.status.stateBytes
        stateLimitBytes = replica.raft.memoryLimit?.stateBytes
        // Different bytes can be equal strings.
        let largest = ledger.largest.sorted { $0.value < $1.value }
        largestKeys = Dictionary(
            largest.map { ($0.key.text, LargestKey(key: $0.value.key.text, bytes: $0.value.bytes)) },
            uniquingKeysWith: { $1 }
        )
        indexBytes = replica.view.reads.sizes.reduce(0) { $0 + $1.bytes }
        indexLimitBytes = replica.indexLimitBytes
        processBytes = process?.memory.residentBytes
        processLimitBytes = process?.memory.limitBytes
        warnings = ledger.warnings + (process?.warning.map { [$0] } ?? [])
    }

    /// The lines for `ClusterStatus.description`.
    var lines: [String] {
        let limit = stateLimitBytes.map { "of at most \($0)" } ?? "without a limit"
        let largest = largestKeys.sorted { $0.key < $1.key }.map { kind, largest in
            "  largest key of \(kind.jsonQuoted)  \(largest.key.jsonQuoted), \(largest.bytes) bytes"
        }
        return ["  all state  \(stateBytes) bytes, \(limit)"] + largest + warnings.map { "  warning: \($0)" }
    }
}
