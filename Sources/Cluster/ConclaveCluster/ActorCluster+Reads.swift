import Conclave
import ConclaveClusterState
import ConclaveRaft

extension ActorCluster {
    /// The committed state of a durable actor. Works on every server, writes nothing, and runs no handler.
    ///
    /// ```swift
    /// let order = try await cluster.state(of: Order.self, key: "17")
    /// ```
    ///
    /// The read is linearizable. It waits for the sends that turns have committed to the key before it.
    /// A key without state gives the value of `init()`. The calling task decodes, and readers may share the value.
    ///
    /// - Throws: `CancellationError`; `ClusterError`, with `noMajority`, `timeout`, `limit` or `stopped`, with
    ///   `invalid` for an invalid key, or with `incompatible` if this build cannot use the state.
    public func state<Actor: DurableBehavior & Sendable>(
        of type: Actor.Type,
        key: String,
        timeout: Duration = .seconds(10)
    ) async throws -> Actor {
        try await storedState(of: type, key: key, timeout: timeout) ?? initialState(key)
    }

    /// The states of up to 1,000 keys at one moment, in the order of `keys`. Otherwise like ``state(of:key:timeout:)``.
    ///
    /// ```swift
    /// let stocks = try await cluster.state(of: Stock.self, keys: ["lamp", "radio"])
    /// ```
    public func state<Actor: DurableBehavior & Sendable>(
        of type: Actor.Type,
        keys: [String],
        timeout: Duration = .seconds(10)
    ) async throws -> [Actor] {
        try zip(await storedState(of: type, keys: keys, timeout: timeout), keys).map { try $0 ?? initialState($1) }
    }

    /// Like ``state(of:key:timeout:)``, but nil for a key without state.
    ///
    /// ```swift
    /// if try await cluster.storedState(of: Order.self, key: "17") == nil { print("no such order") }
    /// ```
    ///
    /// A key has a state from the first turn that changes it until its deletion, even if it equals `init()` again.
    public func storedState<Actor: DurableBehavior & Sendable>(
        of type: Actor.Type,
        key: String,
        timeout: Duration = .seconds(10)
    ) async throws -> Actor? {
        let actor = try ActorKey(kind: Actor.kind, key: key)
        return try decoded(await storedStates(of: [actor], timeout: timeout)[0], of: actor)
    }

    /// Like ``state(of:keys:timeout:)``, but with nil for each key without state.
    public func storedState<Actor: DurableBehavior & Sendable>(
        of type: Actor.Type,
        keys: [String],
        timeout: Duration = .seconds(10)
    ) async throws -> [Actor?] {
        guard keys.count <= ReadLimit.keys else {
            throw ClusterError(.limit, "a read has at most \(ReadLimit.keys) keys, not \(keys.count). Split it")
        }
        let actors = try keys.map { try ActorKey(kind: Actor.kind, key: $0) }
        return try zip(await storedStates(of: actors, timeout: timeout), actors).map { try decoded($0, of: $1) }
    }

    /// Lets this server find durable actors by one to four stored fields. See <doc:ReadsAndIndexes>.
    ///
    /// ```swift
    /// let byAddress = try cluster.index(Member.self, by: "addresses")
    /// ```
    ///
    /// The call returns at once, and the server builds the index in memory while turns continue. It need not host the
    /// type, and other servers need not have the index. A second call with the same fields returns the same index.
    ///
    /// - Parameters:
    ///   - type: the durable actors to find.
    ///   - fields: the names of stored fields. A query gives values for the first fields, and may bound the next one.
    /// - Throws: `ClusterError`, with `invalid` for a field that the type lacks or that holds no simple values, with
    ///   `limit` for a 65th index, or with `nameTaken` if this server uses another type with the same kind.
    @discardableResult
    public func index<Actor: DurableBehavior>(_ type: Actor.Type, by fields: String...) throws -> DurableIndex<Actor> {
        let new = try IndexDefinition(type, fields: fields)
        _ = try reference(to: type)
        let reads = replica.view.reads
        let limitBytes = replica.indexLimitBytes ?? .max
        let (number, definition) = try reads.declare(new, limitBytes: limitBytes) { [weak access] number in
            guard let access else { return }
            let builder = IndexBuilder(number: number, definition: new, access: access)
            Task(executorPreference: access.local.system.taskExecutor) {
                await builder.run()
                access.replica.reviewSizes()
            }
        }
        if definition === new, !reads.isOpen {
            Task(executorPreference: system.taskExecutor) { await self.openReads() }
        }
        return DurableIndex(directory: durableActors, number: number, definition: definition)
    }

    /// Lets the build begin before the first query.
    private func openReads() async {
        let reads = replica.view.reads
        while !localStatus.isStopped,
            (try? await durableActors.read(.nanoseconds(local.times.lease), reads.open)) == nil
        {
            guard (try? await system.clock.sleep(for: .nanoseconds(local.times.tick))) != nil else { return }
        }
    }

    private func storedStates(of actors: [ActorKey], timeout: Duration) async throws -> [StoredState?] {
        var call = ReadCall(durableActors, timeout: timeout)
        let (states, last) = try await call.look { table, _ -> ([StoredState?]?, UInt64)? in
            let mustWait = actors.contains { table.firstUnhandledSend(of: $0) != nil }
            return (mustWait ? nil : actors.map { table.state(of: $0) }, table.counter)
        }
        if let states { return states }
        try await call.awaitSends(to: actors, through: last)
        return try await call.look { table, _ in actors.map { table.state(of: $0) } }
    }

    private func decoded<Actor: DurableBehavior & Sendable>(_ stored: StoredState?, of actor: ActorKey) throws -> Actor?
    {
        guard let stored else { return nil }
        return try decodedStates.value(of: actor, stored) { () -> Actor in
            try Actor.read(stored, of: actor, in: replica)
        }
    }

    private func initialState<Actor: DurableBehavior>(_ key: String) throws -> Actor {
        try Actor.initial(of: ActorKey(kind: Actor.kind, key: key), in: replica)
    }
}
