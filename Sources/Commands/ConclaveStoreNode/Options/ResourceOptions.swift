package import ConclaveKeyValue
import ConclaveRaft

/// The resource limits of one server. `conclave cluster` passes them to each of its servers.
package struct ResourceOptions: Equatable {
    package static let memoryRange = MemoryLimit.minimumBytes...(1 << 50)
    package static let snapshotBytesRange = (1 << 20)...(1 << 40)
    package static let snapshotEntriesRange = 1_000...1_000_000_000
    package static let clientsRange = 1...1_000_000
    package static let threadsRange = 1...64
    /// In milliseconds.
    package static let requestTimeoutRange = 100...3_600_000

    /// The server's memory limit. Nil means its share of the available memory.
    package var memoryBytes: Int?
    /// Take a snapshot when the log has grown by this many bytes, or by `snapshotEntries`. Nil grows with the data.
    package var snapshotBytes: Int?
    /// Take a snapshot when the log has grown by this many entries, or by `snapshotBytes`. Nil grows with the data.
    package var snapshotEntries: Int?
    package var clients = ClientLimits()
    /// The number of threads that run the server's actors. Nil means its share of the processors.
    package var threads: Int?
    /// Shorter than the 3 s after which go-redis sends a command again.
    package var requestTimeoutMilliseconds = 2500

    package static var defaults: Self { Self() }

    package var arguments: [String] {
        let defaults = ResourceOptions()
        var arguments: [String] = []
        if let memoryBytes { arguments += ["--memory", "\(memoryBytes)"] }
        if let snapshotBytes { arguments += ["--snapshot-bytes", "\(snapshotBytes)"] }
        if let snapshotEntries { arguments += ["--snapshot-entries", "\(snapshotEntries)"] }
        if clients != defaults.clients { arguments += ["--max-clients", "\(clients.maximumClients)"] }
        if let threads { arguments += ["--threads", "\(threads)"] }
        if requestTimeoutMilliseconds != defaults.requestTimeoutMilliseconds {
            arguments += ["--request-timeout", "\(requestTimeoutMilliseconds)"]
        }
        return arguments
    }
}
