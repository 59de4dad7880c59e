package import Conclave
package import ConclaveNet
import ConclaveProgram
import Synchronization

/// Relays the connections between servers, and cuts, delays or throttles them on request.
///
/// A server that runs with `--peer-proxy` connects here instead of to its peers, and names the peer in a `ProxyRoute`.
/// The membership therefore keeps the real addresses, and the proxy needs no list of servers.
package final class FaultProxy: Sendable {
    /// A connection that would add a link beyond this limit is closed.
    private static let maximumLinks = 65_536
    /// Nine servers have 72 links.
    private static let maximumConnections = 400

    package let address: SocketAddress
    private let state = Mutex(State())

    private struct State {
        var links: [Link: LinkStatus] = [:]
        var relays: [ActorRef<LinkRelay.Message>: Link] = [:]
    }

    /// Listens on a free loopback port. The proxy's actors end with `system`.
    package init(in system: ActorSystem) throws {
        let socket = try Socket.listen(on: .loopback(port: 0))
        guard let address = socket.localAddress else {
            throw CommandFailure(code: .unavailable, message: "the fault proxy cannot open a port; try again")
        }
        self.address = address
        let events = try system.socketEvents()
        try system.spawn("fault-proxy", options: .permanent) {
            Listener(on: socket, maximumConnections: Self.maximumConnections, events: events) {
                LinkRelay($0, events: events, proxy: self)
            }
        }
    }

    /// Every link that was used or set.
    package var links: [Link: LinkStatus] { state.withLock { $0.links } }

    /// Applies to the link's current and future connections.
    package func set(_ condition: LinkCondition, on link: Link) {
        let relays = state.withLock { state in
            state.links[link, default: LinkStatus()].condition = condition
            return state.relays.filter { $0.value == link }
        }
        for relay in relays.keys { relay.send(.conditionChanged) }
    }

    package func healAll() {
        for (link, status) in links where status.condition != .healthy { set(.healthy, on: link) }
    }

    // MARK: For relays

    /// Returns false if there are too many links.
    func attach(_ relay: ActorRef<LinkRelay.Message>, to link: Link) -> Bool {
        state.withLock { state in
            if state.links[link] == nil {
                guard state.links.count < Self.maximumLinks else { return false }
                state.links[link] = LinkStatus()
            }
            state.relays[relay] = link
            return true
        }
    }

    func detach(_ relay: ActorRef<LinkRelay.Message>) { state.withLock { $0.relays[relay] = nil } }

    func condition(of link: Link) -> LinkCondition { state.withLock { $0.links[link]?.condition ?? .healthy } }

    func count(bytes: Int, on link: Link) { state.withLock { $0.links[link]?.bytes += bytes } }
}
