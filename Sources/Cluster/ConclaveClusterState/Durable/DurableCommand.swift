/// An actor's encoded value, and the `DurableBehavior.version` of the build that wrote it.
@frozen
@usableFromInline
package struct StoredState: Equatable, Sendable {
    @usableFromInline package let version: UInt64
    @usableFromInline package let bytes: [UInt8]
    /// The log time of the actor's last turn, or 0: see `KeyHistory`. Only the table sets it.
    package var turnAt: Microseconds = 0

    @inlinable
    package init(version: UInt64, bytes: [UInt8]) {
        self.version = version
        self.bytes = bytes
    }

    /// Compares the values, and not their times.
    @inlinable package static func == (a: Self, b: Self) -> Bool { a.version == b.version && a.bytes == b.bytes }
}

/// The steps of one or more turns of one actor. All are applied, or none.
@frozen
@usableFromInline
package struct Commit: Equatable, Sendable {
    @usableFromInline let actor: ActorKey
    /// The shard's epoch when the turns ran.
    @usableFromInline let epoch: UInt64
    @usableFromInline let steps: [CommitStep]
    /// If set, the commit is refused while a caller must wait for a send with a higher id.
    @usableFromInline var afterSends: UInt64?

    @inlinable
    package init(actor: ActorKey, epoch: UInt64, steps: [CommitStep], afterSends: UInt64? = nil) {
        self.actor = actor
        self.epoch = epoch
        self.steps = steps
        self.afterSends = afterSends
    }
}

/// What became of a commit. The raw value is stored.
@usableFromInline
package enum CommitResult: UInt8, Sendable {
    case applied
    /// The shard has moved.
    case stale
    /// An inbox would exceed its limit, and waiting does not help.
    case inboxFull
    /// The cluster is short of memory or disk space, and the commit would add data.
    case noSpace

    // The following results occur only after the upgrade.

    /// A receiver's inbox is full. The turns can run again when it has capacity.
    case noCapacity
    /// A timer is not due by the leader's time, or a send must be delivered before it.
    case outOfOrder
    /// A call is so old that its request id may be forgotten.
    case tooLate
    /// Applied, although a receiver's inbox is full, because that receiver waits for the sender.
    case appliedInCycle
    /// Such a cycle has used up its extra capacity.
    case cycleFull
    /// A call has run before a send that is in the inbox. See `SendOrder`.
    case overtakesSend
}

/// The commits that one server proposes together.
///
/// A lane has one batch in flight. The table keeps the results of each lane's last batch, so the server can repeat a
/// batch until it knows the outcome, and the batch is applied once.
@usableFromInline
package struct CommitBatch: Equatable, Sendable {
    package let memberEpoch: UInt64
    package let lane: Int
    /// Higher than that of the lane's previous batch.
    package let sequence: UInt64
    /// Set after Raft has refused the batch for lack of space. Only commits that add no data are then applied.
    package var mustNotGrow = false
    /// The `machineVersion` that the batch needs.
    package var version = StoredVersion.v0
    /// Encoded, so that a replica needs no memory for them as a list.
    let commits: ArraySlice<UInt8>

    package init(memberEpoch: UInt64, lane: Int, sequence: UInt64, commits: ArraySlice<UInt8>) {
        self.memberEpoch = memberEpoch
        self.lane = lane
        self.sequence = sequence
        self.commits = commits
    }

    func forEachCommit(_ body: (Commit) -> Void) throws(UnreadableClusterData) {
        try read(onlyChecks: false, body)
    }

    /// Throws if `forEachCommit` would.
    func check() throws(UnreadableClusterData) { try read(onlyChecks: true) { _ in } }

    @inline(__always)
    private func read(onlyChecks: Bool, _ body: (Commit) -> Void) throws(UnreadableClusterData) {
        var from = FieldReader(commits)
        var steps = [CommitStep]()
        from.skipsBlobs = onlyChecks
        while !from.isAtEnd {
            let actor = try from.actor()
            let epoch = try from.short()
            var afterSends: UInt64?
            var remaining = try from.short()
            while remaining > 0 {
                remaining -= 1
                let code = try from.code(StepCode.self)
                if case .afterSends = code, version.ordersCallsAfterSends {
                    afterSends = try from.short()
                    continue
                }
                let step = try from.step(code)
                if !onlyChecks { steps.append(step) }
            }
            if onlyChecks { continue }
            body(Commit(actor: actor, epoch: epoch, steps: steps, afterSends: afterSends))
            steps.removeAll(keepingCapacity: true)
        }
    }
}

/// A change of `DurableTable`. Stored in the log: see "Durable actors" in Internals/Formats.md.
@usableFromInline
package enum DurableCommand: Equatable, Sendable {
    /// The server can run this kind. With fields, the command needs `machineVersion` 1 and upgrades the table.
    case host(ClusterName, memberEpoch: UInt64, KindFields?)
    case commit(CommitBatch)
    /// Puts a message that was set aside back into the inbox, or makes one that is flagged due.
    case retry(ActorKey, item: UInt64)
    /// Removes a message that was set aside or is flagged.
    case discard(ActorKey, item: UInt64)

    // The following commands need `machineVersion` 2.

    /// Does what needs no turn: removes what has expired, follows a step of the time of day, and reviews the jobs.
    ///
    /// A server that is short of memory sets `freesBytes` for `removeOldestRequests`, and `answerBytes` for
    /// `removeOldestAnswers`. The leader sets `timeOfDay`. The command needs `version`, and raises the table to it.
    case upkeep(freesBytes: Int = 0, answerBytes: Int = 0, timeOfDay: Microseconds = 0, version: StoredVersion = .v2)
    case jobs(JobBatch)
    case intervene(JobIntervention, inJob: ActorKey)
    case repair(Repair)

    /// Begins the feed of a kind, unless it has one. It needs `machineVersion` 4, and raises the table to it.
    case follow(ClusterName, id: UInt64)
}

extension DurableCommand {
    package static let freesLimitBytes = 512 << 10
    private static let stampRange = 2..<10
    private static let timeOfDayRange = 10..<18

    /// Whether the first such command raises the table to `machineVersion` 2.
    var upgradesTable: Bool {
        switch self {
        case .upkeep, .intervene, .repair, .follow: true
        case .host, .commit, .retry, .discard, .jobs: false
        }
    }

    private static func code(of bytes: some Collection<UInt8>) -> DurableCommandCode? {
        guard let version = bytes.first, let code = bytes.dropFirst().first.flatMap(DurableCommandCode.init) else {
            return nil
        }
        return (code.lowestVersion.rawValue...StoredVersion.latest.rawValue).contains(version) ? code : nil
    }

    // Not generic, because another module could not specialise it.
    package static func isOne(_ bytes: ArraySlice<UInt8>) -> Bool { code(of: bytes) != nil }
    package static func isOne(_ bytes: [UInt8]) -> Bool { code(of: bytes) != nil }
    package static func isOne(_ bytes: UnsafeMutableRawBufferPointer) -> Bool { code(of: bytes) != nil }

    package static func mayGrow(_ bytes: [UInt8]) -> Bool {
        [.commit, .jobsWithGrowth, .repairWithGrowth].contains(code(of: bytes))
    }

    /// Writes the leader's time into a durable command. Leaves other commands as they are.
    ///
    /// - Parameters:
    ///   - timeOfDay: nil if the stamp is the time of day.
    ///   - now: returns the stamp. See `LogTime.steadyFlag`.
    package static func stamp(
        _ bytes: UnsafeMutableRawBufferPointer,
        timeOfDay: Microseconds? = nil,
        _ now: () -> UInt64
    ) {
        guard bytes.count >= stampRange.upperBound, let code = code(of: bytes) else { return }
        let stamp = now()
        bytes.storeBytes(of: stamp.littleEndian, toByteOffset: stampRange.lowerBound, as: UInt64.self)
        guard code == .upkeep, bytes.count >= timeOfDayRange.upperBound else { return }
        bytes.storeBytes(
            of: (timeOfDay?.count ?? stamp).littleEndian,
            toByteOffset: timeOfDayRange.lowerBound,
            as: UInt64.self
        )
    }

    package var encoded: [UInt8] {
        var writer = FieldWriter()
        func begin(_ code: DurableCommandCode, version: StoredVersion = .v0) {
            writer.put(byte: max(version.rawValue, code.lowestVersion.rawValue))
            writer.put(code: code)
            writer.put(0)
        }
        switch self {
        case .host(let kind, let memberEpoch, let fields):
            begin(.host, version: fields == nil ? .v0 : .v1)
            writer.put(kind)
            writer.put(short: memberEpoch)
            if let fields { writer.put(fields) }
        case .commit(let batch):
            writer.reserve(bytes: 48 + batch.commits.count)
            begin(batch.mustNotGrow ? .commitWithoutGrowth : .commit, version: batch.version)
            writer.put(batch)
        case .retry(let actor, let item), .discard(let actor, let item):
            if case .retry = self { begin(.retry) } else { begin(.discard) }
            writer.put(actor)
            writer.put(short: item)
        case .upkeep(let freesBytes, let answerBytes, let timeOfDay, let version):
            begin(.upkeep, version: version)
            writer.put(timeOfDay.count)
            writer.put(count: freesBytes)
            if version.keepsAllAnswers { writer.put(count: answerBytes) }
        case .jobs(let batch):
            begin(batch.mayGrow ? .jobsWithGrowth : .jobs, version: batch.version)
            writer.put(batch)
        case .intervene(let intervention, let job):
            begin(intervention == .retry ? .retryJob : .cancelJob)
            writer.put(job)
        case .repair(let repair):
            begin(repair.mayGrow ? .repairWithGrowth : .repair, version: repair.version)
            writer.put(repair)
        case .follow(let kind, let id):
            begin(.follow)
            writer.put(kind)
            writer.put(id)
        }
        return writer.bytes
    }

    package static func isReadable(_ bytes: ArraySlice<UInt8>) -> Bool {
        guard let (command, _) = try? decode(bytes) else { return false }
        return if case .commit(let batch) = command { (try? batch.check()) != nil } else { true }
    }

    /// Leaves the commits of a batch unread.
    package static func decode(_ bytes: ArraySlice<UInt8>) throws(UnreadableClusterData) -> (Self, stamp: UInt64) {
        guard let code = code(of: bytes) else { throw UnreadableClusterData() }
        var from = FieldReader(bytes.dropFirst(2))
        let time = try from.number()
        guard let version = StoredVersion(rawValue: bytes[bytes.startIndex]) else { throw UnreadableClusterData() }
        let command: Self =
            switch code {
            case .host: try .host(from.name(), memberEpoch: from.short(), version.recordsFields ? from.fields() : nil)
            case .commit, .commitWithoutGrowth: try .commit(from.batch(mustNotGrow: code != .commit, version))
            case .retry: try .retry(from.actor(), item: from.short())
            case .discard: try .discard(from.actor(), item: from.short())
            case .upkeep: try from.upkeep(version)
            case .jobs, .jobsWithGrowth: try .jobs(from.jobBatch(version))
            case .retryJob, .cancelJob: try .intervene(code == .retryJob ? .retry : .cancel, inJob: from.jobID())
            case .repair, .repairWithGrowth: try .repair(from.repair(mayGrow: code == .repairWithGrowth, version))
            case .follow: try .follow(from.name(), id: from.number())
            }
        try from.require(from.isAtEnd && time & ~LogTime.steadyFlag <= DurableLimit.number)
        return (command, time)
    }
}

extension FieldWriter {
    /// A guess at the size of a call or a commit, to reserve memory.
    package static let usualEntryBytes = 400

    @inlinable package mutating func put(count: Int) { put(short: UInt64(count)) }

    package mutating func put(blob: [UInt8]) {
        put(count: blob.count)
        put(raw: blob)
    }

    package mutating func put(optional name: ClusterName?) { if let name { put(name) } else { put(byte: 0) } }

    package mutating func put(_ actor: ActorKey) {
        put(actor.kind)
        put(actor.key)
    }

    mutating func put(_ state: StoredState) {
        put(short: state.version)
        put(blob: state.bytes)
    }

    package mutating func put(_ digest: MessageDigest) {
        put(short: UInt64(digest.caseName))
        put(short: UInt64(digest.arguments))
    }

    mutating func put(_ fields: KindFields) {
        put(short: fields.version)
        put(count: fields.digests.count)
        for digest in fields.digests.sorted() { put(digest) }
    }

    fileprivate mutating func put(_ batch: CommitBatch) {
        put(short: batch.memberEpoch)
        put(count: batch.lane)
        put(short: batch.sequence)
        put(raw: batch.commits)
    }

    package mutating func put(_ commit: Commit) {
        put(commit.actor)
        put(short: commit.epoch)
        put(count: commit.steps.count + (commit.afterSends == nil ? 0 : 1))
        if let send = commit.afterSends {
            put(code: StepCode.afterSends)
            put(short: send)
        }
        for step in commit.steps { put(step) }
    }

    private mutating func put(_ step: CommitStep) {
        switch step {
        case .save(let state):
            put(code: StepCode.save)
            put(state)
        case .delete: put(code: StepCode.delete)
        case .consume(let item):
            put(code: StepCode.consume)
            put(short: item)
        case .send(let receiver, let message):
            put(code: StepCode.send)
            put(receiver)
            put(blob: message)
        case .startTimer(let name, let delay, let interval, let message):
            put(code: StepCode.startTimer)
            put(name)
            put(short: delay)
            put(short: interval)
            put(blob: message)
        case .cancelTimer(let name):
            put(code: StepCode.cancelTimer)
            put(name)
        case .remember(let id, let answer, let digest, let deadline):
            let isPlain = digest == MessageDigest() && deadline == 0
            put(code: isPlain ? StepCode.remember : .rememberWithDigest)
            put(id)
            put(blob: answer)
            guard !isPlain else { return }
            put(digest)
            put(short: deadline)
        case .postpone(let item, let failures, let pause):
            put(code: StepCode.postpone)
            for number in [item, failures, pause.count] { put(short: number) }
        case .setAside(let item, let reason), .flag(let item, let reason):
            if case .flag = step { put(code: StepCode.flag) } else { put(code: StepCode.setAside) }
            put(short: item)
            put(blob: reason)
        case .attempt(let item):
            put(code: StepCode.attempt)
            put(short: item)
        case .mayWait: put(code: StepCode.mayWait)
        case .moveTimer(let name, let due):
            put(code: StepCode.moveTimer)
            put(name)
            put(short: due)
        case .startJob(let job):
            put(code: StepCode.startJob)
            put(job)
        case .cancelJob(let id):
            put(code: StepCode.cancelJob)
            put(id)
        case .cancelOwnJobs: put(code: StepCode.cancelOwnJobs)
        case .trace(let trace):
            put(code: StepCode.trace)
            put(blob: trace)
        case .recordError(let reason):
            put(code: StepCode.recordError)
            put(blob: reason)
        }
    }
}

extension FieldReader {
    package mutating func count(atMost limit: Int) throws(UnreadableClusterData) -> Int {
        Int(try short(atMost: UInt64(limit)))
    }

    package mutating func blob(atMost limit: Int = DurableLimit.messageBytes) throws(UnreadableClusterData) -> [UInt8] {
        try take(count(atMost: limit)) { [skipsBlobs] in skipsBlobs ? [] : Array($0) }
    }

    package mutating func actor() throws(UnreadableClusterData) -> ActorKey { try ActorKey(kind: name(), key: name()) }

    mutating func state() throws(UnreadableClusterData) -> StoredState {
        try StoredState(version: short(), bytes: blob(atMost: DurableLimit.stateBytes))
    }

    package mutating func digest() throws(UnreadableClusterData) -> MessageDigest {
        let limit = UInt64(UInt32.max)
        return try MessageDigest(caseName: UInt32(short(atMost: limit)), arguments: UInt32(short(atMost: limit)))
    }

    mutating func fields() throws(UnreadableClusterData) -> KindFields {
        var fields = KindFields(version: try short(), digests: [])
        for _ in 0..<(try count(atMost: DurableLimit.fields)) { fields.digests.insert(try number()) }
        return fields
    }

    fileprivate mutating func upkeep(_ version: StoredVersion) throws(UnreadableClusterData) -> DurableCommand {
        let timeOfDay = try number()
        try require(timeOfDay <= DurableLimit.number)
        return try .upkeep(
            freesBytes: count(atMost: DurableCommand.freesLimitBytes),
            answerBytes: version.keepsAllAnswers ? count(atMost: .max) : 0,
            timeOfDay: Microseconds(count: timeOfDay),
            version: version
        )
    }

    fileprivate mutating func batch(mustNotGrow: Bool, _ version: StoredVersion) throws(UnreadableClusterData)
        -> CommitBatch
    {
        let memberEpoch = try short()
        let lane = try count(atMost: DurableLimit.lanes - 1)
        let sequence = try short()
        var batch = CommitBatch(memberEpoch: memberEpoch, lane: lane, sequence: sequence, commits: rest())
        batch.mustNotGrow = mustNotGrow
        batch.version = version
        return batch
    }

    fileprivate mutating func step(_ code: StepCode) throws(UnreadableClusterData) -> CommitStep {
        switch code {
        case .save: try .save(state())
        case .delete: .delete
        case .consume: try .consume(short())
        case .send: try .send(actor(), blob())
        case .startTimer: try .startTimer(name(), delay: short(), interval: short(), blob())
        case .cancelTimer: try .cancelTimer(name())
        case .remember: try .remember(name(), answer: storedOutcome())
        case .postpone: try .postpone(short(), failures: short(atMost: 1), pause: short())
        case .setAside: try .setAside(short(), reason: blob(atMost: DurableLimit.reasonBytes))
        case .flag: try .flag(short(), reason: blob(atMost: DurableLimit.reasonBytes))
        case .attempt: try .attempt(short())
        case .rememberWithDigest: try .remember(name(), answer: storedOutcome(), digest: digest(), deadline: short())
        case .mayWait: .mayWait
        case .moveTimer: try .moveTimer(name(), due: short())
        case .startJob: try .startJob(job())
        case .cancelJob: try .cancelJob(jobID())
        case .cancelOwnJobs: .cancelOwnJobs
        case .trace: try .trace(blob(atMost: DurableLimit.traceBytes))
        case .recordError: try .recordError(blob(atMost: DurableLimit.reasonBytes))
        case .afterSends: throw UnreadableClusterData()
        }
    }
}
