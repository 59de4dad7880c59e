import Conclave
import ConclaveClusterState
import Synchronization

/// The sizes of this server's replica. The applier reports their changes, and any thread may read them.
///
/// The membership actor logs the warnings about limits from here, once a majority has confirmed that the replica is
/// current.
final class SizeGauges: Sendable {
    private let ledger = Mutex(SizeLedger())
    /// Relaxed: `revision` orders them.
    private let state = Atomic(0)
    private let deletions = Atomic(0)
    private let stuck = Atomic(0)
    private let completed = Atomic(0)

    /// The last `ReplicaView.revision` whose sizes are all known. Acquire and release, so that a reader sees them.
    var revision: Int { completed.load(ordering: .acquiring) }

    var stateBytes: Int { state.load(ordering: .relaxed) }

    /// The size of the feeds' records of deletions, which `stateBytes` does not include.
    var deletionBytes: Int { deletions.load(ordering: .relaxed) }

    /// See `StuckInboxes`.
    var stuckBytes: Int { stuck.load(ordering: .relaxed) }

    func setStuckBytes(_ bytes: Int) { stuck.store(bytes, ordering: .relaxed) }

    /// Call this once for each revision, after the indexes have followed it.
    func endRevision(stateBytes: Int, deletionBytes: Int) {
        deletions.store(deletionBytes, ordering: .relaxed)
        state.store(stateBytes, ordering: .relaxed)
        completed.add(1, ordering: .releasing)
    }

    var current: SizeLedger { ledger.withLock { $0 } }

    func publish(_ changes: TableSizes.Changes) { ledger.withLock { $0.follow(changes) } }

    /// Call this after a restore.
    func publishAll(_ changes: TableSizes.Changes?) { ledger.withLock { $0.replace(with: changes ?? .init()) } }

    /// Reads the totals under the lock, so that of two reviews the later one has the later totals.
    func review(at now: Nanoseconds, _ totals: () -> SizeLedger.Totals) -> [SizeLedger.Line] {
        ledger.withLock { $0.review(totals(), at: now) }
    }

    var hasDue: Bool { ledger.withLock { $0.hasDue } }
}
