import ConclaveClusterState
import ConclaveCoding
import ConclaveRaft

extension TypeReport {
    /// Decodes all states, stored messages and jobs of a backup, or of a server's directory, as this build would.
    ///
    /// The data may be of any release. The call changes nothing, takes no lock and opens no port. It blocks, needs the
    /// memory of a server, and runs your `Codable` code on the caller's thread. It runs no handler.
    ///
    /// - Parameters:
    ///   - types: the durable actors and durable agents. A stored kind without a type is a problem.
    ///   - jobs: the jobs that have a type of their own.
    ///   - jobInputs: for each ``JobKind``, its name and the type of its input.
    ///   - path: a backup, or the directory of a server. That server may run, but its writes can make the call fail.
    /// - Throws: `ClusterError` with `invalid` if the data cannot be read whole, or if two types have one kind.
    public init(
        checking types: [any DurableBehavior.Type],
        jobs: [any DurableJob.Type] = [],
        jobInputs: [String: any Codable.Type] = [:],
        against path: String
    ) throws(ClusterError) {
        var check = FullCheck()
        for type in types { try check.add(type) }
        for job in jobs { try check.add(input: job, ofJob: job.kind) }
        for (kind, input) in jobInputs { try check.add(input: input, ofJob: kind) }
        let table: DurableTable
        do { table = try StoredMachine(ClusterMachine(), at: path).machine.durable } catch {
            let cause = error is UnreadableClusterData ? "it has no actors, or is from a later release" : "\(error)"
            let advice = "Pass a backup of an actor cluster, or the directory of one of its servers"
            throw ClusterError(.invalid, "\(path) cannot be checked: \(cause). \(advice)")
        }
        self.init(check.findings(in: table))
    }
}

/// Decodes all values of a table, in the order of their shards and keys.
private struct FullCheck {
    private var types: [ClusterName: any DurableBehavior.Type] = [:]
    private var inputs: [ClusterName: any Codable.Type] = [:]
    private var lists: [ClusterName: FindingList] = [:]

    mutating func add(_ type: any DurableBehavior.Type) throws(ClusterError) {
        let kind = try type.checkedKind()
        if let other = types.updateValue(type, forKey: kind), other != type { throw Self.ambiguity(type.kind) }
    }

    mutating func add(input: any Codable.Type, ofJob name: String) throws(ClusterError) {
        let kind = try ClusterName(ofJob: name)
        if let other = inputs.updateValue(input, forKey: kind), other != input { throw Self.ambiguity(name) }
    }

    mutating func findings(in table: DurableTable) -> [TypeReport.Finding] {
        for id in table.shards.keys.sorted() {
            let shard = KeyedParts(id, in: table)
            for key in Set(shard.states.keys).union(shard.inboxes.keys).sorted() {
                check(ActorKey(key, in: id), shard.states[key], shard.inboxes[key])
            }
        }
        let jobs = table.jobs.records.values.flatMap(\.values)
        for record in jobs.sorted(by: { $0.job.number < $1.job.number }) { check(record) }
        let initial = types.compactMap { kind, type in Self.finding(forDefaultsOf: type, kind: kind, in: table) }
        return initial + lists.sorted { $0.key < $1.key }.flatMap { $0.value.entries.map(\.finding) }
    }

    private mutating func check(_ actor: ActorKey, _ state: StoredState?, _ inbox: Inbox?) {
        guard !actor.kind.isKindOfJob else {
            if let record = OldJob.record(actor, state, inbox, number: 0, at: 0) { check(record) }
            return
        }
        if let state { check(StoredValue(state, of: actor)) }
        guard let inbox else { return }
        for item in inbox.allItems { check(StoredValue(item, of: actor)) }
    }

    private mutating func check(_ record: JobRecord) {
        let job = record.job
        if case .finished(let message) = record.state {
            return check(StoredValue(message, .jobOutcome, of: job.starter))
        }
        check(StoredValue(job.stored.bytes, .jobInput, of: job.id))
        if !job.stored.cancellation.isEmpty {
            check(StoredValue(job.stored.cancellation, .jobOutcome, of: job.starter))
        }
    }

    private mutating func check(_ value: StoredValue) {
        let kind = value.actor.kind
        let differences =
            if let input = inputs[kind] {
                TypeDifference.all(in: value.bytes, as: input)
            } else {
                types[kind]?.differences(in: value) ?? [.unnamed]
            }
        for difference in differences { lists[kind, default: FindingList(isForTest: true)].add(difference, in: value) }
    }

    private static func finding<Actor: DurableBehavior>(
        forDefaultsOf type: Actor.Type,
        kind: ClusterName,
        in table: DurableTable
    ) -> TypeReport.Finding? {
        guard let record = table.map.kinds[kind]?.fields[UInt64(clamping: Actor.version)] else { return nil }
        var initial = InitialValue { Actor() }
        let fields = initial.changedFields(since: record, of: { Actor() }, wait: blockThread)
        return TypeReport.Finding(changedDefaults: fields, of: Actor.kind)
    }

    private static func ambiguity(_ kind: String) -> ClusterError {
        ClusterError(.invalid, "two types have the kind '\(kind)'. Pass only the one that this build uses")
    }
}
