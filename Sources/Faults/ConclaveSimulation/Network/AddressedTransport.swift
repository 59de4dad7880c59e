internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveNet
internal import ConclaveRaft
internal import RaftCore
internal import Synchronization

/// Links a simulated server to the addresses of `setPeers`, as `TCPTransport` does.
///
/// A link dials until both sides accept the other's handshake, and drops frames until then. A `SimulatedNetwork`
/// carries the frames. That knows each server by a number of its own, so several servers may have one id.
/// A link finds the address of a name with the `PeerAddresses` of a real link.
final class AddressedTransport: Transport {
    private struct Link {
        var addresses: PeerAddresses
        /// Tells this link from an earlier one to the same peer.
        let createdAt: UInt64
        /// The number of the server at the other end, while the link is up.
        var server: NodeID?
        var backoff = Backoff.links
        /// Only the attempt that is due at this time counts.
        var dialsAt: UInt64?
        /// When the link to a former peer stops.
        var stopsAt: UInt64?
    }

    private struct State {
        /// Nil before the start and after the stop.
        var sink: (any TransportSink)?
        var peers: [NodeID: HostAddress] = [:]
        var links = NumberedTable<NodeID, Link>()
        /// The handshakes of the servers that this one has accepted, by their numbers.
        var accepted = NumberedTable<NodeID, Handshake>()
        /// From where each peer has last connected.
        var sources = NumberedTable<NodeID, (address: SocketAddress, handshake: Handshake)>()
    }

    /// How long the link to a former peer stays open for its last frames.
    private static let grace = Duration.seconds(1)
    /// A real transport works on its own actors, so nothing takes effect at once.
    private static let reactionTime = Duration.microseconds(200)

    /// Where this transport listens.
    let address: SocketAddress
    private let number: NodeID
    private let handshake: Handshake
    private let network: SimulatedNetwork
    private let carrier: any Transport
    private let portTable: PortTable
    private let wrapSink: SinkWrapper
    private let state = Mutex(State())

    init(
        of number: NodeID,
        _ handshake: Handshake,
        at address: SocketAddress,
        over network: SimulatedNetwork,
        _ portTable: PortTable,
        on machine: SimulatedMachine,
        wrapSink: @escaping SinkWrapper = { $0 }
    ) {
        self.number = number
        self.address = address
        self.handshake = handshake
        self.network = network
        self.portTable = portTable
        self.wrapSink = wrapSink
        carrier = network.transport(of: number, incarnation: handshake.incarnation, on: machine)
    }

    var connectsOnSend: Bool { false }
    var reachesOtherHosts: Bool { true }
    private var sink: (any TransportSink)? { state.withLock { $0.sink } }

    func start<Message>(under context: borrowing Context<Message>, sink: any TransportSink) throws {
        state.withLock { $0.sink = wrapSink(sink) }
        try carrier.start(under: context, sink: self)
    }

    func stop() { state.withLock { $0 = State() } }

    func setPeers(_ peers: [NodeID: HostAddress]) {
        precondition(peers[handshake.node] == nil, "a server is not its own peer")
        state.withLock { $0.peers = peers }
        after(Self.reactionTime) { transport, _ in transport.updateLinks() }
    }

    func redial(_ peer: NodeID) -> Bool {
        after(Self.reactionTime) { transport, _ in
            transport.updateLinks()
            if let link = transport.link(to: peer) { transport.startAfresh(peer, at: link.addresses.peer) }
        }
        return true
    }

    func incarnation(of peer: NodeID) -> UInt64? {
        state.withLock { state in state.links[peer]?.server.flatMap { state.accepted[$0]?.incarnation } }
    }

    func send(_ frame: [UInt8], to peer: NodeID) {
        if let server = link(to: peer)?.server { carrier.send(frame, to: server) }
    }

    func sendUrgent(_ frame: [UInt8], to peer: NodeID) {
        if let server = link(to: peer)?.server { carrier.sendUrgent(frame, to: server) }
    }

    // MARK: Links

    private func link(to peer: NodeID) -> Link? { state.withLock { $0.links[peer] } }

    /// Returns the time of the call, which `body` gets too.
    @discardableResult
    private func after(_ delay: Duration, _ body: @escaping @Sendable (AddressedTransport, UInt64) -> Void) -> UInt64 {
        let time = network.world.now + delay.nanoseconds
        network.world.at(time) { [weak self] in if let self { body(self, time) } }
        return time
    }

    private func updateLinks() {
        let (wanted, linked) = state.withLock { ($0.peers, $0.links.keys) }
        for peer in linked where wanted[peer] == nil && link(to: peer)?.stopsAt == nil {
            let time = after(Self.grace) { if $0.link(to: peer)?.stopsAt == $1 { $0.removeLink(to: peer, .stopped) } }
            state.withLock { $0.links[peer]?.stopsAt = time }
        }
        for (peer, address) in wanted.sorted(by: { $0.key < $1.key }) {
            state.withLock { $0.links[peer]?.stopsAt = nil }
            if link(to: peer)?.addresses.peer != address { startAfresh(peer, at: address) }
            closeIfRefused(peer)
        }
    }

    private func closeIfRefused(_ peer: NodeID) {
        guard let server = link(to: peer)?.server, let other = state.withLock({ $0.accepted[server] }),
            let refusal = sink?.refusal(of: other, isInbound: false)
        else { return }
        network.close(from: number, to: server)
        linkDown(server, .refused(refusal))
    }

    private func startAfresh(_ peer: NodeID, at address: HostAddress) {
        let before = link(to: peer) ?? Link(addresses: PeerAddresses(of: address), createdAt: network.world.now)
        var addresses = before.addresses
        addresses.startAfresh(at: address)
        removeLink(to: peer, .moved)
        state.withLock { $0.links[peer] = Link(addresses: addresses, createdAt: before.createdAt) }
        dial(peer, after: Self.reactionTime)
    }

    private func removeLink(to peer: NodeID, _ reason: LinkFailure) {
        guard let server = state.withLock({ $0.links[peer].take() })?.server else { return }
        network.close(from: number, to: server)
        sink?.linkDown(peer, reason)
    }

    private func dialAgain(_ peer: NodeID) {
        if let delay = state.withLock({ $0.links[peer]?.backoff.next() }) { dial(peer, after: delay) }
    }

    private func dial(_ peer: NodeID, after delay: Duration) {
        let time = after(delay) { transport, time in
            guard let link = transport.link(to: peer), link.dialsAt == time, link.server == nil else { return }
            transport.lookUp(peer)
            transport.tryCurrentAddress(of: peer)
        }
        state.withLock { $0.links[peer]?.dialsAt = time }
    }

    private func lookUp(_ peer: NodeID) {
        guard let names = portTable.names else { return }
        if let source = state.withLock({ $0.sources[peer] }), sink?.trustsSource(of: source.handshake) == true {
            state.withLock { $0.links[peer]?.addresses.peerConnected(from: source.address) }
        }
        guard let lookup = state.withLock({ $0.links[peer]?.addresses.beginLookup() }) else { return }
        // A link that has stopped gets no answer, although a new one may have the same peer.
        let createdAt = link(to: peer)?.createdAt
        names.resolve(lookup.name) { [weak self] resolution in
            guard let self, link(to: peer)?.createdAt == createdAt else { return }
            switch state.withLock({ $0.links[peer]?.addresses.resolved(lookup, resolution) }) {
            case .connect: if link(to: peer)?.server == nil { tryCurrentAddress(of: peer) }
            case .fail: dialAgain(peer)
            case .proceed, nil: break
            }
        }
    }

    private func tryCurrentAddress(of peer: NodeID) {
        guard let address = link(to: peer)?.addresses.current else { return dial(peer, after: Backoff.links.maximum) }
        if connect(to: peer, at: address) { return }
        state.withLock { $0.links[peer]?.addresses.attemptFailed() }
        dialAgain(peer)
    }

    private func connect(to peer: NodeID, at address: SocketAddress) -> Bool {
        guard let other = portTable[address], network.mayConnect(from: number, to: other.number) else { return false }
        let isAccepted = other.accepts(self, expecting: .anyBut(other.handshake.node), isInbound: true)
        guard accepts(other, expecting: .exactly(peer), isInbound: false), isAccepted else { return false }
        network.open(from: number, to: other.number)
        state.withLock { $0.links[peer]?.server = other.number }
        state.withLock { $0.links[peer]?.backoff.reset() }
        sink?.linkUp(peer, incarnation: other.handshake.incarnation)
        if other.sink?.refusal(of: handshake, isInbound: false) == nil {
            other.state.withLock { $0.sources[handshake.node] = (self.address, handshake) }
        }
        // A peer that connects is alive, so the link to it need not wait for its next attempt.
        other.dial(handshake.node, after: Self.reactionTime)
        return true
    }

    private func accepts(_ other: AddressedTransport, expecting expected: Handshake.Expected, isInbound: Bool) -> Bool {
        let greeting = other.handshake
        let refusal =
            handshake.refusal(of: greeting, expecting: expected) ?? sink?.refusal(of: greeting, isInbound: isInbound)
        guard let refusal else {
            state.withLock { $0.accepted[other.number] = greeting }
            return true
        }
        let reported = other.sink?.interpret(refusal, by: handshake, isInbound: !isInbound)
        portTable.record(reported ?? refusal, of: other.number, by: number)
        return false
    }
}

/// Turns the network's numbers into ids.
extension AddressedTransport: TransportSink {
    private func id(of server: NodeID) -> NodeID? { state.withLock { $0.accepted[server]?.node } }

    func received(_ frame: UnsafeRawBufferPointer, from server: NodeID, incarnation: UInt64?) throws {
        guard let peer = state.withLock({ $0.accepted[server] }) else { return }
        try sink?.received(frame, from: peer.node, incarnation: peer.incarnation)
    }

    func bytesArrived(from server: NodeID) { if let peer = id(of: server) { sink?.bytesArrived(from: peer) } }
    func bytesDelivered(to server: NodeID) { if let peer = id(of: server) { sink?.bytesDelivered(to: peer) } }

    /// `connect` reports the link.
    func linkUp(_ server: NodeID, incarnation: UInt64) {}

    func linkDown(_ server: NodeID, _ reason: LinkFailure) {
        guard let peer = id(of: server), link(to: peer)?.server == server else { return }
        state.withLock { $0.links[peer]?.server = nil }
        sink?.linkDown(peer, reason)
        dialAgain(peer)
    }
}
