import ConclaveRaft
import KeyValue
import RaftLog

/// The resource limits of one server. `conclave cluster` passes them to each of its servers.
struct ResourceOptions: Equatable {
    static let memoryRange = MemoryLimit.minimumBytes...(1 << 50)
    static let snapshotBytesRange = (1 << 20)...(1 << 40)
    static let snapshotEntriesRange = 1_000...1_000_000_000
    static let clientsRange = 1...1_000_000
    static let threadsRange = 1...64

    /// The server's memory limit. Nil means its share of the available memory.
    var memoryBytes: Int?
    /// Take a snapshot when the log has grown by this many bytes, or by `snapshotEntries`.
    var snapshotBytes = SnapshotPolicy().logBytes
    /// Take a snapshot when the log has grown by this many entries, or by `snapshotBytes`.
    var snapshotEntries = SnapshotPolicy().entries
    var clients = ClientLimits()
    /// The number of threads that run the server's actors. Nil means its share of the processors.
    var threads: Int?

    var arguments: [String] {
        let defaults = ResourceOptions()
        var arguments: [String] = []
        if let memoryBytes { arguments += ["--memory", "\(memoryBytes)"] }
        if snapshotBytes != defaults.snapshotBytes { arguments += ["--snapshot-bytes", "\(snapshotBytes)"] }
        if snapshotEntries != defaults.snapshotEntries { arguments += ["--snapshot-entries", "\(snapshotEntries)"] }
        if clients != defaults.clients { arguments += ["--max-clients", "\(clients.maximumClients)"] }
        if let threads { arguments += ["--threads", "\(threads)"] }
        return arguments
    }

    static let specifications = [
        OptionSpec(
            name: "--memory",
            placeholder: "SIZE",
            help: "memory limit of a server, at least 64mb; half is for data (default: its share, see below)"
        ),
        OptionSpec(
            name: "--snapshot-bytes",
            placeholder: "SIZE",
            help: "take a snapshot when the log has grown by SIZE, at least 1mb (default 128mb)"
        ),
        OptionSpec(
            name: "--snapshot-entries",
            placeholder: "N",
            help: "or by N entries, at least 1000 (default 500000)"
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
    ]

    static let notes = """
        SIZE is in bytes, or with a unit: 64kb, 400mb, 2gb. Half of --memory is for data: when it is used up,
        commands that add data are refused (-OOM), while reads and deletions work. The other half is for the log,
        snapshots and clients. INFO shows used_memory and maxmemory, the limit for data. Give all servers of a cluster
        the same --memory, because the leader's limit applies.
        """
}

extension ResourceOptions {
    init(_ arguments: ScannedArguments) throws(UsageError) {
        memoryBytes = try arguments.size("--memory", in: Self.memoryRange)
        snapshotBytes = try arguments.size("--snapshot-bytes", in: Self.snapshotBytesRange) ?? snapshotBytes
        snapshotEntries =
            try arguments.integer("--snapshot-entries", in: Self.snapshotEntriesRange) ?? snapshotEntries
        clients.maximumClients =
            try arguments.integer("--max-clients", in: Self.clientsRange) ?? clients.maximumClients
        threads = try arguments.integer("--threads", in: Self.threadsRange)
    }
}

/// Parses `65536`, `64kb`, `400mb` or `2gb`, in any letter case, with or without the `b`.
func parseSize(_ text: String) -> Int? {
    let digits = text.prefix { $0.isASCII && $0.isNumber }
    let shifts = ["": 0, "b": 0, "k": 10, "kb": 10, "m": 20, "mb": 20, "g": 30, "gb": 30, "t": 40, "tb": 40]
    guard let number = Int(digits), let shift = shifts[text.dropFirst(digits.count).lowercased()] else { return nil }
    let (size, overflow) = number.multipliedReportingOverflow(by: 1 << shift)
    return overflow ? nil : size
}

/// A size in the format of `parseSize`, in the largest unit without a remainder.
func sizeText(_ bytes: Int) -> String {
    for (shift, unit) in [(40, "tb"), (30, "gb"), (20, "mb"), (10, "kb")] where bytes >= 1 << shift {
        if bytes % (1 << shift) == 0 { return "\(bytes >> shift)\(unit)" }
    }
    return "\(bytes)"
}
