package import Conclave
import ConclaveNet
package import ConclaveRaft
package import ConclaveRemote
package import RaftCore

extension RemoteNode {
    /// Starts a node on the kind of transport that Raft uses: TCP, or a simulated network.
    package convenience init(
        id: NodeID,
        process: UInt64,
        options: RemoteOptions,
        transport: any Transport,
        in system: ActorSystem,
        onEvent: @escaping @Sendable (RemoteEvent) -> Void
    ) throws {
        let adapter = TransportAdapter(base: transport)
        try self.init(id: id, process: process, options: options, over: adapter, in: system, onEvent: onEvent)
    }
}

extension RemoteFrameSink: TransportSink {}

private struct TransportAdapter: RemoteTransport {
    let base: any Transport

    func start<Message>(under context: borrowing Context<Message>, sink: RemoteFrameSink) throws {
        try base.start(under: context, sink: sink)
    }

    func isEncrypted(_ peer: NodeID) -> Bool { base.isEncrypted(peer) }

    func setPeers(_ peers: [NodeID: HostAddress]) { base.setPeers(peers) }

    func send(_ frame: [UInt8], to peer: NodeID) { base.send(frame, to: peer) }
}
