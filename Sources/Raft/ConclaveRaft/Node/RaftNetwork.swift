import Conclave
import ConclaveNet
public import RaftCore
import Synchronization

/// Connects nodes in one process without sockets. Each direction of each link can be cut.
public final class RaftNetwork: Sendable {
    private struct Link: Hashable {
        let from: NodeID
        let to: NodeID
    }

    private struct Station {
        let handshake: Handshake
        let sink: any TransportSink
        let onRefusal: @Sendable (_ by: NodeID) -> Void
    }

    private struct State {
        var stations: [NodeID: Station] = [:]
        /// Links that were accepted by both nodes.
        var up: Set<Link> = []
        /// Refused links, from the refused node to the refusing one. Each is reported once, until either node restarts.
        var refused: Set<Link> = []
        var cut: Set<Link> = []
        var filter: @Sendable (WireMessage, _ from: NodeID, _ to: NodeID) -> Bool = { _, _, _ in true }
    }

    private let state = Mutex(State())

    /// Creates a network without nodes.
    public init() {}

    /// Drops all messages from and to `node` until `heal`. No node is notified, as with an unplugged cable.
    ///
    /// ```swift
    /// network.isolate(node.status.id)
    /// network.cut(from: NodeID(2), to: NodeID(3))
    /// network.heal()  // ends both faults
    /// ```
    public func isolate(_ node: NodeID) {
        state.withLock { state in
            for other in state.stations.keys where other != node {
                state.cut.insert(Link(from: node, to: other))
                state.cut.insert(Link(from: other, to: node))
            }
        }
    }

    /// Drops all messages from `from` to `to` until `heal`.
    public func cut(from: NodeID, to: NodeID) { state.withLock { _ = $0.cut.insert(Link(from: from, to: to)) } }

    /// Repairs all links.
    public func heal() { state.withLock { $0.cut = [] } }

    /// Calls `filter` for each message that would arrive. If it returns false, the message is dropped.
    func setFilter(_ filter: @escaping @Sendable (WireMessage, _ from: NodeID, _ to: NodeID) -> Bool) {
        state.withLock { $0.filter = filter }
    }

    /// Forges a message, with a stamp that the receiver accepts.
    func deliver(_ message: WireMessage, from: NodeID, to: NodeID) {
        let stamp = state.withLock { state in
            IdentityStamp(
                stage: .empty,
                incarnation: state.stations[from]?.handshake.incarnation ?? 0,
                receiver: .recorded(incarnation: state.stations[to]?.handshake.incarnation ?? 0)
            )
        }
        carry(WireCodec.encode(message, stamp: stamp), from: from, to: to)
    }

    /// Reports a broken connection to the sender. Its next message connects again.
    func breakLink(from: NodeID, to: NodeID) {
        let sender = state.withLock { state in
            state.up.remove(Link(from: from, to: to))
            return state.stations[from]
        }
        sender?.sink.linkDown(to, .closed)
    }

    /// The transport of a node with this handshake.
    /// - Parameter onRefusal: called when another node refuses this one.
    package func transport(
        of handshake: Handshake,
        onRefusal: @escaping @Sendable (_ by: NodeID) -> Void = { _ in }
    ) -> any Transport {
        NetworkStation(self, handshake, onRefusal)
    }

    fileprivate func connect(
        _ handshake: Handshake,
        _ sink: any TransportSink,
        _ onRefusal: @escaping @Sendable (_ by: NodeID) -> Void
    ) {
        let id = handshake.node
        state.withLock { state in
            state.stations[id] = Station(handshake: handshake, sink: sink, onRefusal: onRefusal)
            state.up = state.up.filter { $0.from != id && $0.to != id }
            state.refused = state.refused.filter { $0.from != id && $0.to != id }
        }
    }

    /// Removes a node and notifies its peers immediately, as when a kernel closes connections.
    func disconnect(_ id: NodeID) {
        let others = state.withLock { state in
            state.stations[id] = nil
            let linked = state.up.filter { $0.to == id && !state.cut.contains(Link(from: id, to: $0.from)) }
            state.up = state.up.filter { $0.from != id && $0.to != id }
            return linked.sorted { $0.from < $1.from }.compactMap { state.stations[$0.from] }
        }
        for other in others { other.sink.linkDown(id, .closed) }
    }

    fileprivate func carry(_ frame: [UInt8], from: NodeID, to: NodeID) {
        let link = Link(from: from, to: to)
        let (sender, receiver, isUp, filter) = state.withLock { state in
            let receiver = state.cut.contains(link) ? nil : state.stations[to]
            return (state.stations[from], receiver, state.up.contains(link), state.filter)
        }
        guard let receiver else { return }
        if !isUp, let sender { guard connect(link, sender, receiver) else { return } }
        frame.withUnsafeBytes { bytes in
            do {
                if filter(try WireCodec.decode(bytes), from, to) {
                    try receiver.sink.received(bytes, from: from, incarnation: nil)
                }
            } catch {
                preconditionFailure("a server sent what another refuses: \(error)")
            }
        }
    }

    /// Returns whether `station` refuses `other`, and reports that to `other`.
    private func refuses(_ station: Station, _ other: Station, isInbound: Bool) -> Bool {
        guard let refusal = station.sink.refusal(of: other.handshake, isInbound: isInbound) else { return false }
        guard other.sink.interpret(refusal, by: station.handshake, isInbound: !isInbound) == refusal else {
            return true
        }
        let link = Link(from: other.handshake.node, to: station.handshake.node)
        if state.withLock({ $0.refused.insert(link).inserted }) { other.onRefusal(link.to) }
        return true
    }

    /// Connects a link for its first frame. Returns false if one of the two nodes refuses the other.
    private func connect(_ link: Link, _ sender: Station, _ receiver: Station) -> Bool {
        if refuses(receiver, sender, isInbound: true) || refuses(sender, receiver, isInbound: false) { return false }
        if state.withLock({ $0.up.insert(link).inserted }) {
            sender.sink.linkUp(receiver.handshake.node, incarnation: receiver.handshake.incarnation)
        }
        return true
    }
}

private final class NetworkStation: Transport {
    private let network: RaftNetwork
    private let handshake: Handshake
    private let onRefusal: @Sendable (_ by: NodeID) -> Void

    init(_ network: RaftNetwork, _ handshake: Handshake, _ onRefusal: @escaping @Sendable (_ by: NodeID) -> Void) {
        self.network = network
        self.handshake = handshake
        self.onRefusal = onRefusal
    }

    func start<Message>(under context: borrowing Context<Message>, sink: any TransportSink) throws {
        try context.spawn("network", options: SpawnOptions(restart: .temporary)) { [network, handshake, onRefusal] in
            NetworkPresence(network: network, handshake: handshake, sink: sink, onRefusal: onRefusal)
        }
    }

    /// On this network, nodes are found by id.
    func setPeers(_ peers: [NodeID: HostAddress]) {}

    func send(_ frame: [UInt8], to peer: NodeID) {
        network.carry(frame, from: handshake.node, to: peer)
    }
}

private struct NetworkPresence: Behavior {
    typealias Message = Never

    let network: RaftNetwork
    let handshake: Handshake
    let sink: any TransportSink
    let onRefusal: @Sendable (_ by: NodeID) -> Void

    mutating func started(_ context: borrowing Context<Never>) { network.connect(handshake, sink, onRefusal) }

    mutating func receive(_ message: consuming Never, _ context: borrowing Context<Never>) {}

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Never>) {
        network.disconnect(handshake.node)
    }
}
