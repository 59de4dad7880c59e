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
        let isStamped = transport.version(of: server).stampsIdentity
        var stamp = isStamped ? checks.state.withLock { $0.stamp(for: server) } : nil
        if case .raft(let raft) = message, let receiver = raft.receiver {
            // A server of release 0.7.0 or older would handle a message for another directory.
            guard receiver.allows(transport.incarnation(of: server)) else { return }
            stamp?.receiver = receiver
        }
        let frame = WireCodec.encode(message, stamp: stamp)
        let since = stamp == nil ? message.since : max(message.since, .v9)
        if message.isUrgent {
            transport.sendUrgent(frame, to: server, since: since)
        } else {
            transport.send(frame, to: server, since: since)
        }
    }
}
