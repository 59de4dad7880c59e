import ConclaveNet
import RaftCore
import Synchronization

// A fault does nothing to a link that bypasses the proxy, so a test would pass without testing anything.

extension ProcessCluster {
    private static let advice = "so faults would miss it. Connect through the routes of the HarnessEnvironment"

    func checkRoutesAtStart() async throws {
        if options.keepsAllLinks { try await requireAllRoutes { proxy.usedRoutes } }
    }

    /// The check at the end cannot see the links of a server that the test leaves down.
    func checkRoutesBeforeFirstFault() async throws {
        guard options.keepsAllLinks, !state.withLock({ $0.hasHadFault }) else { return }
        try await requireAllRoutes { proxy.connectedRoutes }
        state.withLock { $0.hasHadFault = true }
    }

    /// A server may have left its route since the start, for an address that its peer has announced.
    func checkRoutesAtEnd() async throws {
        proxy.healAll()
        for server in members { server.resume() }
        guard !options.keepsAllLinks else { return try await requireAllRoutes { proxy.connectedRoutes } }
        if let server = servers.first(where: hasNoRoutedLink) {
            throw fail(.bypassed, "no link of server \(server.rawValue) has run through the harness, \(Self.advice)")
        }
    }

    /// A server that leads has reached others. This finds most mistakes without waiting for a timeout.
    func recordLeadersWithoutRoutes() {
        for server in members where server.role?.leads == true && hasNoRoutedLink(server.id) {
            fail(.bypassed, "server \(server.id.rawValue) leads over a link that bypasses the harness, \(Self.advice)")
        }
    }

    private func hasNoRoutedLink(_ server: NodeID) -> Bool {
        servers.count > 1 && !proxy.usedRoutes.contains { $0.link.from == server || $0.link.to == server }
    }

    /// Waits until `look` has returned each route between the running members.
    private func requireAllRoutes(_ look: () -> Set<FaultProxy.Route>) async throws {
        var withActors: Set<NodeID> = []
        for server in members where server.isServing {
            if await client.isListening(on: server.actorPort) { withActors.insert(server.id) }
        }
        var seen: Set<FaultProxy.Route> = []
        var missing: [FaultProxy.Route] = []
        _ = try await poll(within: options.routeTimeout ?? options.patience) { () -> Bool? in
            let running = members.filter { $0.isServing && !$0.isRemoved }
            let toActors = Self.routes(among: running, to: \.actorPort).filter { withActors.contains($0.link.to) }
            seen.formUnion(look())
            missing = (Self.routes(among: running, to: \.peerPort) + toActors).filter { !seen.contains($0) }
            return missing.isEmpty ? true : nil
        }
        guard let route = missing.first else { return }
        let port = route.address.port == member(route.link.to).peerPort ? "" : "the second port of "
        let link = "the link from server \(route.link.from.rawValue) to \(port)server \(route.link.to.rawValue)"
        throw fail(.bypassed, "\(link) does not run through the harness, \(Self.advice)")
    }
}
