import ConclaveClusterState
import ConclaveRaft

/// Stands for the commits of turns that have changed nothing.
struct ReadCheck: Sendable {
    /// See `Gate.sendBeforeCalls`.
    typealias Entry = (slot: Gates.Slot, id: GateID, afterSends: UInt64?)

    let number: UInt64
    let gates: [Entry]

    /// What the table would say to each commit.
    func results(in table: DurableTable) -> [CommitResult] {
        gates.map { _, id, afterSends in
            guard table.map[id.actor.shard].epoch == id.epoch else { return .stale }
            guard let afterSends, table.overtakesSends(of: id.actor, after: afterSends) else { return .applied }
            return .overtakesSend
        }
    }
}

/// The owner's commits: batches for the log, and read-only checks. A pure value.
///
/// Each is repeated until it has a result.
struct PendingCommits {
    private struct Batch {
        var batch: CommitBatch
        /// The gate of each commit.
        let gates: [Gates.Slot]
        var isWaitingForRetry = false
        /// An attempt may have been applied.
        var isInDoubt = false
    }

    private let settings: OwnerSettings
    /// Gates that wait for a commit. Each is listed once, and keeps its slot because it holds turns.
    private var toCommit: ArraySlice<Gates.Slot> = []
    private var toCheck: [Gates.Slot] = []
    private var lanes = [Batch?](repeating: nil, count: DurableLimit.lanes)
    private(set) var checks: [(check: ReadCheck, askedAt: Nanoseconds)] = []
    private var lastNumber: UInt64 = 0

    init(_ settings: OwnerSettings) { self.settings = settings }

    var canStart: Bool { canStartCheck || !toCommit.isEmpty && freeLane != nil }

    /// The gates whose commits wait or are in flight.
    var slots: [Gates.Slot] {
        let writing = lanes.flatMap { $0?.gates ?? [] }
        let reading = checks.flatMap { $0.check.gates.map(\.slot) }
        return toCheck + toCommit + writing + reading
    }

    private var freeLane: Int? { lanes.firstIndex { $0 == nil } }
    private var canStartCheck: Bool { !toCheck.isEmpty && checks.count < DurableLimit.lanes }

    mutating func enqueue(_ slot: Gates.Slot, writes: Bool) {
        if writes { toCommit.append(slot) } else { toCheck.append(slot) }
    }

    mutating func startCheck(_ gates: inout Gates, at now: Nanoseconds, _ effects: inout [OwnerEffect]) {
        guard canStartCheck else { return }
        var ready: [ReadCheck.Entry] = []
        for slot in exchange(&toCheck, with: []) {
            // Later turns have changed something.
            guard !gates[slot].nextCommitWrites else {
                toCommit.append(slot)
                continue
            }
            _ = gates[slot].beginCommit()
            ready.append((slot, gates.id(of: slot), settings.isOnlyReplica ? nil : gates[slot].sendBeforeCalls))
        }
        guard !ready.isEmpty else { return }
        lastNumber += 1
        let check = ReadCheck(number: lastNumber, gates: ready)
        checks.append((check, now))
        effects.append(.check(check))
    }

    mutating func startBatches(
        _ gates: inout Gates,
        memberEpoch: UInt64,
        version: StoredVersion,
        _ effects: inout [OwnerEffect]
    ) {
        while !toCommit.isEmpty, let lane = freeLane {
            var commits = FieldWriter()
            var slots = [Gates.Slot]()
            commits.reserve(bytes: min(toCommit.count * FieldWriter.usualEntryBytes, Gate.commitBytes))
            slots.reserveCapacity(toCommit.count)
            while commits.bytes.count < Gate.commitBytes, let slot = toCommit.popFirst() {
                let id = gates.id(of: slot)
                let steps = gates[slot].beginCommit()
                let afterSends = settings.isOnlyReplica ? nil : gates[slot].sendBeforeCalls
                commits.put(Commit(actor: id.actor, epoch: id.epoch, steps: steps, afterSends: afterSends))
                slots.append(slot)
            }
            lastNumber += 1
            let bytes = commits.bytes[...]
            var batch = CommitBatch(memberEpoch: memberEpoch, lane: lane, sequence: lastNumber, commits: bytes)
            batch.version = version
            lanes[lane] = Batch(batch: batch, gates: slots)
            propose(lane, &effects)
        }
    }

    mutating func tick(at now: Nanoseconds, _ effects: inout [OwnerEffect]) {
        for lane in lanes.indices where lanes[lane]?.isWaitingForRetry == true { propose(lane, &effects) }
        // A query may hang on a failed leader.
        for index in checks.indices where now >= checks[index].askedAt + 2 * settings.times.tick {
            checks[index].askedAt = now
            effects.append(.check(checks[index].check))
        }
    }

    /// Returns the result for each gate of the lane, or nothing if the batch is repeated. Nil means that the shard has
    /// moved, and that the commit may have been applied before.
    mutating func proposed(_ lane: Int, _ result: Result<ClusterAnswer, RaftError>, _ effects: inout [OwnerEffect])
        -> [(Gates.Slot, CommitResult?)]
    {
        guard var pending = lanes[lane].take() else { preconditionFailure("lane \(lane) has no batch") }
        let gates = pending.gates
        switch result {
        case .success(.committed(let results)): return zip(gates, results).map { ($0, CommitResult(rawValue: $1)) }
        // A batch without a membership is never applied.
        case .success: return gates.map { ($0, pending.isInDoubt && pending.batch.memberEpoch > 0 ? nil : .stale) }
        case .failure(let error):
            let lacksSpace = (error == .outOfMemory || error == .diskFull) && !pending.batch.mustNotGrow
            if lacksSpace { pending.batch.mustNotGrow = true }
            if !error.isDefinitelyNotDone { pending.isInDoubt = true }
            pending.isWaitingForRetry = true
            lanes[lane] = pending
            if lacksSpace { propose(lane, &effects) }
            return []
        }
    }

    /// Returns the gates of the check, or none if a repetition has ended it before.
    mutating func endCheck(_ number: UInt64) -> [ReadCheck.Entry] {
        guard let index = checks.firstIndex(where: { $0.check.number == number }) else { return [] }
        return checks.remove(at: index).check.gates
    }

    private mutating func propose(_ lane: Int, _ effects: inout [OwnerEffect]) {
        guard let batch = lanes[lane]?.batch else { return }
        lanes[lane]?.isWaitingForRetry = false
        effects.append(.commit(batch))
    }
}
