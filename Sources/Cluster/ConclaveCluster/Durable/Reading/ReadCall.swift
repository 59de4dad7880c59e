import Conclave
import ConclaveClusterState
import Synchronization

/// One call that reads this server's replica: Raft's read barrier, and then any number of lookups.
struct ReadCall {
    /// A loop of reads that never suspend would keep its thread from other tasks.
    private static let readsBetweenYields = 256

    private let directory: DurableDirectory
    private let timeout: Duration
    private let beganAt: Nanoseconds
    private var hasPassedBarrier = false

    init(_ directory: DurableDirectory, timeout: Duration) {
        self.directory = directory
        self.timeout = timeout
        beganAt = directory.access.local.now
    }

    private var remainingTime: Duration { timeout - .nanoseconds(directory.access.local.now.since(beganAt)) }

    /// The first result of `lookup` for a table that has every commit from before the call.
    ///
    /// - Parameter obstacle: why `lookup` may return nil, for the error after the timeout.
    mutating func look<Value: Sendable>(
        unless obstacle: @autoclosure () -> String = "the cluster did not answer in time",
        _ lookup: @escaping ReplicaReads.Lookup<Value>
    ) async throws -> Value {
        let access = directory.access
        let reads = access.replica.view.reads
        try Task.checkCancellation()
        let isFirst = !exchange(&hasPassedBarrier, with: true)
        // A server that runs alone applies each commit before any caller learns of it.
        if access.local.runsAlone || !isFirst, let value = reads.attempt(lookup) {
            let count = access.directReads.wrappingAdd(1, ordering: .relaxed).newValue
            if count.isMultiple(of: Self.readsBetweenYields) { await Task.yield() }
            return value
        }
        if isFirst {
            guard !access.localStatus.isStopped else { throw ClusterError.stopped }
            let value = try await directory.read(timeout) { table in
                reads.open(table)
                return reads.attempt(lookup)
            }
            if let value { return value }
        }
        if let value = try await wait(for: lookup) { return value }
        let error = access.localStatus.callError(timedOut: reads.isOpen)
        throw (error as? ClusterError)?.reason == .timeout ? ClusterError(.timeout, obstacle() + ". Try again") : error
    }

    /// Waits until these actors have received their sends, up to the one with the id `last`.
    mutating func awaitSends(to actors: [ActorKey], through last: UInt64) async throws {
        let reads = directory.access.replica.view.reads
        func obstacle(for actor: ActorKey) -> String {
            let cause = reads.attempt { table, _ in table.obstacle(toSendsOf: actor) }
            return "\(actor) has not handled its earlier sends in time, because "
                + (cause ?? "its turn is slow, or the cluster is full")
        }
        for actor in actors {
            _ = try await look(unless: obstacle(for: actor)) { table, _ in
                table.firstUnhandledSend(of: actor) ?? .max > last ? true : nil
            }
        }
    }

    /// Waits for all sends to a kind that are committed by now.
    mutating func awaitSends(toKind kind: ClusterName) async throws {
        let (actors, last) = try await receivers(of: kind)
        try await awaitSends(to: actors, through: last)
    }

    private mutating func receivers(of kind: ClusterName) async throws -> ([ActorKey], last: UInt64) {
        let (shards, last) = try await look { table, _ in
            // Each query passes here, and usually no mail waits.
            let all = (0..<(table.mailCount > 0 ? ShardID.count : 0)).lazy.map { ShardID(kind: kind, index: $0) }
            let shards = all.filter { table.shards[$0]?.mailCount ?? 0 > 0 }
            return (Array(shards).map { ($0, table.shards[$0]?.inboxes ?? [:]) }, table.counter)
        }
        let actors = shards.flatMap { shard, inboxes in
            inboxes.compactMap { $0.value.mailCount == 0 ? nil : ActorKey($0.key, in: shard) }
        }
        // Sorted, so that a simulation repeats.
        return (actors.sorted(), last)
    }

    private func wait<Value: Sendable>(for lookup: @escaping ReplicaReads.Lookup<Value>) async throws -> Value? {
        try await withThrowingTaskGroup(of: Value?.self) { [access = directory.access, remainingTime] group in
            defer { group.cancelAll() }
            group.addTask {
                defer { recordEndOfWait() }
                return try await access.replica.view.reads.wait(for: lookup)
            }
            group.addTask {
                try? await access.local.system.clock.sleep(for: remainingTime)
                return nil
            }
            return try await group.next().flatMap { $0 }
        }
    }
}
