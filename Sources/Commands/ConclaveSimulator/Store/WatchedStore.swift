internal import ConclaveKeyValue
internal import ConclavePlantedBugs
internal import ConclaveSimulation
internal import Synchronization

/// The probe for one start of a server. Reports the store to the checkers, and plants bugs.
final class WatchedStore: StoreProbe {
    /// The version and the stamp of a batch.
    private static let headerBytes = WriteBatch().bytes.count
    private static let bugsInBatches: [PlantedBug] = [.tearsTransactions, .losesWatches, .revivesExpiredKeys]

    private let watch: SharedStoreChecker
    private let replica: ReplicaReporter
    /// The values that have expired, by key. Only for `revivesExpiredKeys`.
    private let expired = Mutex<[Bytes: Bytes]>([:])

    init(_ watch: SharedStoreChecker, _ replica: ReplicaReporter) {
        self.watch = watch
        self.replica = replica
    }

    func apply(_ batch: Bytes, to store: inout KeyValueStore, wantsReplies: Bool) throws -> [RESPReply] {
        let steps = try WriteBatchReader.all(batch)
        let stamp = try WriteBatchReader(batch).time ?? 0
        var applied = batch
        if let bug = Self.bugsInBatches.first(where: \.fires) {
            let changed = WriteBatch(plant(bug, in: steps, at: stamp, store))
            applied = batch.prefix(Self.headerBytes) + changed.bytes.dropFirst(Self.headerBytes)
        }
        let replies = try store.apply(batch: applied, wantsReplies: wantsReplies)
        replica.applied(batch, count: Int(store.revision))
        watch.check(time: stamp)
        watch.check { $0.applied(steps, to: store, stamp: stamp, by: replica.id) }
        // The hash is slow. It adds the revisions that WATCH uses to what the models have just compared.
        if store.revision % 8 == 0 { replica.has(stateHash: store.contentHash, after: Int(store.revision)) }
        return replies
    }

    func restored(_ store: KeyValueStore) {
        watch.check { $0.compare(store, of: replica.id) }
        replica.has(stateHash: store.contentHash, after: Int(store.revision))
    }

    // MARK: Planted bugs

    /// The machine gives no answer if the first key is overdue.
    func willAnswer(_ query: [KeyValueRead], with answers: [RESPReply]) -> [RESPReply] {
        guard answers.isEmpty, case .get? = query.first, PlantedBug.expiresByOwnClock.fires else { return answers }
        return [.null]
    }

    private func plant(_ bug: PlantedBug, in steps: [KeyValueWrite], at time: UnixMilliseconds, _ store: KeyValueStore)
        -> [KeyValueWrite]
    {
        switch (bug, steps.first) {
        case (.tearsTransactions, .requireUnchanged): return Array(steps.prefix(5))
        case (.losesWatches, .requireUnchanged(let watches)):
            return [.requireUnchanged(watches.filter { $0.existed || store.value(of: $0.key) != nil })]
                + steps.dropFirst()
        case (.revivesExpiredKeys, _):
            let old = expired.withLock { $0 }
            for key in StoreCall.Key.all.map(\.bytes) {
                guard let value = store.value(of: key) else { continue }
                expired.withLock { $0[key] = store.isOverdue(key, at: time) ? value : nil }
            }
            guard case .append(let key, let suffix) = steps.first, store.value(of: key) == nil, let value = old[key]
            else { return steps }
            return [.append(key: key, suffix: value + suffix)] + steps.dropFirst()
        default: return steps
        }
    }
}

extension KeyValueStore {
    fileprivate func isOverdue(_ key: Bytes, at time: UnixMilliseconds) -> Bool {
        guard case .integer(let deadline) = answer(.deadline(key: key, isRelative: false, inSeconds: false)) else {
            return false
        }
        return deadline >= 0 && deadline < time
    }
}
