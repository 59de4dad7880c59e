import ConclaveFaultSites
import RaftCore
import Synchronization

/// The right to run a query. All attempts of one call share it, so the query runs once, and only while its caller
/// waits.
final class QueryClaim: Sendable {
    /// The route from a node to the leader of a term.
    struct Route: Equatable {
        let node: NodeID
        let term: Term
    }

    /// Relaxed: it guards no other data.
    private let isClosed = Atomic(false)
    /// The routes that have an unanswered attempt.
    private let forwarded = Mutex<[Route]>([])

    var isOpen: Bool { !isClosed.load(ordering: .relaxed) }

    /// Returns whether the caller may run the query.
    func take() -> Bool { !isClosed.exchange(true, ordering: .relaxed) || NodeBug.repeatsQueries.fires }

    /// The query's caller no longer waits.
    func close() { isClosed.store(true, ordering: .relaxed) }

    /// Returns whether the caller may forward the query. That attempt may be lost, so the claim stays open.
    func forward(on route: Route) -> Bool {
        forwarded.withLock { routes in
            guard isOpen, !routes.contains(route) else { return false }
            routes.append(route)
            return true
        }
    }

    func forwardingFailed(on route: Route) { forwarded.withLock { $0.removeAll { $0 == route } } }
}
