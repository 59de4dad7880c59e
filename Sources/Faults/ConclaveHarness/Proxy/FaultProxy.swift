package import Conclave
package import ConclaveNet
import Synchronization

/// Relays the connections between servers, and cuts, delays or throttles them on request.
///
/// A server that runs with `--peer-proxy` connects to `address` instead of to its peers, and names the peer in a
/// `ProxyRoute`. The proxy then needs no list of servers. Other programs get a port for each peer: see `open`.
package final class FaultProxy: Sendable {
    /// The connections that `link.from` opens to one port of `link.to`.
    struct Route: Hashable {
        let link: Link
        let address: SocketAddress
    }

    /// A connection that would add a link beyond this limit is closed.
    private static let maximumLinks = 65_536
    /// The limit for each port of the proxy. Nine servers have 72 links.
    private static let maximumConnections = 400
    /// See `hold`.
    static let maximumHeld = 32

    package let address: SocketAddress
    private let system: ActorSystem
    private let state = Mutex(State())

    private struct State {
        var links: [Link: LinkStatus] = [:]
        var relays: [ActorRef<LinkRelay.Message>: Route] = [:]
        /// The relays that `disconnect` has stopped, until they have closed their sockets.
        var closing: Set<ActorRef<LinkRelay.Message>> = []
        /// See `hold`. The oldest comes first.
        var held: [ActorRef<LinkRelay.Message>] = []
        /// For each route of `open`, whether it has had a connection.
        var isUsed: [Route: Bool] = [:]
    }

    /// Listens on a free loopback port. The proxy's actors end with `system`.
    package init(in system: ActorSystem) throws {
        let (socket, address) = try Self.listen()
        self.address = address
        self.system = system
        try accept(on: socket, as: "fault-proxy", route: nil)
    }

    /// Opens a port whose connections lead to the route's address, and returns it.
    func open(_ route: Route) throws -> SocketAddress {
        let (socket, address) = try Self.listen()
        state.withLock { $0.isUsed[route] = false }
        try accept(on: socket, as: "route-\(address.port)", route: route)
        return address
    }

    private static func listen() throws -> (Socket, SocketAddress) {
        let socket = try Socket.listen(on: .loopback(port: 0))
        guard let address = socket.localAddress else {
            throw ProcessClusterError(.start, "the fault proxy cannot open a port. Try again")
        }
        return (socket, address)
    }

    private func accept(on socket: Socket, as name: String, route: Route?) throws {
        let events = try system.socketEvents()
        // A relay that is stopped forwards no more bytes.
        try system.spawn(name, options: SpawnOptions(restart: .permanent, onStop: .cancelHandler)) {
            Listener(on: socket, maximumConnections: Self.maximumConnections, events: events) {
                LinkRelay($0, route: route, events: events, proxy: self)
            }
        }
    }

    /// Every link that was used or set.
    package var links: [Link: LinkStatus] { state.withLock { $0.links } }

    package var isHealthy: Bool { links.values.allSatisfy { $0.condition == .healthy } }

    /// The routes of `open` that have had a connection.
    var usedRoutes: Set<Route> { state.withLock { Set($0.isUsed.filter(\.value).keys) } }

    var connectedRoutes: Set<Route> { state.withLock { Set($0.relays.values) } }

    /// Applies to all bytes that are sent after the call, on the link's current and future connections.
    package func set(_ condition: LinkCondition, on link: Link) {
        let relays = state.withLock { state in
            state.links[link, default: LinkStatus()].condition = condition
            return state.relays.filter { $0.value.link == link || $0.value.link == link.reversed }
        }
        for relay in relays.keys { relay.send(.conditionChanged) }
    }

    package func healAll() {
        for (link, status) in links where status.condition != .healthy { set(.healthy, on: link) }
    }

    /// Begins to close the current connections of these links. See `isDisconnecting`.
    package func disconnect(_ links: [Link]) {
        let relays = state.withLock { state in
            let relays = Array(state.relays.filter { links.contains($0.value.link) }.keys)
            state.closing.formUnion(relays)
            return relays
        }
        for relay in relays { relay.stop() }
    }

    package var isDisconnecting: Bool { state.withLock { !$0.closing.isEmpty } }

    package func condition(of link: Link) -> LinkCondition { state.withLock { $0.links[link]?.condition ?? .healthy } }

    // MARK: For relays

    /// Returns false if there are too many links.
    func attach(_ relay: ActorRef<LinkRelay.Message>, to route: Route) -> Bool {
        state.withLock { state in
            if state.links[route.link] == nil {
                guard state.links.count < Self.maximumLinks else { return false }
                state.links[route.link] = LinkStatus()
            }
            if state.isUsed[route] != nil { state.isUsed[route] = true }
            state.relays[relay] = route
            return true
        }
    }

    func detach(_ relay: ActorRef<LinkRelay.Message>) {
        state.withLock { state in
            state.relays[relay] = nil
            state.closing.remove(relay)
            state.held.removeAll { $0 == relay }
        }
    }

    /// Records whether a cut holds up a connection whose dialer has ended its output. Closes the oldest if there are
    /// too many: a server that keeps redialling leaves one for each attempt, and a close looks like a half-close.
    func hold(_ relay: ActorRef<LinkRelay.Message>, _ isHeld: Bool) {
        let oldest = state.withLock { state in
            if isHeld { state.held.append(relay) } else { state.held.removeAll { $0 == relay } }
            return state.held.count > Self.maximumHeld ? state.held.removeFirst() : nil
        }
        oldest?.stop()
    }

    func count(bytes: Int, on link: Link) { state.withLock { $0.links[link]?.bytes += bytes } }
}
