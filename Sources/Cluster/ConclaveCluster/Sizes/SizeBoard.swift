import Conclave
import ConclaveClusterState
import ConclaveRaft
import Synchronization

/// The sizes of this server's replica. The applier reports their changes, and any thread may read them.
final class SizeBoard: Sendable {
    private let ledger = Mutex(SizeLedger())
    /// Relaxed: `revision` orders it.
    private let state = Atomic(0)
    private let completed = Atomic(0)

    /// The last `ReplicaView.revision` whose sizes are all known. Acquire and release, so that a reader sees them.
    var revision: Int { completed.load(ordering: .acquiring) }

    fileprivate var stateBytes: Int { state.load(ordering: .relaxed) }

    /// Call this once for each revision, after the indexes have followed it.
    func endRevision(stateBytes: Int) {
        state.store(stateBytes, ordering: .relaxed)
        completed.add(1, ordering: .releasing)
    }

    var current: SizeLedger { ledger.withLock { $0 } }

    func publish(_ changes: TableSizes.Changes) { ledger.withLock { $0.follow(changes) } }

    /// Call this after a restore.
    func publishAll(_ changes: TableSizes.Changes?) { ledger.withLock { $0.replace(with: changes ?? .init()) } }

    /// Reads the totals under the lock, so that of two reviews the later one has the later totals.
    fileprivate func review(at now: Nanoseconds, _ totals: () -> SizeLedger.Totals) -> [SizeLedger.Line] {
        ledger.withLock { $0.review(totals(), at: now) }
    }

    var hasDue: Bool { ledger.withLock { $0.hasDue } }
}

extension ClusterParts {
    /// Of all indexes together.
    var indexLimitBytes: Int? { server.memoryLimit.map { $0.totalBytes / 8 } }

    /// Logs what has come near a limit. Do not call this while the replica may be replaying old entries.
    func reviewSizes() {
        let lines = replicaView.sizes.review(at: now) {
            let content = replicaView.content
            return SizeLedger.Totals(
                stateBytes: replicaView.sizes.stateBytes,
                stateLimitBytes: server.memoryLimit?.stateBytes,
                kinds: content.shards.kinds.count,
                names: content.nameCount,
                singletons: content.ownership.singletons.count,
                jobLimitBytes: jobLimitBytes,
                indexes: replicaView.reads.sizes,
                indexLimitBytes: indexLimitBytes
            )
        }
        for line in lines { log(line.isWarning ? .warning : .info, line.text, line.fields, printed: true) }
    }
}
