import Synchronization

/// Counts the turns or the attempts of one kind on this server. Relaxed: the counts guard no data.
final class WorkCounter: Sendable {
    private let total = Atomic(0)
    private let failed = Atomic(0)

    var count: ClusterStatus.Count {
        ClusterStatus.Count(total: total.load(ordering: .relaxed), failed: failed.load(ordering: .relaxed))
    }

    func add(hasFailed: Bool) {
        total.add(1, ordering: .relaxed)
        if hasFailed { failed.add(1, ordering: .relaxed) }
    }
}
