import Conclave
import ConclaveText

extension ActorCluster {
    /// What operators can correct, export and import.
    public var durableRepairs: DurableRepairs { DurableRepairs(cluster: self) }
}

/// Corrects durable actors and jobs, and exports and imports states, with values as JSON.
///
///     let repairs = cluster.durableRepairs
///     let order = try await repairs.state("17", of: "order")
///     let json = order.json.replacing("lmap", with: "lamp")
///     try await repairs.replaceState("17", of: "order", with: json, revision: order.revision, requestID: "ticket-81")
///
/// JSON is decoded by the type that this server has passed to `host`, `reference(to:)` or `run`, with trap isolation on
/// Linux. It has at most 4 MiB. JSON with a field that the type would not keep is refused.
///
/// Each change is one commit. Before it, this server logs a warning with the old value, and with the operator's JSON
/// in the field `new`. Turns that have not been committed run again with the new state, and watchers see it.
///
/// Each change takes a request id of 1 to 200 bytes. After `ClusterError` with `outcomeUnknown`, repeat the call with
/// the same id, on any server: it takes effect at most once. The cluster knows the ids of its last 1,000 repairs. A
/// message's id lasts like that of any ask. After any other `ClusterError`, the call has changed nothing:
///
/// | reason | cause |
/// |---|---|
/// | `invalid`, `limit` | the JSON or another argument cannot be used, or the cluster is full |
/// | `notFound` | the key, the job or the kind does not exist, or this server has no type for it |
/// | `conflict` | the value has changed since it was read, or it is in use |
/// | `incompatible` | the state has a higher version, or a server of release 0.3.0 is a member |
/// | `noMajority`, `timeout`, `stopped` | the cluster has not answered |
///
/// A `timeout` limits each step of a call, of which there are up to four. See <doc:WhenSomethingGoesWrong>.
public struct DurableRepairs: Sendable {
    /// A state or a job, to be edited.
    public struct Value: Hashable, Sendable {
        /// The JSON of this server's type, or the stored form if that type cannot read the value.
        public let json: String
        /// Names the stored value for a later change.
        public let revision: String
    }

    /// What a change has done.
    public struct Receipt: Hashable, Sendable {
        /// Whether an earlier call with this request id has made the change. The other properties are then empty.
        ///
        /// A repeated message gets its first answers instead, while the actor keeps them.
        public internal(set) var wasRepeated = false
        /// The number of states or jobs that were replaced, removed or imported.
        public internal(set) var count = 0
        /// Up to 20 fields of an unreadable value that its replacement lacks.
        public internal(set) var droppedFields: [String] = []
        /// What the handler has done with each reply of a message.
        public internal(set) var answers: [Answer] = []
    }

    /// What a handler has done with one reply.
    public struct Answer: Hashable, Sendable {
        /// The value. Nil if there is an error.
        public let json: String?
        /// The text of the error that the handler has passed to the reply, or that it has not replied.
        public let error: String?
    }

    let cluster: ActorCluster

    // MARK: Durable actors

    /// Reads a state. Fields that the stored state lacks have their defaults.
    public func state(_ key: String, of kind: String, timeout: Duration = .seconds(10)) async throws -> Value {
        let actor = try ActorKey(kind: Self.kindOfActors(kind), key: ClusterName(key, as: "a key"))
        guard let stored = try await read(timeout, { $0.state(of: actor) }) else { throw Self.noState(actor) }
        let json = try await typedJSON(of: stored, kind: actor.kind, mustBeExact: false, timeout)
        return Value(json: Self.safe(json ?? DurableDirectory.json(stored.bytes)), revision: stored.bytes.revisionText)
    }

    /// Sends a message, and waits until its turn is committed.
    ///
    /// A message has the form `{"pay":{"_0":5,"to":"bob"}}`, where `_0` is a first payload without a label. Leave out
    /// its replies. It also works while a server of release 0.3.0 is a member.
    ///
    /// - Throws: also what an ask throws if the handler has thrown. Nothing has changed then.
    @discardableResult
    public func send(
        _ json: String,
        to key: String,
        of kind: String,
        requestID: String,
        timeout: Duration = .seconds(10)
    ) async throws -> Receipt {
        let actor = try ActorKey(kind: Self.kindOfActors(kind), key: ClusterName(key, as: "a key"))
        let request = try Repair.Request(requestID, for: [kind, key, json])
        let type = try requiredType(of: actor.kind)
        let tree = try JSONTree(parsing: Array(json.utf8))
        let message = try await decode(request.digest, timeout) { [parts = cluster.parts] in
            try type.message(from: tree, limit: parts.durable.messageLimitBytes, root: parts.root)
        }
        let old = try await read(timeout) { $0.state(of: actor) }
        let oldJSON = await loggedJSON(of: old, actor.kind, timeout)
        log(request, "sends \(tree.text.excerpt) to \(actor)", of: actor, old: oldJSON, new: tree)
        // The program's own request ids must not answer for an operator's.
        let id = try ClusterName("operator/" + requestID)
        var receipt = Receipt()
        do {
            let answers = try await cluster.operatorFront.ask(timeout: timeout) {
                OperatorFront.Message(actor: actor, requestID: id, message: message, reply: $0)
            }
            for (result, reader) in zip(answers, message.readers) {
                receipt.answers.append(await answer(result, reader, timeout))
            }
        } catch let error as ClusterError where error.reason == .alreadyDone {
            receipt.wasRepeated = true
        } catch {
            throw logged(Self.failure(ofAsk: error), request)
        }
        return receipt
    }

    /// Replaces a state, if it still has this revision. Its timers and messages stay.
    ///
    /// As in a turn, stored fields that this server's type does not know are kept. If the type cannot read the old
    /// state, nothing of it is kept, and ``Receipt/droppedFields`` names what is lost.
    @discardableResult
    public func replaceState(
        _ key: String,
        of kind: String,
        with json: String,
        revision: String,
        requestID: String,
        timeout: Duration = .seconds(10)
    ) async throws -> Receipt {
        let actor = try ActorKey(kind: Self.kindOfActors(kind), key: ClusterName(key, as: "a key"))
        let request = try Repair.Request(requestID, for: ["replace", kind, key, revision, json])
        let type = try requiredType(of: actor.kind)
        let tree = try JSONTree(parsing: Array(json.utf8))
        let found = try await read(unlessDone: request, timeout) { table in
            (table.state(of: actor), table.map.kinds[actor.kind]?.fields[UInt64(clamping: type.version)] ?? [])
        }
        guard let (stored, fields) = found else { return Receipt(wasRepeated: true) }
        guard let old = stored else { throw Self.noState(actor) }
        guard old.bytes.revisionText == revision else { throw Self.changed }
        let mayOpen = try await typedJSON(of: old, kind: actor.kind, mustBeExact: false, timeout) != nil
        let (new, isFresh) = try await decode(request.digest, timeout) {
            try type.state(from: tree, replacing: old, mayOpen: mayOpen, of: actor, fieldsOfVersion: fields)
        }
        let oldJSON = await loggedJSON(of: old, actor.kind, timeout)
        log(request, "replaces the state of \(actor)", of: actor, old: oldJSON, new: tree)
        let change = Repair.Change.replace(actor, new, revision: old.bytes.revision)
        var receipt = try await commit(change, request, mayGrow: new.bytes.count > old.bytes.count, timeout)
        if isFresh, !receipt.wasRepeated { receipt.droppedFields = Self.fields(of: old.bytes, lostIn: new.bytes) }
        return receipt
    }

    /// Deletes a key as ``Turn/delete()`` does: it removes the state and the timers, and cancels the key's jobs.
    ///
    /// Messages that wait or were set aside stay. Like the outcomes of those jobs, they may store the key again. With a
    /// revision, the state must still have it. It needs no type.
    @discardableResult
    public func delete(
        _ key: String,
        of kind: String,
        revision: String? = nil,
        requestID: String,
        timeout: Duration = .seconds(10)
    ) async throws -> Receipt {
        let actor = try ActorKey(kind: Self.kindOfActors(kind), key: ClusterName(key, as: "a key"))
        let request = try Repair.Request(requestID, for: ["delete", kind, key])
        let found = try await read(unlessDone: request, timeout) {
            ($0.state(of: actor), $0.inbox(of: actor)?.timers.count ?? 0)
        }
        guard let (old, timerCount) = found else { return Receipt(wasRepeated: true) }
        guard old != nil || timerCount > 0 else { throw Self.noState(actor) }
        guard revision == nil || revision == old?.bytes.revisionText else { throw Self.changed }
        let oldJSON = await loggedJSON(of: old, actor.kind, timeout)
        log(request, "deletes \(actor), which has \(timerCount) timers", of: actor, old: oldJSON)
        let change = Repair.Change.delete(actor, revision: old?.bytes.revision ?? 0, isForced: revision == nil)
        return try await commit(change, request, mayGrow: false, timeout)
    }

    /// Removes all states, messages, timers and request ids of a kind, and its name.
    ///
    /// It is refused while a server hosts the kind, or while its actors have jobs. The log has the first 100 states.
    @discardableResult
    public func removeKind(_ kind: String, requestID: String, timeout: Duration = .seconds(10)) async throws -> Receipt
    {
        try await remove(Self.kindOfActors(kind), requestID: requestID, timeout)
    }

    // MARK: Jobs

    /// Reads a job's own value. `kind` is ``DurableJob/kind``.
    public func job(_ key: String, of kind: String, timeout: Duration = .seconds(10)) async throws -> Value {
        let id = try ActorKey(job: key, of: kind)
        let bytes = try await read(timeout) { table in Result { try table.job(id).job.stored.bytes } }.get()
        return Value(json: Self.safe(await json(ofJob: bytes, id.kind, timeout).text), revision: bytes.revisionText)
    }

    /// Gives a job another value, if it still has this revision, and lets it run at once.
    ///
    /// The job keeps its key, its starter and its checkpoint. It is refused while an attempt runs.
    @discardableResult
    public func replaceJob(
        _ key: String,
        of kind: String,
        with json: String,
        revision: String,
        requestID: String,
        timeout: Duration = .seconds(10)
    ) async throws -> Receipt {
        let id = try ActorKey(job: key, of: kind)
        let request = try Repair.Request(requestID, for: ["replace job", kind, key, revision, json])
        guard let coder = jobCoder(of: id.kind) else {
            throw ClusterError(.notFound, "this server does not run jobs of this kind. Ask one that does")
        }
        let tree = try JSONTree(parsing: Array(json.utf8))
        let found = try await read(unlessDone: request, timeout) { [parts = cluster.parts] table in
            let runners = table.runners(of: id.kind, parts.replicaView.content.ownership)
            return (record: Result { try table.job(id) }, runners: runners, time: table.time)
        }
        guard let found else { return Receipt(wasRepeated: true) }
        let record = try found.record.get()
        let old = record.job.stored
        // The inspector's report of a job has a revision that also covers its status.
        let shown = Array(record.json(among: found.runners, time: found.time).utf8)
        guard [old.bytes.revisionText, shown.revisionText].contains(revision) else { throw Self.changed }
        let (bytes, cancellation) = try await decode(request.digest, timeout) { try coder.stored(tree) }
        let (oldJSON, isTyped) = await self.json(ofJob: old.bytes, id.kind, timeout)
        log(request, "replaces the job \(id)", of: id, old: oldJSON, new: tree)
        let new = StoredJob(id, bytes: bytes, trace: old.trace, cancellation: cancellation)
        let change = Repair.Change.replaceJob(new, revision: old.bytes.revision)
        var receipt = try await commit(change, request, mayGrow: new.sizeBytes > old.sizeBytes, timeout)
        if !isTyped, !receipt.wasRepeated { receipt.droppedFields = Self.fields(of: old.bytes, lostIn: bytes) }
        return receipt
    }

    /// Ends all jobs of a kind. It is refused while a server runs the kind. The log has the first 100 jobs.
    ///
    /// Each starter gets the outcome `cancelled`, unless ``DurableJob/preparesCancellation`` was false. It then gets
    /// none.
    @discardableResult
    public func removeJobKind(_ kind: String, requestID: String, timeout: Duration = .seconds(10)) async throws
        -> Receipt
    {
        try await remove(ClusterName(ofJob: kind), requestID: requestID, timeout)
    }

    private func remove(_ kind: ClusterName, requestID: String, _ timeout: Duration) async throws -> Receipt {
        let request = try Repair.Request(requestID, for: ["remove", kind.text])
        let found = try await read(unlessDone: request, timeout) { [parts = cluster.parts] table in
            (
                table.obstacle(toRemoving: kind, parts.replicaView.content.ownership), table.states(of: kind),
                table.jobs.records.filter { $0.key.kind == kind }
            )
        }
        guard let (obstacle, states, jobs) = found else { return Receipt(wasRepeated: true) }
        if let obstacle { return try obstacle.receipt(for: .removeKind(kind)) }
        var old = OldValues()
        for shard in states { for (key, state) in shard { old.add(state.bytes, of: key) } }
        for shard in jobs.values { for (key, record) in shard { old.add(record.job.stored.bytes, of: key) } }
        log(request, "removes the kind \(kind) with \(old.count) keys", kind: kind, old: old.json)
        return try await commit(.removeKind(kind), request, mayGrow: false, timeout)
    }
}

extension ClusterError.Reason {
    /// A repair was refused, because its value has changed since it was read, or is in use. Nothing has changed.
    public static let conflict = Self(description: "conflict")
}

extension DurableTable {
    fileprivate func job(_ id: ActorKey) throws -> JobRecord {
        if let record = jobs[id] { return record }
        guard state(of: id) == nil, inbox(of: id) == nil else {
            throw ClusterError(.incompatible, "the job still has the format of release 0.3.0. Upgrade all servers")
        }
        throw ClusterError(.notFound, "this job does not exist. It may have ended")
    }
}
