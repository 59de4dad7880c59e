import Conclave
import ConclaveClusterState
import ConclaveText

extension ActorCluster {
    /// What operators can correct, export and import.
    public var durableRepairs: DurableRepairs { DurableRepairs(cluster: self) }
}

/// Corrects durable actors and jobs, and exports and imports states, with values as JSON.
///
/// ```swift
/// let repairs = cluster.durableRepairs
/// let order = try await repairs.state("17", of: "order")
/// let json = order.json.replacing("lmap", with: "lamp")
/// try await repairs.replaceState("17", of: "order", with: json, revision: order.revision, requestID: "ticket-81")
/// ```
///
/// JSON is decoded by the type that this server has passed to `host`, `reference(to:)` or `run`, with trap isolation on
/// Linux. It has at most 4 MiB. JSON with a field that the type would not keep is refused.
///
/// Each change makes a ``Plan``, and commits it only if the values that it changes are still those that it has read.
/// A send has no such condition, and neither has a deletion without a revision or a required plan.
/// Before that one commit, this server logs a warning with the plan's counts, keys and names of fields. The log gets no
/// value. Turns that have not been committed run again with the new state, and watchers see it.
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
/// | `incompatible` | the state has a higher version or would lose a field |
/// | `noMajority`, `timeout`, `stopped` | the cluster has not answered |
///
/// A `timeout` limits each step of a call, of which there are up to four. See <doc:WhenSomethingGoesWrong>.
public struct DurableRepairs: Sendable {
    /// A state or a job, to be edited.
    public struct Value: Hashable, Sendable {
        /// The JSON of this server's type, or the stored form if that type cannot read all of the value.
        public let json: String
        /// Names the stored value for a later change.
        public let revision: String
    }

    /// What a change has done.
    public struct Receipt: Hashable, Sendable {
        /// Whether an earlier call with this request id has made the change. The other properties are then empty.
        ///
        /// A repeated message still gets its first answers, while the actor keeps them.
        public internal(set) var wasRepeated = false
        /// The number of states, jobs or messages that were replaced, removed or imported.
        public internal(set) var count = 0
        /// Up to 20 fields of an unreadable value that its replacement lacks, or up to 100 that an import drops.
        public internal(set) var droppedFields: [String] = []
        /// What the handler has done with each reply of a message.
        public internal(set) var answers: [Answer] = []
        /// What the change has done, or would do in a dry run.
        public internal(set) var plan = Plan()
    }

    /// What a handler has done with one reply.
    public struct Answer: Hashable, Sendable {
        /// The value. Nil if there is an error.
        public let json: String?
        /// The text of the error that the handler has passed to the reply, or that it has not replied.
        public let error: String?
    }

    /// Whether a change only makes its checks and returns its plan; false by default. It uses up no request id.
    public var isDryRun = false
    /// The ``Plan/id`` of a dry run; nil by default. A change with any other plan fails with `conflict`.
    public var requiredPlanID: String?
    /// Whether a removal may drop waiting messages, and an import may undo changes since its export; false by default.
    public var isForced = false
    /// Whether an import takes an export that lacks its last line; false by default.
    public var acceptsPartialExport = false

    let cluster: ActorCluster

    // MARK: Durable actors

    /// Reads a state. Fields that the stored state lacks have their defaults.
    ///
    /// If this server's type would refuse the state or lose one of its fields, the result is the stored form.
    ///
    /// - Throws: see ``DurableRepairs``.
    public func state(_ key: String, of kind: String, timeout: Duration = .seconds(10)) async throws -> Value {
        let actor = try ActorKey(kind: ClusterName(ofActors: kind), key: ClusterName(key, as: "a key"))
        guard let stored = try await read(timeout, { $0.state(of: actor) }) else { throw Self.noState(actor) }
        let json = try await json(of: stored, kind: actor.kind, timeout) { $0.editableJSON(of: stored, actor) }
        return Value(json: Self.safe(json ?? untypedJSON(stored.bytes)), revision: stored.bytes.revisionText)
    }

    /// Sends a message, and waits until its turn is committed.
    ///
    /// ```swift
    /// try await repairs.send(#"{"pay":{"_0":5,"to":"bob"}}"#, to: "ann", of: "account", requestID: "ticket-82")
    /// ```
    ///
    /// A message has the form `{"pay":{"_0":5,"to":"bob"}}`, where `_0` is a first payload without a label. Leave out
    /// its replies.
    ///
    /// The plan has only the message, because the handler decides what changes. Another message with the same request
    /// id and key is refused.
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
        let actor = try ActorKey(kind: ClusterName(ofActors: kind), key: ClusterName(key, as: "a key"))
        let request = try Repair.Request(requestID, for: [kind, key, json])
        let type = try requiredType(of: actor.kind)
        let tree = try JSONTree(parsing: Array(json.utf8))
        let message = try await decode(request.digest, timeout) {
            [local = cluster.local, registry = cluster.registry] in
            try type.message(from: tree, limit: registry.options.messageLimitBytes, root: local.root)
        }
        // The program's own request ids must not answer for an operator's.
        let id = try ClusterName("operator/" + requestID)
        let (old, earlier) = try await read(timeout) { ($0.state(of: actor), $0.find(id, of: actor)?.digest) }
        guard earlier?.difference(to: message.digest) == nil else { throw RepairAnswer.idTaken }
        var receipt = Receipt(wasRepeated: earlier != nil)
        if !receipt.wasRepeated {
            receipt.plan.add(
                .sendMessage,
                actor.key,
                name: old == nil ? "to a key without a state" : nil,
                new: tree.text
            )
            receipt.plan.identify(request, old == nil ? 0 : 1)
            guard try mayCommit(receipt.plan) else { return receipt }
            let name = tree.members?.first?.name.excerpt ?? "a message"
            log(request, "sends \(name) to \(actor)", receipt.plan, of: actor)
        }
        guard !isDryRun else { return receipt }
        do {
            let answers = try await cluster.operatorFront.ask(timeout: timeout) {
                OperatorFront.Message(actor: actor, requestID: id, message: message, reply: $0)
            }
            for (result, reader) in zip(answers, message.readers) {
                receipt.answers.append(await answer(result, reader, timeout))
            }
        } catch let error as ClusterError where error.reason == .answerLost {
            receipt.wasRepeated = true
        } catch {
            throw logged(Self.failure(ofAsk: error), request)
        }
        return receipt
    }

    /// Replaces a state, if it still has this revision. Its timers and messages stay.
    ///
    /// As in a turn, stored fields that this server's type does not know are kept. If the type cannot read the old
    /// state, nothing of it is kept, and ``Receipt/droppedFields`` names what is lost. The loss of an unknown field
    /// that ``DurableBehavior/removedFields`` lacks is refused, and so is a number that a `Float` or `Double` would
    /// round.
    @discardableResult
    public func replaceState(
        _ key: String,
        of kind: String,
        with json: String,
        revision: String,
        requestID: String,
        timeout: Duration = .seconds(10)
    ) async throws -> Receipt {
        let actor = try ActorKey(kind: ClusterName(ofActors: kind), key: ClusterName(key, as: "a key"))
        let request = try Repair.Request(requestID, for: ["replace", kind, key, revision, json])
        let type = try requiredType(of: actor.kind)
        let tree = try JSONTree(parsing: Array(json.utf8))
        let found: StoredState?? = try await read(unlessDone: request, timeout) { $0.state(of: actor) }
        guard let stored = found else { return Receipt(wasRepeated: true) }
        guard let old = stored else { throw Self.noState(actor) }
        guard old.bytes.revisionText == revision else { throw Self.changed }
        let mayOpen = try await typedJSON(of: old, kind: actor.kind, mustBeExact: false, timeout) != nil
        let (new, isFresh, isAltered, hints) = try await decode(request.digest, timeout) {
            try type.state(from: tree, replacing: old, mayOpen: mayOpen, of: actor)
        }
        var receipt = Receipt(count: 1, droppedFields: isFresh ? Self.fields(of: old.bytes, lostIn: new.bytes) : [])
        // The type's JSON would hide an altered value from the plan.
        let typed = isAltered ? nil : try await typedJSON(of: old, kind: actor.kind, mustBeExact: true, timeout)
        let newTyped = try await typedJSON(of: new, kind: actor.kind, mustBeExact: true, timeout)
        receipt.plan.add(Self.differences(from: (old.bytes, typed), to: (new.bytes, newTyped), hints), of: actor.key)
        receipt.plan.identify(request)
        guard try mayCommit(receipt.plan) else { return receipt }
        log(request, "replaces the state of \(actor)", receipt.plan, of: actor)
        let change = Repair.Change.replace(actor, new, revision: old.bytes.revision)
        let repair = Repair(request: request, change: change, mayGrow: new.bytes.count > old.bytes.count)
        return try await commit(repair, as: receipt, timeout)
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
        let found = try await read(unlessDone: request, timeout) { [replica = cluster.replica] table in
            let runners = table.runners(of: id.kind, replica.view.content.ownership)
            return (record: Result { try table.job(id) }, runners: runners, time: table.time)
        }
        guard let found else { return Receipt(wasRepeated: true) }
        let record = try found.record.get()
        let old = record.job.stored
        // The inspector's report of a job has a revision that also covers its status.
        let shown = Array(record.json(among: found.runners, time: found.time).utf8)
        guard [old.bytes.revisionText, shown.revisionText].contains(revision) else { throw Self.changed }
        let (oldJSON, isTyped) = await self.json(ofJob: old.bytes, id.kind, timeout)
        let (bytes, cancellation, hints) = try await decode(request.digest, timeout) {
            try coder.stored(tree, old.bytes, isTyped)
        }
        let new = StoredJob(id, bytes: bytes, trace: old.trace, cancellation: cancellation)
        let change = Repair.Change.replaceJob(new, revision: old.bytes.revision)
        guard record.claim == nil, !record.isFinished else {
            return try RepairAnswer(result: .inUse).receipt(for: change)
        }
        var receipt = Receipt(count: 1, droppedFields: isTyped ? [] : Self.fields(of: old.bytes, lostIn: bytes))
        let newJSON = await self.json(ofJob: bytes, id.kind, timeout).text
        let fields = Self.differences(from: (old.bytes, isTyped ? oldJSON : nil), to: (bytes, newJSON), hints)
        receipt.plan.add(fields, of: id.key)
        receipt.plan.add(record.isCancelled ? .cancelJob : .runJob, id.key)
        receipt.plan.identify(request)
        guard try mayCommit(receipt.plan) else { return receipt }
        log(request, "replaces the job \(id)", receipt.plan, of: id)
        let repair = Repair(request: request, change: change, mayGrow: new.sizeBytes > old.sizeBytes)
        return try await commit(repair, as: receipt, timeout)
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
            throw ClusterError(
                .incompatible,
                "the job still has data format 4. Start a server that runs it, and try again"
            )
        }
        throw ClusterError(.notFound, "this job does not exist. It may have ended")
    }
}
