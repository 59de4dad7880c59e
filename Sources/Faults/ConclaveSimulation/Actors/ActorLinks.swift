internal import Conclave
internal import ConclaveCluster
internal import ConclaveNet
internal import ConclaveRaft
internal import ConclaveRemote
internal import RaftCore

/// Receives for the actors of a simulated server. Plants bugs in frames.
struct ActorLinks: TransportSink {
    let sink: any TransportSink
    let bug = FrameBug()

    func refusal(of handshake: Handshake, isInbound: Bool) -> Handshake.Refusal? {
        sink.refusal(of: handshake, isInbound: isInbound)
    }

    func received(_ frame: UnsafeRawBufferPointer, from peer: NodeID, incarnation: UInt64?) throws {
        guard let bug else { return try sink.received(frame, from: peer, incarnation: incarnation) }
        try bug.change(frame).withUnsafeBytes { try sink.received($0, from: peer, incarnation: incarnation) }
    }

    func bytesArrived(from peer: NodeID) { sink.bytesArrived(from: peer) }

    func bytesDelivered(to peer: NodeID) { sink.bytesDelivered(to: peer) }

    func linkUp(_ peer: NodeID, incarnation: UInt64) { sink.linkUp(peer, incarnation: incarnation) }

    func linkDown(_ peer: NodeID, _ reason: LinkFailure) { sink.linkDown(peer, reason) }
}
