import Conclave
import ConclaveTestSupport
import Testing

/// What becomes of work that waits outside of a mailbox when its actor ends.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct WaitingWorkTests {
    @Test("shutdown runs a pool's waiting jobs", .proves("pool-9", "stop-8"), arguments: [false, true])
    func pool(hangs: Bool) async throws {
        let system = ActorSystem("pool", failureOutput: .none)
        let gate = AsyncGate()
        let options = PoolOptions(shutdown: hangs ? .timeout(.milliseconds(10)) : .infinite)
        let pool = try WorkerPool(workers: 1, in: system, name: "pool", options: options) { (job: Int) in
            await gate.wait()
            return job
        }
        let jobs = (0..<5).map { job in Task { try? await pool.submit(job, timeout: .seconds(90)) } }
        try await waitUntil {
            let snapshot = await system.snapshot()
            return snapshot["/pool/worker-0"]?.details?.waitTime != nil && snapshot["/pool"]?.mailboxDepth == 4
        }
        async let shutdown: Void = system.shutdown(within: nil)
        if hangs { await shutdown } else { try await waitUntil { await system.snapshot().root.state == .ending } }
        gate.open()
        await shutdown
        for (number, job) in jobs.enumerated() { #expect(await job.value == (hangs ? nil : number)) }
    }

    enum Keeper: CaseIterable { case timer, monitor, answer }

    @Test(
        "a Reply in a queued timer, DOWN or answer learns of the restart",
        .proves("restart-6"),
        arguments: Keeper.allCases
    )
    func queuedReply(keeper: Keeper) async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let ended = try world.system.spawn { Puppet(starting: { $0.stop() }) }
        let actor = try world.system.spawn(options: .permanent) { Puppet() }
        let request: @Sendable (Reply<Int>) -> Puppet.Message = { reply in
            .act { context in
                switch keeper {
                case .timer: context.after(.zero, send: .count(reply))
                case .monitor: context.monitor(ended) { _ in .count(reply) }
                case .answer: context.ask(ended, { .count($0) }) { _ in .count(reply) }
                }
                world.time.advance(by: .milliseconds(1))
                throw Planned()
            }
        }
        try world.system.spawn { Puppet(journal) }.act { $0.ask(actor, { request($0) }) { .note(describe($0)) } }
        world.settle()
        #expect(journal.entries == ["restarted(failed(Planned()))"])
        await world.shutdown()
    }
}
