import ConclaveBytes

/// A change that an operator makes. Stored in the log: see "Repairs" in Internals/Formats.md.
@usableFromInline
package struct Repair: Equatable, Sendable {
    /// Makes a repetition harmless.
    package struct Request: Equatable, Sendable {
        package let id: ClusterName
        /// Tells a repetition from another request with the same id.
        package let digest: UInt64

        package init(id: ClusterName, digest: UInt64) {
            self.id = id
            self.digest = digest
        }
    }

    package enum Change: Equatable, Sendable {
        case replace(ActorKey, StoredState, revision: UInt64)
        /// If it is forced, another revision does not prevent it.
        case delete(ActorKey, revision: UInt64, isForced: Bool)
        case replaceJob(StoredJob, revision: UInt64)
        case removeKind(ClusterName)
        case importPart(ImportPart)
        /// Removes the oldest `RepairLimit.droppedMessages` of the sends up to this id, waiting or set aside. Only the
        /// command that leaves none is remembered.
        case dropMessages(ActorKey, through: UInt64)
    }

    /// Binds a change to its plan. It needs `StoredVersion.checksPlans`.
    package struct Guard: Equatable, Sendable {
        /// See `RepairBasis`. The table refuses the change if it finds another.
        let basis: UInt64
        /// For an import, a digest of all its lines. It tells another file from a repetition.
        var content: UInt64

        package init(basis: UInt64, content: UInt64 = 0) {
            self.basis = basis
            self.content = content
        }
    }

    package let request: Request
    package let change: Change
    /// Whether a cluster that is short of space refuses it.
    var mayGrow: Bool
    package var planned: Guard?

    package init(request: Request, change: Change, mayGrow: Bool = false, planned: Guard? = nil) {
        self.request = request
        self.change = change
        self.mayGrow = mayGrow
        self.planned = planned
    }

    /// What its command needs.
    var version: StoredVersion {
        if case .dropMessages = change { return .v6 }
        if case .importPart(let part) = change, !part.progress.isEmpty { return .v3 }
        return planned == nil ? .v2 : .v3
    }
}

/// Some lines of an import. The table collects them, and stores all states with the last part.
package struct ImportPart: Equatable, Sendable {
    package struct Entry: Equatable, Sendable {
        package let key: ClusterName
        package let line: UInt64
        package let state: StoredState

        package init(key: ClusterName, line: UInt64, state: StoredState) {
            self.key = key
            self.line = line
            self.state = state
        }
    }

    let kind: ClusterName
    /// A part that begins with line 1 discards the earlier parts of its request.
    package let lines: Range<UInt64>
    package var entries: [Entry]
    package var isLast: Bool
    /// Whether keys that have a state may get another.
    package var replaces: Bool
    /// An `ImportProgress`, which the table keeps until the next part. It needs `StoredVersion.checksPlans`.
    package var progress: [UInt8] = []

    package init(
        kind: ClusterName,
        lines: Range<UInt64>,
        entries: [Entry] = [],
        isLast: Bool = false,
        replaces: Bool = false
    ) {
        self.kind = kind
        self.lines = lines
        self.entries = entries
        self.isLast = isLast
        self.replaces = replaces
    }
}

/// What became of a repair. It travels as `ClusterAnswer.committed`.
package struct RepairAnswer: Equatable, Sendable {
    /// Only `done` has changed anything. The raw value is stored.
    package enum Result: UInt8, Sendable {
        case done, repeated, idTaken, changed, absent
        /// A server hosts the kind, or the job runs or has finished.
        case inUse
        /// The kind's actors have `number` jobs.
        case hasJobs
        /// The part does not follow an earlier one.
        case lostImport
        /// The line `number` has the key of `otherLine`.
        case duplicate
        /// The key of the line `number` has a state.
        case exists
        case tooLarge
    }

    package let result: Result
    /// For `done`, the number of keys, jobs or messages.
    package var number: UInt64
    package var otherLine: UInt64
    /// What a forced deletion has removed, if that had another revision.
    package var oldState: [UInt8]

    package init(result: Result, number: UInt64 = 0, otherLine: UInt64 = 0, oldState: [UInt8] = []) {
        self.result = result
        self.number = number
        self.otherLine = otherLine
        self.oldState = oldState
    }
}

/// The limits of repairs. They decide what a command does, so a change needs a new `machineVersion`.
package enum RepairLimit {
    /// How many of the latest repairs a repetition finds.
    static let requests = 1000
    /// The maximum number of unfinished imports. A further one discards the one that has been idle for longest.
    static let imports = 4
    /// One command drops at most this many messages, so that it does not hold up the log.
    package static let droppedMessages = 10_000
    package static let importKeys = 1_000_000
    /// The maximum size of the keys and the encoded states of one import.
    static let importBytes = 1 << 30
    /// The maximum size of `ImportPart.progress`. The limits of a plan keep it below 3 MiB.
    static let progressBytes = 4 << 20
    /// An unfinished import is discarded this long after its last part.
    static let importIdleTime: Microseconds = 600_000_000
}

extension [UInt8] {
    /// The digest of a stored state or job that a repair names, to prove that it has not changed.
    package var revision: UInt64 {
        var digest = FNV1a()
        withUnsafeBytes { digest.add($0) }
        return digest.value
    }
}

extension RepairAnswer {
    var encoded: [UInt8] {
        var writer = FieldWriter()
        writer.put(byte: result.rawValue)
        writer.put(short: number)
        writer.put(short: otherLine)
        writer.put(blob: oldState)
        return writer.bytes
    }

    package init(decoding bytes: [UInt8]) throws(UnreadableClusterData) {
        var from = FieldReader(bytes[...])
        guard let result = Result(rawValue: try from.byte()) else { throw UnreadableClusterData() }
        try self.init(result: result, number: from.short(), otherLine: from.short(), oldState: from.blob())
    }
}

extension FieldWriter {
    mutating func put(_ request: Repair.Request) {
        put(request.id)
        put(request.digest)
    }

    mutating func put(_ entry: ImportPart.Entry) {
        put(entry.key)
        put(short: entry.line)
        put(entry.state)
    }

    mutating func put(_ repair: Repair) {
        put(repair.request)
        if let planned = repair.planned {
            put(code: RepairCode.planned)
            put(planned.basis)
            put(planned.content)
        }
        switch repair.change {
        case .replace(let actor, let state, let revision):
            put(code: RepairCode.replace)
            put(actor)
            put(state)
            put(revision)
        case .delete(let actor, let revision, let isForced):
            put(code: RepairCode.delete)
            put(actor)
            put(revision)
            put(byte: isForced ? 1 : 0)
        case .replaceJob(let job, let revision):
            put(code: RepairCode.replaceJob)
            put(job)
            put(revision)
        case .removeKind(let kind):
            put(code: RepairCode.removeKind)
            put(kind)
        case .dropMessages(let actor, let last):
            put(code: RepairCode.dropMessages)
            put(actor)
            put(short: last)
        case .importPart(let part):
            put(code: part.progress.isEmpty ? RepairCode.importPart : .importPartWithProgress)
            if !part.progress.isEmpty { put(blob: part.progress) }
            put(part.kind)
            put(short: part.lines.lowerBound)
            put(count: part.lines.count)
            put(byte: part.isLast ? 1 : 0)
            put(byte: part.replaces ? 1 : 0)
            for entry in part.entries { put(entry) }
        }
    }
}

extension FieldReader {
    mutating func repairRequest() throws(UnreadableClusterData) -> Repair.Request {
        try Repair.Request(id: name(), digest: number())
    }

    mutating func importEntry() throws(UnreadableClusterData) -> ImportPart.Entry {
        try ImportPart.Entry(key: name(), line: short(), state: state())
    }

    mutating func importProgress() throws(UnreadableClusterData) -> [UInt8] {
        try blob(atMost: RepairLimit.progressBytes)
    }

    mutating func repair(mayGrow: Bool, _ version: StoredVersion) throws(UnreadableClusterData) -> Repair {
        let request = try repairRequest()
        var code = try self.code(RepairCode.self)
        var planned: Repair.Guard?
        if code == .planned, version.checksPlans {
            planned = try Repair.Guard(basis: number(), content: number())
            code = try self.code(RepairCode.self)
        }
        let change: Repair.Change =
            switch code {
            case .replace: try .replace(actor(), state(), revision: number())
            case .delete: try .delete(actor(), revision: number(), isForced: count(atMost: 1) == 1)
            case .replaceJob: try .replaceJob(job(), revision: number())
            case .removeKind: try .removeKind(name())
            case .importPart: try .importPart(importPart(progress: []))
            case .importPartWithProgress where version.checksPlans:
                try .importPart(importPart(progress: importProgress()))
            case .dropMessages where version.dropsMessages: try .dropMessages(actor(), through: short())
            case .planned, .importPartWithProgress, .dropMessages: throw UnreadableClusterData()
            }
        return Repair(request: request, change: change, mayGrow: mayGrow, planned: planned)
    }

    private mutating func importPart(progress: [UInt8]) throws(UnreadableClusterData) -> ImportPart {
        let kind = try name()
        let first = try short(atMost: DurableLimit.number / 2)
        var part = ImportPart(kind: kind, lines: first..<first + (try short(atMost: DurableLimit.number / 2)))
        part.isLast = try count(atMost: 1) == 1
        part.replaces = try count(atMost: 1) == 1
        part.progress = progress
        while !isAtEnd { part.entries.append(try importEntry()) }
        try require(!kind.isKindOfJob)
        return part
    }
}
