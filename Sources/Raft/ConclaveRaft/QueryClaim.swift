import ConclaveFaultSites
import RaftCore
import Synchronization

/// The right to run a query. All attempts of one call share it, so the query runs once, and only while its caller
/// waits.
final class QueryClaim: Sendable {
    // Relaxed: neither value guards other data.
    private let isClosed = Atomic(false)
    /// The term of the leader that has an unanswered attempt. Zero without such an attempt.
    private let forwardedTerm = Atomic<UInt64>(0)

    var isOpen: Bool { !isClosed.load(ordering: .relaxed) }

    /// Returns whether the caller may run the query.
    func take() -> Bool { !isClosed.exchange(true, ordering: .relaxed) || NodeBug.repeatsQueries.fires }

    /// The query's caller no longer waits.
    func close() { isClosed.store(true, ordering: .relaxed) }

    /// Returns whether the caller may forward the query to the leader of `term`. That attempt may be lost, so the claim
    /// stays open for other nodes.
    func forward(in term: Term) -> Bool {
        isOpen && forwardedTerm.exchange(term.rawValue, ordering: .relaxed) != term.rawValue
    }

    func forwardingFailed(in term: Term) {
        _ = forwardedTerm.compareExchange(expected: term.rawValue, desired: 0, ordering: .relaxed)
    }
}
