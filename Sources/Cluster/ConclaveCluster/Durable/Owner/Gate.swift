import Conclave
import ConclaveClusterState

/// The output gate of one actor in one epoch: it holds the output of turns until their commit. A pure value.
///
///     waiting → (load if necessary, run) → held → in flight → released
///        ↑                                          │ refused
///        └──────────────────────────────────────────┘
///
/// The actor continues while one commit is in flight, and the later turns share the next. If its turns change nothing,
/// a commit is read-only: it checks the epoch with a linearizable query. `GateState` has the transitions.
struct Gate: Sendable {
    static let heldLimit = 256
    /// No further turns run while the held ones take this much memory, or while those of one batch do.
    static let heldLimitBytes = 4 << 20
    /// A commit ends with the turn that reaches this size.
    static let commitBytes = 1 << 20

    /// A call stays here until its turn is held.
    private(set) var waiting: [Call] = []
    private(set) var held: [HeldTurn] = []
    /// Invariant: the sum of the `memoryBytes` of `held`.
    private var heldBytes = 0
    private var state = GateState()
    private var rule = StartRule()
    var order = SendOrder()
    /// Whether the inbox may have an item that is due.
    var hasMail = false
    /// Whether the turn of the first call waits for capacity in a receiver's inbox.
    var waitsForCapacity = false
    /// How many of the next turns are committed one at a time, to find the one that the log refuses.
    var turnsToCommitAlone = 0

    var isIdle: Bool { if case .idle = state.work { waiting.isEmpty && held.isEmpty && !hasMail } else { false } }

    var callCount: Int { heldCallCount + waiting.count }

    private var heldCallCount: Int { held.count { $0.call != nil } }
    private var startedCount: Int { state.startedCount }
    private var inFlightCount: Int { state.inFlightCount }

    var brokenInvariant: String? {
        if heldBytes != held.reduce(0, { $0 + $1.memoryBytes }) { return "the bytes of the held turns are wrong" }
        if case .idle = state.commit, !held.isEmpty { return "a held turn has no commit" }
        if inFlightCount > held.count { return "a turn is in flight, and is not held" }
        if startedCount > waiting.count { return "a running call has left its gate" }
        if order.groupCount > 0, !(heldCallCount + startedCount...callCount).contains(order.groupCount) {
            return "a call has run beside a group, or the group has lost a call"
        }
        if waitsForCapacity, waiting.isEmpty { return "a gate waits for capacity without a call" }
        return nil
    }

    mutating func add(_ call: Call) {
        waiting.append(call)
        order.callArrived()
        if call.dueAt != .max { rule.recordArrival(due: call.dueAt.count) }
    }

    // MARK: Overload

    /// Removes and returns the calls that the `StartRule` refuses before the next batch.
    mutating func removeLateCalls(at now: Nanoseconds) -> [Call] {
        guard case .idle = state.work else { return [] }
        guard !waiting.isEmpty else {
            rule.recordEmpty()
            return []
        }
        guard rule.isBehind || waiting[0].dueAt <= now else { return [] }
        return removeUnstartedCalls { [rule] in !rule.allows(due: $0.dueAt.count, at: now.count) }
    }

    /// - Parameter turn: the first call's turn in a commit that has just ended.
    mutating func recordEnd(of turn: borrowing HeldTurn, at now: Nanoseconds) {
        guard let due = turn.call?.dueAt, let beganAt = turn.beganAt else { return }
        rule.recordEnd(due: due.count, from: beganAt.count, to: now.count)
    }

    /// The running batch will start no further call, so the others can be refused.
    mutating func limitBatch(toCalls count: Int) {
        if count < startedCount { state.handle(.callsWithdrawn(keptCount: count)) }
    }

    // MARK: Running

    /// The first waiting calls, which run next.
    struct NextCalls {
        let count: Int
        let requests: [Call.Request]
        /// Whether inbox items may come before them.
        let mayFollowMail: Bool
    }

    /// Returns nil unless the actor has work and free capacity.
    mutating func beginBatch() -> NextCalls? {
        guard case .idle = state.work, hasCapacityForTurns else { return nil }
        let ready =
            waitsForCapacity ? 0 : order.runnableCount(waiting: waiting.count, held: heldCallCount, hasMail: hasMail)
        guard hasMail || ready > 0 else { return nil }
        let count = min(ready, turnsToCommitAlone > 0 ? 1 : Self.heldLimit - held.count)
        state.handle(.batchBegan(callCount: count))
        let requests = (0..<count).compactMap { waiting[$0].request }
        let mayFollowMail = exchange(&hasMail, with: false) || order.needsLoad
        return NextCalls(count: count, requests: requests, mayFollowMail: mayFollowMail)
    }

    private var hasCapacityForTurns: Bool {
        turnsToCommitAlone > 0 ? held.isEmpty : held.count < Self.heldLimit && heldBytes < Self.heldLimitBytes
    }

    /// Removes and returns waiting calls, except those that the running work uses.
    mutating func removeUnstartedCalls(where isRemoved: (Call) -> Bool) -> [Call] {
        let kept = startedCount
        let removed = waiting[kept...].filter(isRemoved)
        guard !removed.isEmpty else { return [] }
        if removed[0] === waiting[0] { waitsForCapacity = false }
        if order.groupCount > 0 {
            order.leaveGroup(count: waiting[kept..<order.groupCount - heldCallCount].count(where: isRemoved))
        }
        waiting.replaceSubrange(kept..., with: waiting[kept...].filter { !isRemoved($0) })
        return removed
    }

    /// Returns false if the loaded data cannot be used.
    mutating func endLoad() -> Bool {
        guard case .outdated = state.work else { return true }
        state.handle(.batchEnded)
        return false
    }

    /// The batch runs without its calls.
    mutating func holdCallsForSends() {
        state.handle(.callsWithdrawn(keptCount: 0))
        order.fallBehind()
    }

    /// Ends the work that `beginBatch` began. Returns false if the turns are discarded.
    mutating func hold(_ turns: [HeldTurn]) -> Bool {
        let work = state.work
        state.handle(.batchEnded)
        if case .outdated = work { return false }
        waiting.removeFirst(turns.indices.count { turns[$0].call != nil })
        append(turns)
        return true
    }

    private mutating func append(_ turns: [HeldTurn]) {
        if held.isEmpty { held = turns } else { held += turns }
        for index in turns.indices { heldBytes += turns[index].memoryBytes }
    }

    /// The actor's state after the held turns, which `stored` may or may not include.
    func latestState(over stored: StoredState?) -> StoredState? {
        for index in held.indices.reversed() {
            guard let step = held[index].steps.last(where: \.changesState) else { continue }
            return if case .save(let state) = step { state } else { nil }
        }
        return stored
    }

    // MARK: Commits

    /// If the gate now begins to wait for a commit, returns whether that commit writes.
    mutating func enqueue() -> Bool? {
        guard case .idle = state.commit, !held.isEmpty else { return nil }
        state.handle(.commitQueued)
        return nextCommitWrites
    }

    /// Once it is true, later turns do not change it.
    var nextCommitWrites: Bool {
        !held[0].steps.isEmpty || (1..<nextCommitTurnCount).contains { !held[$0].steps.isEmpty }
    }

    private var nextCommitTurnCount: Int {
        guard turnsToCommitAlone == 0, held.count > 1 else { return 1 }
        var bytes = 0
        return held.prefix { turn in
            defer { bytes += turn.sizeBytes }
            return bytes < Self.commitBytes
        }.count
    }

    /// Returns the steps to commit, with only the last state.
    mutating func beginCommit() -> [CommitStep] {
        state.handle(.commitBegan(turnCount: nextCommitTurnCount))
        order.commitBegan()
        // A turn saves at most once.
        guard inFlightCount > 1 else {
            let mayWait = held[0].item != nil && held[0].steps.contains { $0.receiver != nil }
            return mayWait ? held[0].steps + [.mayWait] : held[0].steps
        }
        let steps = held.prefix(inFlightCount).flatMap(\.steps)
        let last = steps.lastIndex(where: \.changesState)
        return steps.indices.compactMap { if case .save = steps[$0], $0 != last { nil } else { steps[$0] } }
    }

    /// Nil unless the log must check that the calls in flight overtake no send. Otherwise the last send that the commit
    /// handles before them, or 0.
    var sendBeforeCalls: UInt64? {
        guard order.groupCount == 0 else { return nil }
        if held[0].call != nil { return 0 }
        guard inFlightCount > 1, let firstCall = held.prefix(inFlightCount).firstIndex(where: { $0.call != nil }) else {
            return nil
        }
        return held.prefix(firstCall).last { $0.handledSend != nil }?.handledSend ?? 0
    }

    var commitsOneSend: Bool { inFlightCount == 1 && held[0].handledSend != nil }

    /// A call in flight has overtaken a send. All held turns run again.
    mutating func yieldToSends() {
        rollBack()
        order.fallBehind()
        formGroup()
    }

    private mutating func formGroup() {
        if order.isBehind, startedCount == 0, heldCallCount == 0 { order.formGroup(waiting: waiting.count) }
    }

    /// The commit was accepted. Returns its turns.
    mutating func release() -> [HeldTurn] {
        let count = inFlightCount
        state.handle(.commitApplied)
        turnsToCommitAlone = max(0, turnsToCommitAlone - count)
        if order.groupCount > 0 { order.leaveGroup(count: held.prefix(count).count { $0.call != nil }) }
        defer { formGroup() }
        guard count < held.count else {
            heldBytes = 0
            return exchange(&held, with: [])
        }
        let turns = Array(held.prefix(count))
        held.removeFirst(count)
        for turn in turns { heldBytes -= turn.memoryBytes }
        return turns
    }

    /// The commit exceeded a limit. Its turns and all later ones run again, unless it had only one: `failing` then
    /// makes the turn that replaces it.
    mutating func refuse(failing: (HeldTurn) -> HeldTurn) {
        let count = inFlightCount
        let failed = inFlightCount == 1 ? held.removeFirst() : nil
        rollBack()
        if let failed { append([failing(failed)]) } else { turnsToCommitAlone = count }
    }

    /// The commit must wait. Its turns and all later ones run again. Returns its turn if it had only one. Otherwise
    /// they are committed alone, to find the one that must wait.
    mutating func postpone() -> HeldTurn? {
        let only = inFlightCount == 1 ? held[0] : nil
        if only == nil { turnsToCommitAlone = inFlightCount }
        rollBack()
        return only
    }

    /// The shard has moved. Returns all calls; the first `inFlight` were being committed.
    mutating func close() -> (calls: [Call], inFlight: Int) {
        let inFlight = held.prefix(inFlightCount).count { $0.call != nil }
        rollBack()
        order = SendOrder()
        hasMail = false
        waitsForCapacity = false
        return (exchange(&waiting, with: []), inFlight)
    }

    private mutating func rollBack() {
        waiting.insert(contentsOf: exchange(&held, with: []).compactMap(\.call), at: 0)
        heldBytes = 0
        state.handle(.rolledBack)
        hasMail = true
    }
}
