import Conclave
import ConclaveClusterState

/// The latest check of each kind on one server. Any thread may use it.
final class TypeChecks: Sendable {
    private struct Kind {
        let type: any DurableBehavior.Type
        var entries: [FindingList.Entry] = []
        var logged: Set<FindingList.Signature> = []
        var isComplete = false
        /// The check that runs in the background.
        var task: Task<Void, Never>?
    }

    private let kinds = Guarded<[ClusterName: Kind]>([:])
    private let isWatching = Guarded(false)

    var entries: [FindingList.Entry] { kinds.withLock { $0.values.flatMap(\.entries) } }

    func type(of kind: ClusterName) -> (any DurableBehavior.Type)? { kinds.withLock { $0[kind]?.type } }

    func isComplete(_ type: any DurableBehavior.Type, kind: ClusterName) -> Bool {
        kinds.withLock { $0[kind]?.type == type && $0[kind]?.isComplete == true }
    }

    /// Calls `start`, unless a check of this type runs in the background or is complete. `start` runs under the lock.
    func begin(_ type: any DurableBehavior.Type, kind: ClusterName, _ start: () -> Task<Void, Never>) {
        kinds.withLock { kinds in
            if kinds[kind]?.type != type { kinds[kind] = Kind(type: type) }
            if kinds[kind]?.isComplete == false, kinds[kind]?.task == nil { kinds[kind]?.task = start() }
        }
    }

    /// Takes what a check has found so far. Returns the findings that the log lacks.
    func update(
        _ found: [FindingList.Entry],
        of type: any DurableBehavior.Type,
        kind: ClusterName,
        isComplete: Bool,
        isAwaited: Bool
    ) -> [TypeReport.Finding] {
        let (new, outdone) = kinds.withLock { kinds -> ([TypeReport.Finding], Task<Void, Never>?) in
            var known = kinds[kind].flatMap { $0.type == type ? $0 : nil } ?? Kind(type: type)
            // A caller's check has overtaken this one, and may have found more.
            if known.isComplete && !isAwaited { return ([], nil) }
            defer { kinds[kind] = known }
            let signatures = Set(found.map(\.signature))
            known.entries = found + known.entries.filter { !isComplete && !signatures.contains($0.signature) }
            if isComplete { known.isComplete = true }
            let new = found.filter { known.logged.insert($0.signature).inserted }
            return (new.map(\.finding), isComplete ? known.task.take() : nil)
        }
        outdone?.cancel()
        return new
    }

    /// Removes a finding whose value has changed. Other values may still have it, so the kind needs a new check.
    func remove(_ entry: FindingList.Entry) {
        kinds.withLock { kinds in
            kinds[entry.value.actor.kind]?.entries.removeAll { $0.signature == entry.signature }
            kinds[entry.value.actor.kind]?.isComplete = false
        }
    }

    /// True once. That caller arranges the call of `cancelAll` at the server's end.
    func isFirstToWatch() -> Bool { isWatching.withLock { !exchange(&$0, with: true) } }

    func cancelAll() {
        for task in kinds.withLock({ $0.values.compactMap(\.task) }) { task.cancel() }
    }
}
