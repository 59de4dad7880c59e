import ConclaveRaft
package import KeyValue
import RaftLog

/// The resource limits of one server. `conclave cluster` passes them to each of its servers.
package struct ResourceOptions: Equatable {
    package static let memoryRange = MemoryLimit.minimumBytes...(1 << 50)
    package static let snapshotBytesRange = (1 << 20)...(1 << 40)
    package static let snapshotEntriesRange = 1_000...1_000_000_000
    package static let clientsRange = 1...1_000_000
    package static let threadsRange = 1...64

    /// The server's memory limit. Nil means its share of the available memory.
    package var memoryBytes: Int?
    /// Take a snapshot when the log has grown by this many bytes, or by `snapshotEntries`.
    package var snapshotBytes = SnapshotPolicy().logBytes
    /// Take a snapshot when the log has grown by this many entries, or by `snapshotBytes`.
    package var snapshotEntries = SnapshotPolicy().entries
    package var clients = ClientLimits()
    /// The number of threads that run the server's actors. Nil means its share of the processors.
    package var threads: Int?

    package static var defaults: Self { Self() }

    package var arguments: [String] {
        let defaults = ResourceOptions()
        var arguments: [String] = []
        if let memoryBytes { arguments += ["--memory", "\(memoryBytes)"] }
        if snapshotBytes != defaults.snapshotBytes { arguments += ["--snapshot-bytes", "\(snapshotBytes)"] }
        if snapshotEntries != defaults.snapshotEntries { arguments += ["--snapshot-entries", "\(snapshotEntries)"] }
        if clients != defaults.clients { arguments += ["--max-clients", "\(clients.maximumClients)"] }
        if let threads { arguments += ["--threads", "\(threads)"] }
        return arguments
    }
}
