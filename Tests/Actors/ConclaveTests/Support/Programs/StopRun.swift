import Conclave

/// Runs a `StopProgram` in a system, and shuts that down.
struct StopRun: Sendable {
    let record: StopRecord
    let system: ActorSystem
    /// Sleeps in the time of the run, also after the shutdown.
    let sleep: @Sendable (Duration) async -> Void

    private var program: StopProgram { record.program }

    func run() async throws {
        system.onEvent { [record] in record.note($0) }
        system.onLog { [record] in if $0.fields["event"] == "workCancelled" { record.note(.cancelled) } }
        try await runUntilShutdown()
        // Otherwise the gate would open only after the whole wait for idle actors.
        let hasTime = program.isSimulated && program.way == .shutdown && !program.seed.isMultiple(of: 2)
        if program.waitsForStop, !hasTime { system.skipCatchUp() }
        await system.shutdown()
        var loss: IncompleteShutdown?
        do { try await system.run() } catch let error as IncompleteShutdown { loss = error }
        await wait("left behind: actors or timers") { system.liveCellCount + system.liveTimerCount == 0 }
        record.checkOutcome(loss)
    }

    private func runUntilShutdown() async throws {
        let gate = try system.spawn("gate") { Program.Gate() }
        let delayer = try system.spawn("delayer") { StopProgram.Delayer() }
        let parent = try system.spawn("parent") { [record] in
            StopProgram.Parent(worker: StopProgram.Worker(record: record, gate: gate, delayer: delayer))
        }
        try system.spawn("herald") { StopProgram.Herald(gate: gate) }
        let worker = try await parent.ask(timeout: ProgramRecord.patience) { .spawn($0) }
        for letter in program.before { send(letter, to: worker) }
        if program.pause > .zero { await sleep(program.pause) }
        switch program.way {
        case .stop, .stopThenShutdown: worker.stop()
        case .kill: worker.kill()
        case .stopByParent: parent.send(.stop(worker))
        case .stopOfParent: parent.stop()
        case .shutdown: break
        }
        for letter in program.behind { send(letter, to: worker) }
        if program.stopsTwice { worker.stop() }
        if program.way.beginsShutdown { return }
        gate.send(.open)
        let restarts = program.restartsAfterStop || program.way == .kill
        await wait("the stop does not end") { record.has(.ended) || restarts && record.has(.restarted) }
        guard program.restartsAfterStop else { return }
        await wait("the next incarnation does not finish the mail behind the stop") {
            !record.isOrderly || !program.finishesResults || program.letters.allSatisfy(record.isSettled)
        }
    }

    private func send(_ letter: StopProgram.Letter, to worker: ActorRef<StopProgram.Message>) {
        guard letter.isCode else { return worker.send(.letter(letter)) }
        worker.run { (behavior: inout StopProgram.Worker, context) in try behavior.receive(.letter(letter), context) }
    }

    private func wait(_ complaint: String, until condition: () -> Bool) async {
        var pause = Duration.microseconds(50)
        while !condition() {
            guard pause < ProgramRecord.patience / 2 else { return record.check(false, complaint) }
            await sleep(pause)
            pause *= 2
        }
    }
}
