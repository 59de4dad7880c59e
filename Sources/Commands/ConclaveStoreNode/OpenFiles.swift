package import ConclaveProgram
import ConclaveSystem

package enum OpenFiles {
    /// Maximum concurrent connections on the peer port.
    static let peerConnections = 64
    /// Descriptors reserved for peer connections, the page, the log, snapshots, and refusing a client.
    static let reserved = 2 * peerConnections + PageServer.maximumConnections + 64

    /// Raises the soft limit of open files as far as clients need it and the hard limit allows.
    /// - Returns: the possible number of clients, at most `wanted`.
    /// - Throws: if the limit leaves no descriptor for any client.
    package static func makeSpace(forClients wanted: Int) throws(CommandFailure) -> Int {
        CurrentProcess.raiseDescriptorLimit(to: wanted + reserved)
        let limit = CurrentProcess.descriptorLimit
        let available = limit - reserved
        guard available > 0 else {
            throw CommandFailure(
                code: .unavailable,
                message: "this process may open only \(limit) files, and a server needs more than "
                    + "\(reserved): raise the limit with `ulimit -Hn`"
            )
        }
        return min(wanted, available)
    }
}
