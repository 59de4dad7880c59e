import Conclave
import ConclaveRemote
import Synchronization

/// Some turns of one actor.
struct TurnJob: Sendable {
    typealias Run = @Sendable (TurnJob, TurnDesk) -> Void

    let gate: Gates.Slot
    let actor: ActorKey
    let state: StoredState?
    let inputs: [TurnInput]
    let run: Run
}

/// The job of one runner, and its results. They are readable even if the handler traps.
final class TurnDesk: Sendable {
    fileprivate let work = Mutex<(job: TurnJob?, turns: [HeldTurn], running: Int?)>((nil, [], nil))
    /// Whether the owner has stopped the runner. Relaxed: only the owner uses it.
    fileprivate let isRetired = Atomic(false)

    func begin(_ input: Int) { work.withLock { $0.running = input } }

    func end(_ turn: HeldTurn) {
        work.withLock {
            $0.turns.append(turn)
            $0.running = nil
        }
    }

    /// The turns that have run. If one has not returned, it fails with `reason`. Nil without a job.
    fileprivate func clear(after reason: ExitReason?) -> TurnRunners.Result? {
        let (job, turns, running) = work.withLock { exchange(&$0, with: (nil, [], nil)) }
        guard let job else { return nil }
        guard let running, let reason else { return (job.gate, turns) }
        let error = RemoteError(typeName: "ActorTrap", text: "the handler did not return: \(reason)")
        return (job.gate, turns + [HeldTurn(job.inputs[running], failed: .thrown(error), .fatal)])
    }
}

/// The actors that call the handlers. Each job has one to itself, so keys run in parallel and a trap ends only one job.
struct TurnRunners {
    typealias Result = (gate: Gates.Slot, turns: [HeldTurn])

    private var idle: [(runner: ActorRef<Void>, desk: TurnDesk)] = []
    /// The first `unusedCount` of `idle` have had no job since the last tick.
    private var unusedCount = 0

    mutating func start(_ job: TurnJob, _ context: borrowing Context<DurableOwner.Message>) {
        // Spawning fails only while this server stops.
        guard let (runner, desk) = idle.popLast() ?? (try? Self.spawn(context)) else { return }
        unusedCount = min(unusedCount, idle.count)
        desk.work.withLock { $0.job = job }
        runner.send(())
    }

    mutating func finished(_ runner: ActorRef<Void>, _ desk: TurnDesk) -> Result? {
        idle.append((runner, desk))
        return desk.clear(after: nil)
    }

    mutating func ended(_ desk: TurnDesk, _ reason: ExitReason) -> Result? {
        if !desk.isRetired.load(ordering: .relaxed) { idle.removeAll { $0.desk === desk } }
        return desk.clear(after: reason)
    }

    mutating func tick() {
        for unused in idle.prefix(unusedCount) {
            unused.desk.isRetired.store(true, ordering: .relaxed)
            unused.runner.stop()
        }
        idle.removeFirst(min(unusedCount, idle.count))
        unusedCount = idle.count
    }

    private static func spawn(_ context: borrowing Context<DurableOwner.Message>) throws -> (
        runner: ActorRef<Void>, desk: TurnDesk
    ) {
        let (desk, owner) = (TurnDesk(), context.myself)
        let runner = try context.spawn(nil) { TurnRunner(desk: desk, owner: owner) }
        context.monitor(runner) { .runnerEnded(desk, $0) }
        return (runner, desk)
    }
}

private struct TurnRunner: Behavior {
    let desk: TurnDesk
    let owner: ActorRef<DurableOwner.Message>

    func receive(_ message: consuming Void, _ context: borrowing Context<Void>) {
        guard let job = desk.work.withLock({ $0.job }) else { return }
        job.run(job, desk)
        owner.send(.ran(context.myself, desk))
    }
}
