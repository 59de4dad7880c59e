internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveNet
package import ConclaveRaft
package import RaftCore
internal import Synchronization

package typealias SinkWrapper = @Sendable (any TransportSink) -> any TransportSink

/// The `Transport` of simulated machines, with faults and under virtual time.
///
/// As over TCP, a server has one outgoing connection to each peer. The first frame opens the connection with a
/// handshake, in which either side can refuse the other. Frames in transit are lost when it closes. After a link is
/// repaired, its connection stays silent for as long as the link was cut, because TCP doubles the time between
/// retransmissions. If the silence lasts too long, the sender closes the connection.
package final class SimulatedNetwork: Sendable {
    typealias Filter = @Sendable (_ frame: [UInt8], _ from: NodeID, _ to: NodeID) -> Bool

    private struct Link {
        var from: NodeID
        var to: NodeID

        var back: Link { Link(from: to, to: from) }
    }

    private struct LinkState {
        var isCut = false
        var slowBy: UInt64 = 0
        /// Nil means no limit.
        var bitsPerSecond: Int?
        /// Set while frames wait for bandwidth. Its next step is scheduled then.
        var thin: ThinLink?
        /// Nil until the next frame opens one.
        var connection: Connection?
        /// A connection has closed, and the sender does not know it yet.
        var isEnding = false
        /// When the last frame arrives. Later frames arrive after it, unless they may overtake.
        var lastArrival: UInt64 = 0
        /// When the connection first lost a frame because the link was cut.
        var stalledSince: UInt64?
        /// When the connection carries frames again after its link was repaired.
        var carriesAt: UInt64 = 0
    }

    private struct Endpoint {
        var machine: SimulatedMachine
        /// Incremented at each start and crash.
        var generation = 0
        var sink: (any TransportSink)?
        var handshake: Handshake
    }

    private struct Connection {
        /// Unique within the network.
        var number: Int
        var senderGeneration: Int
    }

    /// It is not copyable, because a debug build would copy it for each call.
    private struct State: ~Copyable {
        var random: SimulationRandom
        var faults = NetworkFaults() {
            didSet { delay = Self.nanoseconds(faults.delay) }
        }
        /// `faults.delay` in nanoseconds, which every frame needs.
        private(set) var delay = State.nanoseconds(NetworkFaults().delay)
        var endpoints = NumberedTable<NodeID, Endpoint>()
        /// By sender, then by receiver.
        var links = NumberedTable<NodeID, NumberedTable<NodeID, LinkState>>()
        var lastConnection = 0
        var faultCount = 0
        var refusalCount = 0
        var filter: Filter?

        subscript(link: Link) -> LinkState {
            get { links[link.from]?[link.to] ?? LinkState() }
            _modify { yield &links[link.from, default: NumberedTable()][link.to, default: LinkState()] }
        }

        var allLinks: [Link] {
            links.keys.flatMap { from in (links[from]?.keys ?? []).map { Link(from: from, to: $0) } }
        }

        private static func nanoseconds(_ range: ClosedRange<Duration>) -> ClosedRange<UInt64> {
            range.lowerBound.nanoseconds...range.upperBound.nanoseconds
        }

        init(random: SimulationRandom) { self.random = random }

        /// The receiver at the end of a link; nil if it is down or the link is cut.
        func listener(of link: Link) -> (any TransportSink)? {
            guard !self[link].isCut, let receiver = endpoints[link.to], receiver.machine.isUp else { return nil }
            return receiver.sink
        }

        func ends(of link: Link) -> [Handshake] { [link.from, link.to].compactMap { endpoints[$0]?.handshake } }
    }

    let world: SimulatedWorld
    private let state: Mutex<State>
    private let mayArriveTwice: @Sendable ([UInt8]) -> Bool
    private let linkTimeout: Duration

    /// How long a server with default options tolerates a silent peer.
    package static let defaultLinkTimeout = Duration.milliseconds(600)

    /// Creates the network of a simulation.
    ///
    /// - Parameters:
    ///   - linkTimeout: how long frames may be lost before their sender closes the connection.
    ///   - mayArriveTwice: which frames may be duplicated, although a real `Transport` never does that.
    package init(
        _ simulation: Simulation,
        linkTimeout: Duration = SimulatedNetwork.defaultLinkTimeout,
        mayArriveTwice: @escaping @Sendable ([UInt8]) -> Bool = { _ in true }
    ) {
        world = simulation.world
        self.linkTimeout = linkTimeout
        self.mayArriveTwice = mayArriveTwice
        state = Mutex(State(random: simulation.makeRandom()))
    }

    var faults: NetworkFaults { state.withLock { $0.faults } }

    package func setFaults(_ faults: NetworkFaults) { state.withLock { $0.faults = faults } }

    /// Lost, duplicated and reordered frames, and faults injected into links.
    package var faultCount: Int { state.withLock { $0.faultCount } }

    package var refusalCount: Int { state.withLock { $0.refusalCount } }

    /// Calls `filter` for each frame that arrives. If it returns false, the frame is lost, and no server notices.
    func setFilter(_ filter: @escaping Filter) { state.withLock { $0.filter = filter } }

    /// Hands a frame to a server at once, as if `from` had sent it. A cut link or the filter discards it.
    func forge(_ frame: [UInt8], from: NodeID, to: NodeID) {
        let link = Link(from: from, to: to)
        if let sink = state.withLock({ $0.listener(of: link) }) { hand(frame, link, to: sink) }
    }

    /// Discards all traffic in this direction, including frames in transit.
    package func cut(from: NodeID, to: NodeID) {
        state.withLock {
            $0[Link(from: from, to: to)].isCut = true
            $0.faultCount += 1
        }
    }

    package func slow(from: NodeID, to: NodeID, by delay: Duration) {
        state.withLock {
            $0[Link(from: from, to: to)].slowBy = delay.nanoseconds
            $0.faultCount += 1
        }
    }

    package func limitBandwidth(from: NodeID, to: NodeID, bitsPerSecond: Int) {
        state.withLock {
            $0[Link(from: from, to: to)].bitsPerSecond = bitsPerSecond
            $0.faultCount += 1
        }
    }

    /// Closes the connections between two servers. Both notice. The next frames open new ones.
    package func disconnect(_ one: NodeID, _ other: NodeID) {
        state.withLock { $0.faultCount += 1 }
        let link = Link(from: one, to: other)
        end(link)
        end(link.back)
    }

    package func healLinks() { heal { _ in true } }

    func heal(from: NodeID, to: NodeID) { heal { $0.from == from && $0.to == to } }

    private func heal(where isChosen: (Link) -> Bool) {
        let now = world.now
        state.withLock { state in
            for link in state.allLinks where isChosen(link) {
                state[link].isCut = false
                state[link].slowBy = 0
                state[link].bitsPerSecond = nil
                if let since = state[link].stalledSince.take() { state[link].carriesAt = now + (now - since) }
            }
        }
    }

    /// For how long frames in transit still delay the later frames of some link. Healing does not shorten that.
    var remainingDelay: Duration {
        let now = world.now
        let last = state.withLock { state in state.allLinks.map { state[$0].lastArrival }.max() }
        return .nanoseconds(max(now, last ?? 0) - now)
    }

    /// Closes the connections that have frames in transit, so that later frames do not wait for those.
    func endDelays() {
        let now = world.now
        for link in state.withLock({ state in state.allLinks.filter { state[$0].lastArrival > now } }) {
            state.withLock { $0[link].lastArrival = now }
            end(link)
            end(link.back)
        }
    }

    /// Called when a cut link loses a frame. Closes the connection if it is still silent after `linkTimeout`.
    private func stall(_ link: Link, _ connection: Int) {
        let now = world.now
        let isNew = state.withLock { state in
            guard state[link].stalledSince == nil else { return false }
            state[link].stalledSince = now
            return true
        }
        guard isNew else { return }
        world.at(world.moment(after: linkTimeout)) { [self] in
            let isSilent = state.withLock { state in
                let known = state[link]
                return known.connection?.number == connection
                    && (known.stalledSince != nil || known.carriesAt > world.now)
            }
            if isSilent { end(link) }
        }
    }

    /// Creates the transport for one start of a server on `machine`.
    ///
    /// - Parameter incarnation: identifies the server's data directory.
    package func transport(
        of peer: NodeID,
        incarnation: UInt64 = 0,
        on machine: SimulatedMachine,
        wrapSink: @escaping SinkWrapper = { $0 }
    ) -> any Transport {
        let generation = state.withLock { state in
            let handshake = Handshake(cluster: 0, node: peer, incarnation: incarnation)
            var endpoint = state.endpoints[peer] ?? Endpoint(machine: machine, handshake: handshake)
            endpoint.machine = machine
            endpoint.handshake = handshake
            endpoint.generation += 1
            endpoint.sink = nil
            state.endpoints[peer] = endpoint
            return endpoint.generation
        }
        return SimulatedTransport(self, peer, generation, wrapSink)
    }

    /// Closes the connections of a server whose machine crashed. The others notice.
    package func closeConnections(of peer: NodeID) {
        let links = state.withLock { state in
            state.endpoints[peer]?.sink = nil
            state.endpoints[peer]?.generation += 1
            let all = state.allLinks
            for link in all where link.from == peer { state[link].connection = nil }
            return all.filter { $0.to == peer && state[$0].connection != nil }
        }
        for link in links { end(link) }
    }

    /// Discards everything that a server has sent. Call this when a server that is down loses its data.
    package func forget(_ peer: NodeID) { state.withLock { $0.endpoints[peer] = nil } }

    /// Whether both servers run, and could exchange their handshakes now.
    func mayConnect(from: NodeID, to: NodeID) -> Bool {
        let link = Link(from: from, to: to)
        let machines = state.withLock { state -> [SimulatedMachine]? in
            guard !state[link].isEnding, state.listener(of: link) != nil, state.listener(of: link.back) != nil
            else { return nil }
            return [from, to].compactMap { state.endpoints[$0]?.machine }
        }
        return machines?.contains { $0.isPaused } == false
    }

    /// Opens a connection without a frame, if `mayConnect` allows it.
    func open(from: NodeID, to: NodeID) {
        guard let generation = state.withLock({ $0.endpoints[from]?.generation }) else { return }
        _ = connection(for: Link(from: from, to: to), generation)
    }

    func close(from: NodeID, to: NodeID) { end(Link(from: from, to: to)) }

    /// Closes a link's connection. The sender notices 0.1 ms later, and does not reconnect until then.
    private func end(_ link: Link) {
        let ended = state.withLock { state -> Connection? in
            guard let connection = state[link].connection.take() else { return nil }
            state[link].isEnding = true
            state[link].stalledSince = nil
            state[link].carriesAt = 0
            return connection
        }
        guard let ended else { return }
        world.at(world.now + 100_000) { [self] in
            let sink = state.withLock { state -> (any TransportSink)? in
                state[link].isEnding = false
                guard let sender = state.endpoints[link.from], sender.generation == ended.senderGeneration,
                    sender.machine.isUp
                else { return nil }
                return sender.sink
            }
            sink?.linkDown(link.to, .closed)
        }
    }

    fileprivate func connect(_ peer: NodeID, _ generation: Int, _ sink: any TransportSink) {
        state.withLock { state in
            if state.endpoints[peer]?.generation == generation { state.endpoints[peer]?.sink = sink }
        }
    }

    fileprivate func send(_ frame: [UInt8], isUrgent: Bool, from sender: NodeID, _ generation: Int, to receiver: NodeID)
    {
        let link = Link(from: sender, to: receiver)
        guard let connection = connection(for: link, generation) else { return }
        let (waits, isFirst) = state.withLock { state in
            let known = state[link]
            let isFirst = known.thin?.connection != connection
            if isFirst, known.bitsPerSecond == nil { return (false, false) }
            if isFirst { state[link].thin = ThinLink(connection: connection, peerTimeout: linkTimeout) }
            state[link].thin?.add(frame, isUrgent: isUrgent)
            return (true, isFirst)
        }
        if !waits { carry(frame, link, connection) } else if isFirst { scheduleStep(link, connection) }
    }

    private func scheduleStep(_ link: Link, _ connection: Int) {
        world.at(world.now + ThinLink.step.nanoseconds) { [self] in step(link, connection) }
    }

    /// Carries what a thin link allows, and tells both ends if a long transfer makes progress.
    private func step(_ link: Link, _ connection: Int) {
        let now = world.now
        typealias Ends = (sender: (any TransportSink)?, receiver: any TransportSink)
        let step = state.withLock { state -> (frames: [[UInt8]], isOver: Bool, isCut: Bool, notified: Ends?)? in
            guard state[link].thin?.connection == connection, var thin = state[link].thin.take(),
                state[link].connection?.number == connection
            else { return nil }
            let frames = thin.advance(bitsPerSecond: state[link].bitsPerSecond)
            let isDue = thin.progress.isDue(isTransferring: !thin.isEmpty, at: now) && now >= state[link].carriesAt
            if !thin.isEmpty { state[link].thin = thin }
            let ends = state.listener(of: link).map { Ends(state.listener(of: link.back), $0) }
            return (frames, thin.isEmpty, state[link].isCut, isDue ? ends : nil)
        }
        guard let step else { return }
        if step.isCut { stall(link, connection) }
        for frame in step.frames { carry(frame, link, connection) }
        step.notified?.receiver.bytesArrived(from: link.from)
        step.notified?.sender?.bytesDelivered(to: link.to)
        if !step.isOver { scheduleStep(link, connection) }
    }

    /// Exposes a frame to the faults of the network, and schedules its arrival.
    private func carry(_ frame: [UInt8], _ link: Link, _ connection: Int) {
        let now = world.now
        let known = state.withLock { $0[link] }
        if known.isCut { return stall(link, connection) }
        let (arrival, second): (UInt64?, UInt64?) = state.withLock { state in
            guard now >= known.carriesAt else { return (nil, nil) }
            if state.random.happens(perMille: state.faults.dropsPerMille) {
                state.faultCount += 1
                return (nil, nil)
            }
            let arrival = Self.arrival(link, now, &state)
            guard state.random.happens(perMille: state.faults.duplicatesPerMille), mayArriveTwice(frame) else {
                return (arrival, nil)
            }
            state.faultCount += 1
            return (arrival, Self.arrival(link, now, &state))
        }
        if let arrival { world.at(arrival) { [self] in deliver(frame, link, connection) } }
        if let second { world.at(second) { [self] in deliver(frame, link, connection) } }
        straggle(frame, link)
    }

    private func straggle(_ frame: [UInt8], _ link: Link) {
        let straggler = state.withLock { state -> (delay: UInt64, ends: [Handshake])? in
            guard state.random.happens(perMille: state.faults.stragglersPerMille), mayArriveTwice(frame) else {
                return nil
            }
            state.faultCount += 1
            let delay = UInt64.random(in: 0...NetworkFaults.stragglerDelay.nanoseconds, using: &state.random)
            return (delay, state.ends(of: link))
        }
        guard let straggler else { return }
        world.at(world.now + straggler.delay) { [self] in
            let sink = state.withLock { state -> (any TransportSink)? in
                // Discard the frame if the sender or the receiver has lost its data in the meantime.
                state.ends(of: link) == straggler.ends ? state.listener(of: link) : nil
            }
            if let sink { hand(frame, link, to: sink) }
        }
    }

    /// Opens a connection if necessary. Nil if the receiver is unreachable or one side refuses the other.
    private func connection(for link: Link, _ generation: Int) -> Int? {
        enum Found {
            case number(Int)
            case ends(Endpoint, Endpoint)
            case nothing
        }
        let found: Found = state.withLock { state in
            guard state.endpoints[link.from]?.generation == generation else { return .nothing }
            let known = state[link]
            if let connection = known.connection { return .number(connection.number) }
            guard let sender = state.endpoints[link.from], let receiver = state.endpoints[link.to],
                receiver.sink != nil, receiver.machine.isUp, !known.isEnding, !known.isCut, !state[link.back].isCut
            else { return .nothing }
            return .ends(sender, receiver)
        }
        switch found {
        case .number(let number): return number
        case .nothing: return nil
        case .ends(let sender, let receiver):
            guard receiver.sink?.refusal(of: sender.handshake, isInbound: true) == nil,
                sender.sink?.refusal(of: receiver.handshake, isInbound: false) == nil
            else {
                state.withLock { $0.refusalCount += 1 }
                return nil
            }
            let number = state.withLock { state in
                state.lastConnection += 1
                state[link].connection = Connection(number: state.lastConnection, senderGeneration: generation)
                // The silence of an earlier connection does not affect this one.
                state[link].stalledSince = nil
                state[link].carriesAt = 0
                return state.lastConnection
            }
            sender.sink?.linkUp(link.to, incarnation: receiver.handshake.incarnation)
            return number
        }
    }

    /// Nil if the delay is endless. The frame is then lost, and later frames do not wait for it.
    private static func arrival(_ link: Link, _ now: UInt64, _ state: inout State) -> UInt64? {
        let delay = UInt64.random(in: state.delay, using: &state.random)
        let arrival = (now + state[link].slowBy).addingWithoutOverflow(delay)
        guard arrival <= SimulatedWorld.lastMoment else { return nil }
        if state.random.happens(perMille: state.faults.reordersPerMille) {
            state.faultCount += 1
            return arrival
        }
        let inOrder = max(arrival, state[link].lastArrival + 1)
        state[link].lastArrival = inOrder
        return inOrder
    }

    private func deliver(_ frame: [UInt8], _ link: Link, _ connection: Int) {
        let sink = state.withLock { state -> (any TransportSink)? in
            state[link].connection?.number == connection ? state.listener(of: link) : nil
        }
        if let sink { hand(frame, link, to: sink) }
    }

    private func hand(_ frame: [UInt8], _ link: Link, to sink: any TransportSink) {
        if let filter = state.withLock({ $0.filter }), !filter(frame, link.from, link.to) { return }
        do {
            try frame.withUnsafeBytes { try sink.received($0, from: link.from, incarnation: nil) }
        } catch {
            world.fail(.violation("server \(link.to) rejects a frame of server \(link.from): \(error)"))
        }
    }
}

private final class SimulatedTransport: Transport {
    private let network: SimulatedNetwork
    private let peer: NodeID
    private let generation: Int
    private let wrapSink: SinkWrapper

    init(
        _ network: SimulatedNetwork,
        _ peer: NodeID,
        _ generation: Int,
        _ wrapSink: @escaping SinkWrapper
    ) {
        self.wrapSink = wrapSink
        self.network = network
        self.peer = peer
        self.generation = generation
    }

    func start<Message>(under context: borrowing Context<Message>, sink: any TransportSink) throws {
        network.connect(peer, generation, wrapSink(sink))
    }

    func setPeers(_ peers: [NodeID: HostAddress]) {}

    func send(_ frame: [UInt8], to receiver: NodeID) {
        network.send(frame, isUrgent: false, from: peer, generation, to: receiver)
    }

    func sendUrgent(_ frame: [UInt8], to receiver: NodeID) {
        network.send(frame, isUrgent: true, from: peer, generation, to: receiver)
    }
}
