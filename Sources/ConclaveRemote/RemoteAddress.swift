package import RaftCore

/// Where an actor lives. Plain data, which may be stored and sent to any server.
package struct RemoteAddress: Hashable, Codable, Sendable {
    private let serverNumber: UInt64
    /// Chosen at random when the server starts, so that a restarted process is a new one.
    package let process: UInt64
    /// The actor's number in that process. It is never used again.
    package let export: UInt64
    /// The actor's path in its own system, for people.
    package let path: String

    package var server: NodeID { NodeID(serverNumber) }

    package init(server: NodeID, process: UInt64, export: UInt64, path: String = "") {
        serverNumber = server.rawValue
        self.process = process
        self.export = export
        self.path = path
    }

    private enum CodingKeys: String, CodingKey {
        case serverNumber = "server"
        case process, export, path
    }
}
