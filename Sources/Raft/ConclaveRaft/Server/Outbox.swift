import Conclave
import ConclaveNet
import RaftCore

/// Encodes messages and passes them to the transport. Any thread may use it.
struct Outbox: Sendable {
    let transport: any Transport
    let checks: SharedPeerChecks

    func send(_ message: RaftMessage) {
        send(.raft(message), to: message.to)
    }

    func forward(_ proposal: ForwardedProposal, to leader: NodeID) {
        send(.proposal(proposal), to: leader)
    }

    func send(_ message: WireMessage, to server: NodeID) {
        var stamp = checks.state.withLock { $0.stamp(for: server) }
        if case .raft(let raft) = message, let receiver = raft.receiver {
            // Not every server of protocol 9 checks the receiver of a message (rule P43).
            guard receiver.allows(transport.incarnation(of: server)) else { return }
            stamp.receiver = receiver
        }
        let frame = WireCodec.encode(message, stamp: stamp)
        if message.isUrgent { transport.sendUrgent(frame, to: server) } else { transport.send(frame, to: server) }
    }
}
