package import ConclaveClusterState
import ConclaveRaft
public import RaftCore
import Synchronization

/// Lists and inspects a cluster's durable actors, without their types and without running them.
///
/// ```swift
/// let directory = cluster.durableActors
/// let keys = try await directory.keys(of: "account", prefix: "a")
/// let ann = try await directory.actor("ann", of: "account")
/// ```
///
/// Each call sees every turn that was committed before it. It throws `ClusterError` without a majority within its
/// timeout, and `CancellationError`.
public struct DurableDirectory: Sendable {
    /// The actors of one kind.
    public struct Kind: Hashable, Sendable {
        /// `DurableBehavior.kind`; for jobs, `conclave.job/` and their kind.
        public let name: String
        /// The number of keys with stored state, or of jobs whose outcome has not left.
        public let actorCount: Int
        /// Sends that are committed, and are neither handled nor set aside.
        public let waitingMessages: Int
        /// How many of the kind's 256 shards each server owns. Empty if no active server hosts the kind.
        ///
        /// The servers that run a kind of job count with equal parts.
        public let shards: [NodeID: Int]
    }

    /// A send or a timer that failed too often. It stays until `retry` or `discard`.
    ///
    /// A message that the owner's build has been unable to read for 15 minutes is listed too: see ``keepsPlace``.
    ///
    /// The pauses between the attempts of a send normally count from its first failure. When a send is set aside, up to
    /// 100 sends that wait behind it count their pauses from their own commits instead. So the time that they have
    /// already waited counts, and a run of failing sends delays the inbox only once.
    public struct SetAsideMessage: Hashable, Sendable {
        /// Unique in the cluster.
        public let id: UInt64
        /// The receiver's kind.
        public let kind: String
        /// The receiver's key.
        public let key: String
        /// The message as JSON.
        public let messageJSON: String
        /// The last failure. It may hold text of the handler's error, which is not escaped.
        public let reason: String
        /// Whether it waits in its inbox for a build that reads it. Later stored messages wait behind such a send.
        public let keepsPlace: Bool
    }

    let access: ReadAccess
    let client: RaftClient<ClusterMachine>

    /// All kinds that a server has hosted or a turn has sent to, sorted by name.
    public func kinds(timeout: Duration = .seconds(10)) async throws -> [Kind] {
        // While a copy of the table is kept, each command would have to copy what it changes.
        try await read(timeout) { table in
            let ownership = access.replica.view.content.ownership
            let contents = Dictionary(grouping: table.shards, by: \.key.kind)
            return Set(contents.keys).union(table.map.kinds.keys).union(table.jobs.kinds.keys).sorted().map { name in
                let shards = contents[name]?.map(\.value) ?? []
                let owners = table.owners(of: name, ownership)
                return Kind(
                    name: name.text,
                    actorCount: shards.reduce(table.jobs.kinds[name]?.count ?? 0) { $0 + $1.states.count },
                    waitingMessages: shards.reduce(0) { $0 + $1.mailCount },
                    shards: Dictionary(owners.map { ($0, 1) }, uniquingKeysWith: +)
                )
            }
        }
    }

    /// The first `limit` keys of a kind that have state, messages or timers, sorted by their bytes.
    ///
    /// Only keys that start with `prefix` and come after the key `after` are returned. For the next page, pass the last
    /// key of this one. A page with fewer than `limit` keys is the last.
    ///
    /// Each call reads all keys of the kind, shard by shard. If a turn changes a shard that the call has not read yet,
    /// the server keeps a copy of that shard's index until the call has read it. For many keys, use
    /// ``scanKeys(of:prefix:timeout:)``.
    ///
    /// - Throws: `ClusterError`, for example if no majority answers within `timeout`; `CancellationError`.
    public func keys(
        of kind: String,
        prefix: String = "",
        after: String? = nil,
        limit: Int = .max,
        timeout: Duration = .seconds(10)
    ) async throws -> [String] {
        let kind = try ClusterName(kind, as: "a kind")
        let prefix = Array(prefix.utf8)
        let after = try after.map { try ClusterName($0, as: "a key") }
        var page = Lowest<ClusterName>(limit: limit, by: <)
        var shards = try await read(timeout) { table in
            (0..<ShardID.count).map { KeyedParts(ShardID(kind: kind, index: $0), in: table) }
        }
        while let shard = shards.popLast() {
            try Task.checkCancellation()
            for key in shard.keys
            where after.map({ $0 < key }) != false && page.admits(key) && key.bytes.starts(with: prefix) {
                page.add(key)
            }
        }
        return page.sorted.map(\.text)
    }

    /// The oldest `limit` messages that were set aside, of all kinds, whose id is above `id`.
    ///
    /// ```swift
    /// for message in try await directory.setAsideMessages() { try await directory.retry(message) }
    /// ```
    ///
    /// For the next page, pass the last id of this one. Each call reads all inboxes.
    ///
    /// - Throws: `ClusterError`, for example if no majority answers within `timeout`; `CancellationError`.
    public func setAsideMessages(after id: UInt64 = 0, limit: Int = 1000, timeout: Duration = .seconds(10)) async throws
        -> [SetAsideMessage]
    {
        var page = Lowest<(kind: ClusterName, key: ClusterName, item: InboxItem)>(limit: limit) {
            $0.item.id < $1.item.id
        }
        let shards = try await read(timeout) { $0.shards.mapValues(\.inboxes) }
        for (shard, inboxes) in shards {
            for (key, inbox) in inboxes {
                for item in inbox.unresolved where item.id > id { page.add((shard.kind, key, item)) }
            }
        }
        return page.sorted.map {
            SetAsideMessage(
                id: $0.item.id,
                kind: $0.kind.text,
                key: $0.key.text,
                messageJSON: untypedJSON($0.item.message),
                reason: String(decoding: $0.item.reason, as: UTF8.self),
                keepsPlace: $0.item.isFlagged
            )
        }
    }

    /// Puts a message back at the end of its inbox, or starts its timer again. Repeating the call changes nothing.
    ///
    /// A message that ``SetAsideMessage/keepsPlace`` is tried at once, in that place.
    ///
    /// Does nothing if the actor has cancelled or replaced that timer meanwhile, or has deleted itself.
    ///
    /// - Throws: `ClusterError`, for example if no majority answers within `timeout`; `CancellationError`.
    public func retry(_ message: SetAsideMessage, timeout: Duration = .seconds(10)) async throws {
        try await submit(.retry(ActorKey(kind: message.kind, key: message.key), item: message.id), timeout)
    }

    /// Removes a message for good. Does nothing if it is no longer set aside.
    ///
    /// ```swift
    /// let directory = cluster.durableActors
    /// for message in try await directory.setAsideMessages() where message.kind == "session" {
    ///     try await directory.discard(message)
    /// }
    /// ```
    ///
    /// - Throws: `ClusterError`, for example if no majority answers within `timeout`; `CancellationError`.
    public func discard(_ message: SetAsideMessage, timeout: Duration = .seconds(10)) async throws {
        try await submit(.discard(ActorKey(kind: message.kind, key: message.key), item: message.id), timeout)
    }

    /// Lets a job run now if it is paused, or waits after a failed attempt. A paused job gets all its attempts again.
    ///
    /// ```swift
    /// let exists = try await cluster.durableActors.retryJob(job.key, of: Charge.kind)
    /// if !exists { print("the job has ended already") }
    /// ```
    ///
    /// - Parameters:
    ///   - key: the job's ``JobID/key``.
    ///   - kind: ``DurableJob/kind``.
    ///   - timeout: how long to wait for a majority.
    /// - Returns: false if the job's outcome has left already, or if the job has never existed.
    @discardableResult
    public func retryJob(_ key: String, of kind: String, timeout: Duration = .seconds(10)) async throws -> Bool {
        try await intervene(.retry, inJob: key, of: kind, timeout: timeout)
    }

    /// Cancels a job, as ``Turn/cancel(_:)`` does. Otherwise like ``retryJob(_:of:timeout:)``.
    @discardableResult
    public func cancelJob(_ key: String, of kind: String, timeout: Duration = .seconds(10)) async throws -> Bool {
        try await intervene(.cancel, inJob: key, of: kind, timeout: timeout)
    }

    package func intervene(_ intervention: JobIntervention, inJob key: String, of kind: String, timeout: Duration)
        async throws -> Bool
    {
        try await submit(.intervene(intervention, inJob: ActorKey(job: key, of: kind)), timeout) == .done
    }

    /// `body` runs on the applier, so it must not visit each key.
    func read<Value: Sendable>(
        _ timeout: Duration,
        _ body: @escaping @Sendable (DurableTable) -> Value
    ) async throws -> Value {
        let result = Found<Value>()
        let query = DurableQuery { table in
            let value = body(table)
            result.value.withLock { $0 = value }
        }
        _ = try? await client.query(.durable(query), timeout: timeout)
        guard let value = result.value.withLock({ $0.take() }) else {
            throw access.localStatus.callError(timedOut: true)
        }
        return value
    }

    @discardableResult
    private func submit(_ command: DurableCommand, _ timeout: Duration) async throws -> ClusterAnswer {
        do { return try await client.submit(command.encoded, timeout: timeout) } catch {
            throw access.localStatus.callError(timedOut: true)
        }
    }
}

private final class Found<Value: Sendable>: Sendable {
    let value = Mutex<Value?>(nil)
}

extension DurableTable {
    /// The server of each shard. Jobs have no owners, so their runners count with equal parts.
    func owners(of kind: ClusterName, _ ownership: Ownership) -> [NodeID] {
        let runners = runners(of: kind, ownership)
        guard runners.isEmpty else { return (0..<ShardID.count).map { runners[$0 % runners.count].server } }
        return map.kinds[kind]?.shards.compactMap { ownership.membership(epoch: $0.owner)?.server } ?? []
    }
}
