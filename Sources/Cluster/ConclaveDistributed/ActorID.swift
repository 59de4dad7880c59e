import ConclaveRemote
import RaftCore

extension ClusterActorSystem {
    /// Identifies a distributed actor in its cluster. It is never used again, not even after a restart.
    ///
    /// A distributed actor can travel only in distributed calls. In other messages, send its `id` and resolve that.
    public struct ActorID: Hashable, Codable, Sendable, CustomStringConvertible {
        /// The address of the actor's `CallHost`.
        let address: RemoteAddress

        init(_ address: RemoteAddress) {
            // Only these parts identify an actor.
            self.address = RemoteAddress(server: address.server, process: address.process, export: address.export)
        }

        /// The server and a number.
        public var description: String { "\(address.server)/\(address.export)" }
    }
}
