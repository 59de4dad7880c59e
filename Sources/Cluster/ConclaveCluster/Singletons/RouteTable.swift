import Conclave
import ConclaveClusterState

/// This server's routes to singletons. Any thread may use it.
final class RouteTable: Sendable {
    private let routes = Guarded<[ClusterName: any AnyRoute]>([:])

    subscript(name: ClusterName) -> (any AnyRoute)? { routes.withLock { $0[name] } }

    var sorted: [(key: ClusterName, value: any AnyRoute)] { routes.withLock { $0 }.sorted { $0.key < $1.key } }

    var isFull: Bool { routes.withLock { $0.count >= ClusterState.singletonLimit } }

    /// Returns the route of the call that came first, or nil at the limit.
    func add(_ route: any AnyRoute, as name: ClusterName) -> (any AnyRoute)? {
        routes.withLock { routes in
            if routes[name] == nil, routes.count < ClusterState.singletonLimit { routes[name] = route }
            return routes[name]
        }
    }
}
