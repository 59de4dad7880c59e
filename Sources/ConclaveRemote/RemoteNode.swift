package import Conclave
package import ConclaveNet
package import ConclaveRaft
package import RaftCore

/// Connects the actors of one system with those of its peers.
package final class RemoteNode: Sendable {
    package let id: NodeID
    package let process: UInt64

    /// Starts the node's actors and the transport. Call `serve` before the first `setPeers`.
    ///
    /// `onEvent` is called on one of the node's actors, serially for each peer. It must not block.
    package init(
        id: NodeID,
        process: UInt64,
        options: RemoteOptions,
        transport: any Transport,
        in system: ActorSystem,
        onEvent: @escaping @Sendable (RemoteEvent) -> Void
    ) throws {
        self.id = id
        self.process = process
    }

    /// Replaces the set of peers, here and in the transport. The node associates only with these. Ignores its own id.
    package func setPeers(_ peers: [NodeID: HostAddress]) {}

    /// The actor's address, which stays the same until the actor ends. For a proxy, the address of its original.
    package func export<Message: Codable>(_ actor: ActorRef<Message>) -> RemoteAddress {
        RemoteAddress(server: id, process: process, export: 0)
    }

    /// The original if it lives here, or else its proxy. Without an association, the proxy has ended.
    package func resolve<Message: Codable>(_ address: RemoteAddress, of type: Message.Type) -> ActorRef<Message> {
        fatalError("not built yet")
    }

    /// Lets peers find `actor` by a number that all servers know.
    package func serve<Message: Codable>(_ actor: ActorRef<Message>, as service: UInt8) {}

    /// The actor that `server` serves under this number. Ask again after each `associated` event.
    package func service<Message: Codable>(_ service: UInt8, at server: NodeID, of type: Message.Type)
        -> ActorRef<Message>
    {
        fatalError("not built yet")
    }

    /// Sorted by server.
    package var traffic: [RemoteTraffic] { [] }

    /// Ends all associations, and stops the node's actors and the transport. Returns at once.
    package func stop() {}

    /// Waits until the node's actors have ended.
    package func stopped() async {}
}
