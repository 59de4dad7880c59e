import ConclaveKeyValue
import ConclaveStoreNode

extension ResourceOptions {
    static let specifications = [
        OptionSpec(
            name: "--memory",
            placeholder: "SIZE",
            help: "memory limit of a server, at least 64mb; half is for data (default: its share, see below)"
        ),
        OptionSpec(
            name: "--snapshot-bytes",
            placeholder: "SIZE",
            help: "take a snapshot after SIZE of log, at least 1mb (default: 128mb, more with much data)"
        ),
        OptionSpec(
            name: "--snapshot-entries",
            placeholder: "N",
            help: "or by N entries, at least 1000 (default: 500000, more with much data)"
        ),
        OptionSpec(
            name: "--max-clients",
            placeholder: "N",
            help: "clients per server at a time; more are refused (default 10000)"
        ),
        OptionSpec(
            name: "--threads",
            placeholder: "N",
            help: "worker threads per server (default: the processors divided by the servers)"
        ),
        OptionSpec(
            name: "--request-timeout",
            placeholder: "MS",
            help: "fail a command after this time; keep it below the clients' timeout (default 2500)"
        ),
    ]

    static let notes = """
        SIZE is in bytes, or has a unit: 64kb, 400MiB, 1.5gb; each is a power of 1024. MS is in milliseconds, or has a
        unit: 150ms, 1.5s.

        Half of --memory is for data: when it is used up, commands that add data are refused (-OOM), while reads and
        deletions work. The other half is for the log, snapshots and clients. INFO shows used_memory and maxmemory, the
        limit for data. Give all servers of a cluster the same --memory, because the leader's limit applies.
        """

    init(_ arguments: ScannedArguments) throws(UsageError) {
        self = .defaults
        memoryBytes = try arguments.size("--memory", in: Self.memoryRange)
        snapshotBytes = try arguments.size("--snapshot-bytes", in: Self.snapshotBytesRange)
        snapshotEntries = try arguments.integer("--snapshot-entries", in: Self.snapshotEntriesRange)
        clients.maximumClients =
            try arguments.integer("--max-clients", in: Self.clientsRange) ?? clients.maximumClients
        threads = try arguments.integer("--threads", in: Self.threadsRange)
        requestTimeoutMilliseconds =
            try arguments.time("--request-timeout", unit: .milliseconds, in: Self.requestTimeoutRange)
            ?? requestTimeoutMilliseconds
    }
}

extension ServerTimes {
    init(_ arguments: ScannedArguments) throws(UsageError) {
        self = .defaults
        let heartbeat = try arguments.time("--heartbeat", unit: .milliseconds, in: Self.heartbeatRange) ?? 100
        let least = Self.electionTimeoutRange.lowerBound
        let most = Self.electionTimeoutRange.upperBound
        let range = least * heartbeat...most * heartbeat
        self.heartbeat = .milliseconds(heartbeat)
        let timeout = try arguments.time("--election-timeout", unit: .milliseconds, in: range)
        electionTimeout = .milliseconds(timeout ?? 3 * heartbeat)
    }
}
