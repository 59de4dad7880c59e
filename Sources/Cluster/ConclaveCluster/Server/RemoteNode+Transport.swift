package import Conclave
import ConclaveNet
package import ConclaveRaft
package import ConclaveRemote
package import RaftCore

extension RemoteNode {
    /// Starts a node on the kind of transport that Raft uses: TCP, or a simulated network.
    ///
    /// - Parameter listing: which data directory an id stands for at the moment.
    package convenience init(
        id: NodeID,
        process: UInt64,
        options: RemoteOptions,
        transport: any Transport,
        in system: ActorSystem,
        onEvent: @escaping @Sendable (RemoteEvent) -> Void,
        listing: @escaping @Sendable (NodeID) -> Listing = { _ in .unrecorded }
    ) throws {
        let adapter = TransportAdapter(base: transport, listing: listing)
        try self.init(id: id, process: process, options: options, over: adapter, in: system, onEvent: onEvent)
    }
}

/// Keeps out a server that runs under a member's id with other data. It must not answer the calls for that member.
private struct MemberSink: TransportSink {
    let base: RemoteFrameSink
    let listing: @Sendable (NodeID) -> Listing

    func refusal(of handshake: Handshake, isInbound: Bool) -> Handshake.Refusal? {
        listing(handshake.node).allows(handshake.incarnation) ? nil : .incarnation
    }

    /// A replaced server may have connected before its successor was recorded. Each of its heartbeats would end the
    /// association with that successor.
    func received(_ frame: UnsafeRawBufferPointer, from peer: NodeID, incarnation: UInt64?) throws {
        if listing(peer).allows(incarnation) { try base.received(frame, from: peer) }
    }

    func linkUp(_ peer: NodeID, incarnation: UInt64) { base.linkUp(peer, incarnation: incarnation) }

    func linkDown(_ peer: NodeID, _ reason: LinkFailure) { base.linkDown(peer, reason) }

    func bytesArrived(from peer: NodeID) { base.bytesArrived(from: peer) }
}

private struct TransportAdapter: RemoteTransport {
    let base: any Transport
    let listing: @Sendable (NodeID) -> Listing

    func start<Message>(under context: borrowing Context<Message>, sink: RemoteFrameSink) throws {
        try base.start(under: context, sink: MemberSink(base: sink, listing: listing))
    }

    func isEncrypted(_ peer: NodeID) -> Bool { base.isEncrypted(peer) }

    func setPeers(_ peers: [NodeID: HostAddress]) { base.setPeers(peers) }

    func send(_ frame: [UInt8], to peer: NodeID) { base.send(frame, to: peer) }
}
