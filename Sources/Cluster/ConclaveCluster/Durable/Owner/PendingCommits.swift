import Conclave
import ConclaveFaultSites
import ConclaveRaft

/// The owner's commits in flight: batches for the log, and read-only checks. Each is repeated until it has a result.
struct PendingCommits {
    typealias Owner = ActorRef<DurableOwner.Message>

    private struct Batch {
        var batch: CommitBatch
        /// For each commit.
        let gates: [Gates.Slot]
        var isWaitingForRetry = false
        /// An attempt may have been applied.
        var isInDoubt = false
    }

    private struct Check {
        let number: UInt64
        let gates: [(slot: Gates.Slot, id: GateID)]
        var repeatsAt: Nanoseconds
    }

    private let parts: ClusterParts
    private var lanes = [Batch?](repeating: nil, count: DurableLimit.lanes)
    private var checks: [Check] = []
    private var lastNumber: UInt64 = 0

    init(_ parts: ClusterParts) { self.parts = parts }

    var canCommit: Bool { lanes.contains { $0 == nil } }
    var canCheck: Bool { checks.count < DurableLimit.lanes }

    mutating func commit(
        _ commits: [UInt8],
        of gates: [Gates.Slot],
        memberEpoch: UInt64,
        version: StoredVersion,
        _ owner: Owner
    ) {
        guard let lane = lanes.firstIndex(where: { $0 == nil }) else { preconditionFailure("no lane is free") }
        lastNumber += 1
        var batch = CommitBatch(memberEpoch: memberEpoch, lane: lane, sequence: lastNumber, commits: commits[...])
        batch.version = version
        lanes[lane] = Batch(batch: batch, gates: gates)
        propose(lane, owner)
    }

    mutating func check(_ gates: [(slot: Gates.Slot, id: GateID)], _ owner: Owner) {
        lastNumber += 1
        checks.append(Check(number: lastNumber, gates: gates, repeatsAt: 0))
        ask(checks.count - 1, owner)
    }

    mutating func tick(_ owner: Owner) {
        for lane in lanes.indices where lanes[lane]?.isWaitingForRetry == true { propose(lane, owner) }
        // A query may hang on a failed leader.
        for index in checks.indices where parts.now >= checks[index].repeatsAt { ask(index, owner) }
    }

    /// Returns the result for each gate of the lane, or nothing if the batch is repeated. Nil means that the shard has
    /// moved, and that the commit may have been applied before.
    mutating func proposed(_ lane: Int, _ result: Result<ClusterAnswer, RaftError>, _ owner: Owner)
        -> [(Gates.Slot, CommitResult?)]
    {
        guard var pending = lanes[lane].take() else { return [] }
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
            if lacksSpace { propose(lane, owner) }
            return []
        }
    }

    mutating func checked(_ number: UInt64, _ map: ShardMap) -> [(Gates.Slot, CommitResult?)] {
        guard let index = checks.firstIndex(where: { $0.number == number }) else { return [] }
        return checks.remove(at: index).gates.map { ($0, map[$1.actor.shard].epoch == $1.epoch ? .applied : .stale) }
    }

    private mutating func propose(_ lane: Int, _ owner: Owner) {
        guard let batch = lanes[lane]?.batch else { return }
        lanes[lane]?.isWaitingForRetry = false
        let memberEpoch = batch.memberEpoch
        let sequence = batch.sequence
        let completion = CommandCompletion<ClusterMachine> { [parts] result in
            guard case .success(.committed) = result else { return owner.send(.proposed(lane, result)) }
            // With a full disk, the leader answers before this replica has the batch. The next turns load from here.
            parts.readReplica(
                DurableQuery { table in
                    let isHere = table.lanes[memberEpoch].map { $0[lane].sequence >= sequence } ?? true
                    owner.send(.proposed(lane, isHere ? result : .failure(.timeout)))
                }
            )
        }
        parts.server.propose(DurableCommand.commit(batch).encoded, completion)
    }

    private mutating func ask(_ index: Int, _ owner: Owner) {
        let number = checks[index].number
        checks[index].repeatsAt = parts.now + 2 * parts.times.tick
        let query = DurableQuery { owner.send(.checked(number, $0.map)) }
        if PlantedBug.uncheckedRead.fires { return parts.readReplica(query) }
        parts.server.read(QueryCompletion<ClusterMachine>(.durable(query)) { _ in })
    }
}

extension ClusterParts {
    /// Reads this server's replica as it is. What `query` sends is in order with the results of the commits.
    func readReplica(_ query: DurableQuery) { server.readLocally(QueryCompletion(.durable(query)) { _ in }) }
}
