import Conclave
import ConclaveClusterState
import ConclaveRemote
import Synchronization

/// Some turns of one actor.
struct TurnBatch: Sendable {
    typealias Result = (gate: Gates.Slot, turns: [HeldTurn], activation: Activation?)

    /// A batch starts no further call this long after its first.
    static let callTime: Nanoseconds = 10_000_000

    let gate: Gates.Slot
    let actor: ActorKey
    let activation: Activation
    let inputs: [TurnInput]
    /// The calls run only if this many of the first inputs have run without a failure.
    var awaitedCount = 0

    var hasTimer: Bool { inputs.contains { if case .item(let item) = $0 { item.timer != nil } else { false } } }
}

/// The batch of one runner, and its results. They are readable even if the handler traps.
final class RunnerState: @unchecked Sendable {
    // SAFETY: only the runner uses `replies`.
    fileprivate struct Work {
        var batch: TurnBatch?
        var turns: [HeldTurn] = []
        /// The input whose turn has begun and not ended.
        var running: Int?
        /// When that turn began.
        var beganAt: Nanoseconds?
        /// The `beganAt` of the turn that the log has reported.
        var logged: Nanoseconds?
    }

    let replies: TurnReplies
    fileprivate let work = Guarded(Work())
    /// Whether the owner has stopped the runner. Relaxed: only the owner uses it.
    fileprivate let isRetired = Atomic(false)

    /// Whether the runner is in the second system.
    let isGuarded: Bool

    fileprivate init(isGuarded: Bool, in root: ActorHandle) {
        self.isGuarded = isGuarded
        replies = TurnReplies(in: root)
    }

    func begin(_ input: Int, at now: Nanoseconds) {
        work.withLock {
            $0.running = input
            $0.beganAt = now
        }
    }

    func end(_ turn: consuming HeldTurn) {
        // The closure moves the turn out of this variable. A copy would retain each field.
        var turn: HeldTurn? = consume turn
        work.withLock {
            turn?.beganAt = $0.beganAt.take()
            if let turn = turn.take() { $0.turns.append(turn) }
            $0.running = nil
        }
    }

    fileprivate struct RunningTurn {
        let runnerState: RunnerState
        let gate: Gates.Slot
        let actor: ActorKey
        let beganAt: Nanoseconds
    }

    /// Nil between two turns, and once the log has reported the turn.
    fileprivate var unreportedTurn: RunningTurn? {
        work.withLock {
            guard let batch = $0.batch, let beganAt = $0.beganAt, beganAt != $0.logged else { return nil }
            return RunningTurn(runnerState: self, gate: batch.gate, actor: batch.actor, beganAt: beganAt)
        }
    }

    /// Nil unless the turn of a call has run for so long that the batch will start no other.
    fileprivate func finalCallCount(at now: Nanoseconds) -> (gate: Gates.Slot, count: Int)? {
        work.withLock {
            guard let batch = $0.batch, let running = $0.running, batch.inputs[running].call != nil,
                now.since($0.beganAt ?? now) >= TurnBatch.callTime
            else { return nil }
            return (batch.gate, batch.inputs[...running].count { $0.call != nil })
        }
    }

    /// The turns that have run. If one has not returned, it fails with `reason`. Nil without a batch.
    fileprivate func clear(after reason: ExitReason?) -> TurnBatch.Result? {
        let work = work.withLock { exchange(&$0, with: Work()) }
        guard let batch = work.batch else { return nil }
        let turns = work.turns
        let running = work.running
        guard let reason else { return (batch.gate, turns, batch.activation) }
        // The handler of a runner that has ended may still be using the activation.
        guard let running else { return (batch.gate, turns, nil) }
        let error = RemoteError(typeName: "ActorTrap", text: "\(InboxItem.trapText): \(reason)")
        return (batch.gate, turns + [HeldTurn(batch.inputs[running], failed: .thrown(error), .fatal)], nil)
    }
}

/// The actors that call the handlers. Each batch has its own, so keys run in parallel and a trap ends only one batch.
///
/// A batch that may have ended another process runs with trap isolation, in a second system if this one has none.
struct TurnRunners {
    private typealias Runner = (actor: ActorRef<Begin>, runnerState: RunnerState)

    private struct Pool {
        var idle: [Runner] = []
        /// The first `unusedCount` of `idle` have had no batch since the last tick.
        var unusedCount = 0

        mutating func take() -> Runner? {
            unusedCount = min(unusedCount, max(0, idle.count - 1))
            return idle.popLast()
        }

        mutating func retireUnused() {
            for unused in idle.prefix(unusedCount) {
                unused.runnerState.isRetired.store(true, ordering: .relaxed)
                unused.actor.stop()
            }
            idle.removeFirst(min(unusedCount, idle.count))
            unusedCount = idle.count
        }
    }

    private let local: LocalServer
    private let durable: DurableOptions
    private var own = Pool()
    private var guarded = Pool()
    private var runnerStates: [ObjectIdentifier: RunnerState] = [:]
    private var isolation = Isolation(for: .turns)
    private var warnings: WarningQuota<ActorKey>

    init(_ local: LocalServer, _ durable: DurableOptions) {
        self.local = local
        self.durable = durable
        warnings = WarningQuota(limit: 100, interval: local.times.warningInterval)
    }

    var isEmpty: Bool { runnerStates.isEmpty }

    mutating func start(_ batch: TurnBatch, needsIsolation: Bool, _ context: borrowing Context<DurableOwner.Message>) {
        let isGuarded = needsIsolation && context.system.forgoesTrapIsolation
        // Spawning fails only while this server stops.
        guard let runner = (isGuarded ? guarded.take() : own.take()) ?? (try? spawn(isGuarded, context)) else { return }
        runner.runnerState.work.withLock { $0.batch = batch }
        runner.actor.send(Begin())
    }

    mutating func finished(_ runner: ActorRef<Begin>, _ runnerState: RunnerState) -> TurnBatch.Result? {
        if runnerState.isGuarded {
            guarded.idle.append((runner, runnerState))
        } else {
            own.idle.append((runner, runnerState))
        }
        return runnerState.clear(after: nil)
    }

    mutating func ended(_ runnerState: RunnerState, _ reason: ExitReason) -> TurnBatch.Result? {
        if runnerState.isGuarded, case .failed = reason {
            let limit =
                "This process survives \(Isolation.Use.turns.budget) such traps. Fix the handler, and restart"
            local.log(.error, "a durable actor has trapped after a server failed. \(limit)")
        }
        runnerStates[ObjectIdentifier(runnerState)] = nil
        if !runnerState.isRetired.load(ordering: .relaxed) {
            own.idle.removeAll { $0.runnerState === runnerState }
            guarded.idle.removeAll { $0.runnerState === runnerState }
        }
        return runnerState.clear(after: reason)
    }

    /// The batches that are in a slow turn, with the number of calls that each has started.
    func slowBatches(at now: Nanoseconds) -> [(gate: Gates.Slot, count: Int)] {
        runnerStates.values.compactMap { $0.finalCallCount(at: now) }
    }

    /// Logs the turns that hang, the oldest first.
    ///
    /// In 30 s it names at most 100 keys, each once.
    mutating func tick() {
        own.retireUnused()
        guarded.retireUnused()
        let now = local.now
        let hung = runnerStates.values.compactMap(\.unreportedTurn).filter {
            now.since($0.beganAt) >= local.times.lease
        }
        for turn in hung.sorted(by: { ($0.beganAt, $0.gate) < ($1.beganAt, $1.gate) }) {
            // A turn that exceeds the quota is reported later, if it still runs.
            guard warnings.allows(turn.actor, at: now) else { continue }
            turn.runnerState.work.withLock { $0.logged = turn.beganAt }
            let text = "has been in one turn for more than \(local.times.lease.wholeMilliseconds) ms. Its messages wait"
            local.log(.warning, about: turn.actor, text + ". Keep slow and blocking work out of handlers")
        }
    }

    private mutating func spawn(_ isGuarded: Bool, _ context: borrowing Context<DurableOwner.Message>) throws -> Runner
    {
        let runnerState = RunnerState(isGuarded: isGuarded, in: local.root)
        let owner = context.myself
        let options = SpawnOptions.cancelling
        let hooks = durable.hooks
        let runner =
            if isGuarded {
                try isolation.system(local, context).spawn(options: options) {
                    TurnRunner(runnerState, owner, hooks)
                }
            } else {
                try context.spawn(nil, options: options) { TurnRunner(runnerState, owner, hooks) }
            }
        context.monitor(runner) { .runnerEnded(runnerState, $0) }
        runnerStates[ObjectIdentifier(runnerState)] = runnerState
        return (runner, runnerState)
    }
}

private struct TurnRunner: Behavior {
    private let runnerState: RunnerState
    private let owner: ActorRef<DurableOwner.Message>
    private let surprises: Surprise.Source?
    private let callTime: DurableHooks.CallTime?
    private var isDelayed = false
    /// The batch has run, and its simulated time passes.
    private var hasRun = false

    init(_ runnerState: RunnerState, _ owner: ActorRef<DurableOwner.Message>, _ hooks: DurableHooks?) {
        self.runnerState = runnerState
        self.owner = owner
        surprises = hooks?.surprises
        callTime = hooks?.callTime
    }

    mutating func receive(_ message: consuming Begin, _ context: borrowing Context<Begin>) {
        guard let batch = runnerState.work.withLock({ $0.batch }) else { return }
        if exchange(&hasRun, with: false) { return owner.send(.ran(context.myself, runnerState)) }
        if let time = callTime?(batch.actor.kind.text), let call = batch.inputs.firstIndex(where: { $0.call != nil }) {
            batch.activation.run(Array(batch.inputs[...call]), awaitedCount: batch.awaitedCount, with: runnerState)
            hasRun = true
            context.after(runnerState.work.withLock { $0.turns.count > call } ? time : .zero, send: Begin())
            return
        }
        if let surprises, !exchange(&isDelayed, with: false),
            let time = surprises(Surprise(.lateTurn, batch.actor))
                ?? (batch.hasTimer ? surprises(Surprise(.lateTimer, batch.actor)) : nil)
        {
            isDelayed = true
            runnerState.work.withLock { $0.beganAt = Nanoseconds(context.now) }
            context.after(time, send: Begin())
            return
        }
        batch.activation.run(batch.inputs, awaitedCount: batch.awaitedCount, with: runnerState)
        // Its `deinit` may trap too.
        if runnerState.isGuarded { batch.activation.passivate() }
        owner.send(.ran(context.myself, runnerState))
    }
}
