import Conclave
import ConclaveBytes
package import ConclaveClusterState
package import ConclaveRaft
import ConclaveSystem

/// Replicates `ClusterState` and `DurableTable` with Raft, and publishes them to this server's actors.
///
/// To add a command, raise `machineVersion` and put that number into the command's first byte. The version gate then
/// holds the command back until every server can apply it.
package struct ClusterMachine: StateMachine, CommandStamper, BaselineVersioned {
    private(set) var state = ClusterState()
    private(set) var durable = DurableTable()
    /// Belongs to one start of one server.
    package let replicaView: ReplicaView
    /// Whether all commands of this batch concern names, commits or jobs. Nil for no command, as after an election.
    private var isOnlyNames: Bool?
    private var output = DurableTable.Output()
    private var hasReleases = false
    private var heap = HeapGrowth()
    /// Whether this batch has a command with the leader's time.
    private var hasStamp = false
    /// See `DurableHooks.countedBytes`.
    private var countedBytes: (@Sendable (Int) -> Int)?
    /// See `DurableHooks.onBrokenTable`.
    private var onBrokenTable: (@Sendable (String) -> Void)?
    private var batchesUntilRecount = 0
    /// The size of the names while the latest copy shares them. They are one dictionary, which any change copies.
    private var sharedNameBytes = 0
    private var replacedNameBytes = 0
    private var bug: TableBug?

    package init(clock: AgreedClock = AgreedClock()) { replicaView = ReplicaView(clock: clock) }

    init(_ settings: DurableTable.Settings, clock: AgreedClock, hooks: DurableHooks?) {
        self.init(clock: clock)
        countedBytes = hooks?.countedBytes
        onBrokenTable = hooks?.onBrokenTable
        bug = hooks?.tableBug
        durable.settings = settings
    }

    package var clock: AgreedClock? { replicaView.clock }

    package func stamp(_ command: UnsafeMutableRawBufferPointer, memoryLimit: MemoryLimit?) {
        guard DurableCommand.isOne(command) else { return }
        let (time, timeOfDay) = replicaView.steadyClock.stamp
        DurableCommand.stamp(command, timeOfDay: timeOfDay) { time }
    }

    package mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> ClusterAnswer {
        if let kinds = replicaView.reads.recall() { output.indexedKinds = kinds }
        if DurableCommand.isOne(command) {
            let (command, time) = try DurableCommand.decode(command)
            switch command {
            case .host, .upkeep, .intervene, .repair, .follow, .discard: isOnlyNames = false
            case .commit, .retry, .jobs: isOnlyNames = isOnlyNames ?? true
            }
            hasStamp = true
            // A reader that comes later gets its first state after this command.
            output.isWatched = replicaView.watches.count > 0
            let sizeBytes = durable.sizeBytes
            // The next command probably adds as much.
            defer { heap.expect(bytes: durable.sizeBytes - sizeBytes) }
            if let bug { return try bug.apply(command, to: &durable, at: time, state.ownership, &output) }
            return try durable.apply(command, at: time, state.ownership, &output)
        }
        let command = try ClusterCommand(decoding: command)
        switch command {
        case .register, .release: isOnlyNames = isOnlyNames ?? true
        default: isOnlyNames = false
        }
        if case .release = command { hasReleases = true }
        let answer = state.apply(command)
        if state.nameBytes != sharedNameBytes { replacedNameBytes += exchange(&sharedNameBytes, with: 0) }
        switch command {
        case .suspend, .evict, .retire, .leave: durable.follow(state.ownership)
        case .join:
            durable.jobs.follow(state.ownership)
            durable.feeds.beginGaps()
        default: break
        }
        return answer
    }

    package mutating func batchEnded() {
        let isOnlyNames = isOnlyNames.take() ?? false
        if exchange(&hasStamp, with: false), durable.map.version.usesLogTime {
            replicaView.steadyClock.follow(durable.time)
        }
        if let changes = durable.takeSizeChanges() { replicaView.sizes.publish(changes) }
        replicaView.publish(state, durable, isOnlyNames: isOnlyNames, hasReleases: hasReleases)
        hasReleases = false
        if !isOnlyNames || hasGivenWork { replicaView.work.publish(()) }
        // Before jobs and watches, whose code may then ask an actor: see `OwnerSettings.isOnlyReplica`.
        if !output.wakes.isEmpty { replicaView.wakes.publish(exchange(&output.wakes, with: [])) }
        if !output.discarded.isEmpty { replicaView.discardedOutcomes.publish(exchange(&output.discarded, with: [])) }
        if !isOnlyNames { durable.jobs.changes.kinds.formUnion(replicaView.jobs.kinds) }
        if !durable.jobs.changes.kinds.isEmpty {
            replicaView.jobs.publish(exchange(&durable.jobs.changes, with: .init()), in: durable, state.ownership)
        }
        if !output.changed.isEmpty {
            replicaView.watches.publish(output.changed, in: durable)
            // An import may have changed a million keys.
            output.changed.removeAll(keepingCapacity: output.changed.count < 100_000)
        }
        replicaView.reads.lend(durable, after: output.replacements)
        output.replacements = []
        replicaView.sizes.endRevision(stateBytes: memoryBytes, deletionBytes: durable.feeds.sizeBytes)
        replicaView.changeWaits.publish(durable.feeds)
        if let onBrokenTable { recount(onBrokenTable) }
    }

    /// A wrong count stays wrong. So the recounts can be rare enough that they add little to the time of each batch.
    private mutating func recount(_ onBrokenTable: (String) -> Void) {
        batchesUntilRecount -= 1
        guard batchesUntilRecount < 0 else { return }
        batchesUntilRecount = 8 + (tableBytes + durable.feeds.sizeBytes) / 256
        if let broken = durable.brokenInvariant { onBrokenTable(broken) }
    }

    private var tableBytes: Int { durable.sizeBytes + durable.jobs.sizeBytes + durable.repairs.sizeBytes }

    /// Whether this batch has changed a job, or has added an inbox item that may be due before the next heartbeat.
    private var hasGivenWork: Bool {
        let longestHeartbeat = LeaseTimes(lease: LeaseTimes.allowedNanoseconds.upperBound).tick
        let soon = durable.time.now + longestHeartbeat.microseconds
        return !durable.jobs.changes.kinds.isEmpty || output.wakes.contains { $0.due <= soon }
    }

    package func answer(_ query: ClusterQuery) -> ClusterAnswer {
        if case .durable(let query) = query { query.read(durable) }
        // This query is always linearizable, so the replica is current.
        if case .membership = query, durable.map.version.usesLogTime { replicaView.steadyClock.renew(durable.time) }
        return state.answer(query)
    }

    package static func encode(_ response: ClusterAnswer) -> [UInt8] { response.encoded }

    package static func decode(response: [UInt8]) throws -> ClusterAnswer { try ClusterAnswer(decoding: response) }

    package func prepareSnapshot() -> Self { self }

    package func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        try durable.write { try $0.withUnsafeBytes(write) }
        try state.write { try $0.withUnsafeBytes(write) }
    }

    package mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
        replicaView.reads.reset()
        var splitter = SnapshotSplitter(durable.settings)
        try read { try splitter.take($0) }
        (state, durable) = try splitter.finish()
        output = DurableTable.Output()
        if durable.map.version.usesLogTime { replicaView.steadyClock.follow(durable.time) }
        replicaView.sizes.publishAll(durable.takeSizeChanges())
        replicaView.publish(state, durable, isOnlyNames: false, isRestored: true)
        replicaView.jobs.publishAll(in: durable, state.ownership)
        replicaView.watches.publishAll(in: durable)
        replicaView.reads.lend(durable, after: [])
        replicaView.changeWaits.publish(durable.feeds)
        replicaView.sizes.endRevision(stateBytes: memoryBytes, deletionBytes: durable.feeds.sizeBytes)
    }

    /// A hash of the snapshot's bytes, which are equal for equal states.
    package var contentHash: UInt64? {
        var hash = FNV1a()
        var compared = self
        compared.durable.feeds.removeGaps()
        try? compared.writeSnapshot { hash.add($0) }
        return hash.value
    }

    /// Without the records of deletions, which must cause no refusal. `Upkeep` drops them as the state grows.
    package var memoryBytes: Int {
        let bytes = state.nameBytes + tableBytes
        return countedBytes?(bytes) ?? bytes
    }

    package static func canApply(_ command: ArraySlice<UInt8>) -> Bool {
        if DurableCommand.isOne(command) { return DurableCommand.isReadable(command) }
        return (try? ClusterCommand(decoding: command)) != nil
    }

    package static var machineVersion: Int { Int(StoredVersion.latest.rawValue) }

    package static var baselineVersion: Int { Int(StoredVersion.automatic.rawValue) }

    package static func requiredVersion(of command: ArraySlice<UInt8>) -> Int { Int(command.first ?? 0) }

    /// Only names and commits add much. Singletons and shards must still move when the disks are nearly full.
    package static func freesSpace(_ command: [UInt8]) -> Bool {
        if DurableCommand.isOne(command) { return !DurableCommand.mayGrow(command) }
        return if case .register? = try? ClusterCommand(decoding: command[...]) { false } else { true }
    }
}

extension ClusterMachine: CopyCounting {
    package var limitIncludesProgram: Bool { false }

    package mutating func copyTaken() {
        sharedNameBytes = state.nameBytes
        durable.setShared(true)
    }

    package mutating func copiesFreed() {
        sharedNameBytes = 0
        durable.setShared(false)
    }

    package var replacedBytes: Int { replacedNameBytes + durable.replacedBytes }

    /// `apply` reports an unreadable command.
    package func allocatedBytes(by command: ArraySlice<UInt8>) -> Int {
        guard DurableCommand.isOne(command) else {
            return switch try? ClusterCommand(decoding: command) {
            case .register?, .release?: command.count + sharedNameBytes
            default: command.count
            }
        }
        guard case (.commit(let batch), _)? = try? DurableCommand.decode(command),
            let copiedBytes = try? durable.copiedBytes(by: batch)
        else { return command.count }
        return command.count + copiedBytes
    }
}
