import Conclave
import ConclaveClusterState
import ConclaveRaft
import ConclaveText
import Synchronization

// The steps that all repairs share: read, decode, log, commit.
extension DurableRepairs {
    static let changed = ClusterError(.conflict, "the value has changed since it was read. Read it again")

    static func noState(_ actor: ActorKey) -> ClusterError { ClusterError(.notFound, "\(actor) has no stored state") }

    // MARK: Reading

    func read<Found: Sendable>(_ timeout: Duration, _ body: @escaping @Sendable (DurableTable) -> Found) async throws
        -> Found
    {
        try await cluster.durableActors.read(timeout, body)
    }

    /// Reads what a plan rests on. Nil if this repair has been made.
    ///
    /// It first finishes the upgrade of an older table, also in a dry run. The plan would miss unconverted jobs.
    func read<Found: Sendable>(
        unlessDone request: Repair.Request,
        _ timeout: Duration,
        _ body: @escaping @Sendable (DurableTable) -> Found
    ) async throws -> Found? {
        while true {
            let result = try await read(timeout) { table in
                table.isUpgraded ? (table.repairs.earlierResult(of: request), body(table)) : nil
            }
            if let (earlier, found) = result {
                guard earlier != .idTaken else { throw RepairAnswer.idTaken }
                return earlier == nil ? found : nil
            }
            try await upkeep(timeout)
        }
    }

    // MARK: Coding

    func type(of kind: ClusterName) -> (any DurableBehavior.Type)? {
        cluster.kinds.withLock { $0[kind]?.type as? any DurableBehavior.Type }
    }

    func requiredType(of kind: ClusterName) throws -> any DurableBehavior.Type {
        guard let type = type(of: kind) else {
            throw ClusterError(.notFound, "this server has no type for the kind \(kind). Ask one that hosts it")
        }
        return type
    }

    func jobCoder(of kind: ClusterName) -> JobJSON? {
        cluster.jobs.kinds.withLock { $0.first { $0.name == kind }?.json }
    }

    /// Decodes what the operator has written.
    func decode<Decoded: Sendable>(
        _ input: UInt64,
        _ timeout: Duration,
        _ body: @escaping @Sendable () throws -> Decoded
    ) async throws -> Decoded {
        do { return try await cluster.isolated(input, timeout: timeout, body) } catch is CoderTrap {
            throw ClusterError(.invalid, "the program's Codable code has trapped for this JSON")
        }
    }

    /// Nil if this server has no type that reads the state.
    func typedJSON(of state: StoredState, kind: ClusterName, mustBeExact: Bool, _ timeout: Duration) async throws
        -> String?
    {
        try await json(of: state, kind: kind, timeout) { $0.json(of: state, mustBeExact: mustBeExact) }
    }

    /// Nil if this server has no type for the kind, or if `text` traps.
    func json(
        of state: StoredState,
        kind: ClusterName,
        _ timeout: Duration,
        text: @escaping @Sendable (any DurableBehavior.Type) -> String?
    ) async throws -> String? {
        guard let type = type(of: kind) else { return nil }
        do {
            return try await cluster.isolated((kind.bytes + state.bytes).revision, timeout: timeout) { text(type) }
        } catch is CoderTrap {
            return nil
        }
    }

    func json(ofJob bytes: [UInt8], _ kind: ClusterName, _ timeout: Duration) async -> (text: String, isTyped: Bool) {
        let coder = jobCoder(of: kind)
        let typed = try? await cluster.isolated((kind.bytes + bytes).revision, timeout: timeout) { coder?.text(bytes) }
        return (typed ?? untypedJSON(bytes), typed != nil)
    }

    func answer(_ result: Result<[UInt8], any Error>, _ reader: @escaping JSONReplies.Reader, _ timeout: Duration) async
        -> Answer
    {
        switch result {
        case .success(let bytes):
            let typed = try? await cluster.isolated(bytes.revision, timeout: timeout) { try reader(bytes) }
            return Answer(json: typed ?? untypedJSON(bytes), error: nil)
        case .failure(let error): return Answer(json: nil, error: "\(error)")
        }
    }

    /// The same JSON, with escapes for the characters that control a terminal.
    static func safe(_ json: String) -> String {
        json.utf8.allSatisfy { $0 < 0x7F } ? json : (try? JSONTree(parsing: Array(json.utf8)))?.text ?? json
    }

    /// Takes `{"revision":"…","value":…}` apart.
    package static func unwrap(_ json: [UInt8]) throws -> (json: String, revision: String) {
        let tree = try JSONTree(parsing: json)
        // The answer of the route, which `get --json` prints.
        if tree.members?.count == 2, let revision = tree["revision"]?.string, let value = tree["valueJSON"]?.string {
            return (value, revision)
        }
        guard tree.members?.count == 2, let revision = tree["revision"]?.string, let value = tree["value"] else {
            throw ClusterError(.invalid, #"pass the revision, or JSON of the form {"revision":"…","value":…}"#)
        }
        return (value.text, revision)
    }

    /// Only for a value that the type cannot open. For any other, `FieldAudit` names the lost fields.
    static func fields(of old: [UInt8], lostIn new: [UInt8]) -> [String] {
        let trees = [old, new].map { (try? JSONTree(parsing: Array(untypedJSON($0).utf8))) ?? .null }
        return trees[0].paths(lostIn: trees[1])
    }

    // MARK: Planning

    /// Compares the JSON of the type if that shows both values exactly, and otherwise the stored forms.
    static func differences(
        from old: (bytes: [UInt8], typed: String?),
        to new: (bytes: [UInt8], typed: String?),
        _ hints: TypeHints
    ) -> [JSONDifference] {
        if let before = old.typed, let after = new.typed { return JSONDifference.all(from: before, to: after) }
        return JSONDifference.all(from: hints.json(old.bytes), to: hints.json(new.bytes))
    }

    /// False in a dry run. Throws if the caller requires another plan.
    func mayCommit(_ plan: Plan) throws(ClusterError) -> Bool {
        if let requiredPlanID, requiredPlanID != plan.id {
            throw ClusterError(
                .conflict,
                "the data or the request has changed since that plan was made. Make a new one"
            )
        }
        return !isDryRun
    }

    // MARK: Logging

    /// The line comes before the commit, so that no change is made without one.
    ///
    /// It has keys and the names of fields, but no value: logs have other readers than the data, and a repair may be
    /// meant to erase that value.
    func log(_ request: Repair.Request, _ action: String, _ plan: Plan, of actor: ActorKey) {
        log(request, action, plan, kind: actor.kind, ["key": actor.key.text])
    }

    func log(
        _ request: Repair.Request,
        _ action: String,
        _ plan: Plan,
        kind: ClusterName,
        _ more: [String: String] = [:]
    ) {
        let fields = more.merging(["kind": kind.text, "request": request.id.text]) { $1 }
        let text = "the repair \(request.id) \(action), in \(plan.textWithoutValues(namesFields: !kind.isKindOfJob))"
        cluster.system.logLines.publishWhole(cluster.local.logLine(.warning, text, fields))
    }

    /// The names of a state's outermost fields. Names below them may be the keys of a dictionary, which are data.
    static func fieldNames(of state: [UInt8]?) -> String {
        let members = state.flatMap { try? JSONTree(parsing: Array(untypedJSON($0).utf8)) }?.members ?? []
        return members.isEmpty ? "no fields" : "the fields " + members.map(\.name.excerpt).joined(separator: ", ")
    }

    /// Takes back the line that has announced the repair.
    func logged(_ error: any Error, _ request: Repair.Request) -> any Error {
        let isUnknown = (error as? ClusterError)?.reason == .outcomeUnknown || error is CancellationError
        let text = "the repair \(request.id) \(isUnknown ? "has an unknown outcome" : "has changed nothing")"
        cluster.local.log(.warning, "\(text): \("\(error)".printable)", ["request": request.id.text])
        return error
    }

    // MARK: Committing

    /// Returns `receipt`, unless an earlier call has made the change.
    func commit(_ repair: Repair, as receipt: Receipt, _ timeout: Duration) async throws -> Receipt {
        do {
            let answer = try await submit(repair, timeout)
            if case .delete(let actor, _, _) = repair.change, !answer.oldState.isEmpty {
                let action = "has deleted a later state of \(actor), with \(Self.fieldNames(of: answer.oldState))"
                log(repair.request, action, receipt.plan, of: actor)
            }
            return try answer.receipt(for: repair.change).wasRepeated ? Receipt(wasRepeated: true) : receipt
        } catch {
            throw logged(error, repair.request)
        }
    }

    func submit(_ repair: Repair, _ timeout: Duration) async throws -> RepairAnswer {
        let command = DurableCommand.repair(repair).encoded
        if DurableCommand.mayGrow(command) { try await dropDeletions(toAdd: command.count, timeout) }
        if cluster.replica.view.content.shards.version.needsUpgrade { try await upkeep(timeout) }
        do {
            let answer = try await cluster.client.submit(command, timeout: timeout)
            guard case .committed(let bytes) = answer else { throw UnreadableClusterData() }
            return try RepairAnswer(decoding: bytes)
        } catch let error as NotDone {
            switch error.reason {
            case .unreadable: throw ClusterError(.incompatible, "repairs need all servers upgraded; \(error)")
            case .diskFull, .outOfMemory, .tooLarge: throw ClusterError(.limit, "\(error)")
            default: throw cluster.callError(timedOut: true)
            }
        } catch {
            throw Self.unknown
        }
    }

    /// Keeps the records of deletions within the memory limit.
    private func dropDeletions(toAdd bytes: Int, _ timeout: Duration) async throws {
        let sizes = cluster.replica.view.sizes
        guard let limit = cluster.replica.raft.memoryLimit?.stateBytes else { return }
        let excess = min(sizes.deletionBytes, sizes.stateBytes + sizes.deletionBytes + bytes - limit)
        let step = DurableCommand.freesLimitBytes
        for _ in stride(from: 0, to: excess, by: step) {
            guard try await read(timeout, { $0.canDropDeletions }) else { return }
            try await upkeep(freesBytes: step, timeout)
        }
    }

    /// `Upkeep` runs only on servers that host a kind or run jobs, and the cluster may have none.
    private func upkeep(freesBytes: Int = 0, _ timeout: Duration) async throws {
        let command = DurableCommand.upkeep(freesBytes: freesBytes, version: .automatic).encoded
        do { _ = try await cluster.client.submit(command, timeout: timeout) } catch {
            guard (error as? NotDone)?.reason == .unreadable else { throw cluster.callError(timedOut: true) }
            throw ClusterError(.incompatible, "repairs need all servers upgraded; \(error)")
        }
    }

    private static let unknown = ClusterError(
        .outcomeUnknown,
        "the change may or may not have been made. Repeat it with the same request id"
    )

    static func failure(ofAsk error: any Error) -> any Error {
        switch error {
        case AskError.mailboxFull: ClusterError(.limit, "too many messages of operators wait. Try again later")
        case AskError.noProcess, is SpawnError: ClusterError.stopped
        case is AskError: unknown
        default: error
        }
    }
}

extension [UInt8] {
    var revisionText: String { String(revision, radix: 16) }
}

extension DurableTable {
    fileprivate var isUpgraded: Bool { !map.version.needsUpgrade && oldJobShards.isEmpty }

    /// Names the cluster in an export: the microsecond at which its history began. A restore keeps it.
    /// Nil before table version 2, with which the history begins.
    var origin: String? { history.beganAt == 0 ? nil : String(history.beganAt.count, radix: 16) }

    /// The kind's states, by the index of their shard.
    func states(of kind: ClusterName) -> [[ClusterName: StoredState]] {
        (0..<ShardID.count).map { shards[ShardID(kind: kind, index: $0)]?.states ?? [:] }
    }
}

extension Repair.Request {
    /// - Parameter words: what the operator asks for.
    init(_ id: String, for words: [String]) throws(ClusterError) {
        guard id.utf8.count <= 200, let name = ClusterName(bytes: id.utf8) else {
            throw ClusterError(.invalid, "a repair's request id has 1 to 200 bytes of UTF-8, not \(id.utf8.count)")
        }
        // No UTF-8 has the byte FF.
        self.init(id: name, digest: words.flatMap { Array($0.utf8) + [0xFF] }.revision)
    }
}

extension RepairAnswer {
    static let idTaken = ClusterError(.requestIDReused, "another repair has used this request id. Choose a new one")
    static let lostImport = ClusterError(
        .conflict,
        "the cluster does not have the earlier lines. Begin the import again"
    )

    /// Throws unless the change is made.
    func receipt(for change: Repair.Change) throws(ClusterError) -> DurableRepairs.Receipt {
        let isKind = if case .removeKind = change { true } else { false }
        switch result {
        case .done: return DurableRepairs.Receipt(count: Int(number))
        case .repeated: return DurableRepairs.Receipt(wasRepeated: true)
        case .idTaken: throw Self.idTaken
        case .changed: throw DurableRepairs.changed
        case .absent: throw ClusterError(.notFound, isKind ? "the cluster has no such kind" : "the key is gone")
        case .inUse where isKind:
            throw ClusterError(.conflict, "a server still runs this kind. First deploy a build without it everywhere")
        case .inUse: throw ClusterError(.conflict, "the job runs or has finished. Try again after this attempt")
        case .hasJobs:
            throw ClusterError(.conflict, "the kind's actors have \(number) jobs. Wait for their end, or cancel them")
        case .lostImport: throw Self.lostImport
        case .duplicate: throw ClusterError(.invalid, "line \(number): line \(otherLine) has the same key")
        case .exists:
            throw ClusterError(.conflict, "line \(number): this key has a state, and the import may not replace any")
        case .tooLarge: throw ClusterError(.limit, "an import has at most a million keys and 1 GiB. Split the file")
        }
    }
}
