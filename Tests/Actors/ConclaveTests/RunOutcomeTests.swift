import Conclave
import ConclaveTestSupport
import Foundation
import Testing

/// When `ActorSystem.run` returns, and what it throws.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct RunOutcomeTests {
    private let system = ActorSystem("service", failureOutput: .none)
    private let journal = Journal<String>()
    private let brief = SpawnOptions(shutdown: .timeout(.milliseconds(300)))

    /// Nil if `run` returns.
    private func lossOfShutdown() async throws -> [Int]? {
        let service = Task { try await system.run() }
        service.cancel()
        do {
            try await service.value
            return nil
        } catch let loss as IncompleteShutdown {
            return [loss.droppedMessages, loss.unfinishedHooks]
        }
    }

    @Test("run returns when all accepted mail is handled, whatever came later", .proves("stop-17"))
    func complete() async throws {
        let actor = try system.spawn { Puppet(journal, stopping: { _, context in context.myself.send(.note("late")) }) }
        for _ in 0..<1000 { actor.send(.note("booked")) }
        #expect(try await lossOfShutdown() == nil)
        #expect(journal.entries.count == 1000)
    }

    @Test("a cancelled handler makes run throw only if mail is behind it", .proves("stop-17"), arguments: [0, 3])
    func overdue(waiting: Int) async throws {
        let actor = try system.spawn(options: brief) { AsyncPuppet() }
        actor.act { _ in try await untilCancelled() }
        for _ in 0..<waiting { actor.act { _ in } }
        #expect(try await lossOfShutdown() == (waiting == 0 ? nil : [3, 0]))
    }

    @Test("run throws if an actor is killed before its stopping hook", .proves("stop-17"))
    func killed() async throws {
        let gate = AsyncGate()
        try system.spawn(options: brief) { AsyncPuppet() }.act { _ in await gate.wait() }
        #expect(try await lossOfShutdown() == [0, 1])
        gate.open()
    }

    @Test("run throws if a stopping hook does", .proves("stop-17"))
    func failedSave() async throws {
        struct Saver: Behavior {
            func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {}
            func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) throws { throw Planned() }
        }
        try system.spawn { Saver() }
        #expect(try await lossOfShutdown() == [0, 1])
    }

    @Test("run does not throw for an actor that the program has killed", .proves("stop-17"))
    func killedByProgram() async throws {
        let call = HungCall()
        let actor = try system.spawn { Puppet() }
        actor.act { _ in
            journal.note("hangs")
            call()
        }
        _ = await journal.first(1)
        actor.kill()
        #expect(try await lossOfShutdown() == nil)
        _ = await call.release()
    }

    @Test("run counts the running and waiting jobs that a pool gives up", .proves("stop-17"))
    func pool() async throws {
        let options = PoolOptions(shutdown: .timeout(.milliseconds(300)))
        let submitter = try system.spawn(options: .cancelling) { Puppet() }
        let pool = try WorkerPool(workers: 1, in: system, options: options) { (_: Int) in try await untilCancelled() }
        submitter.act { for job in 0..<3 { $0.submit(job, to: pool, timeout: .seconds(60)) { _ in .note("") } } }
        try await submitter.settle()
        #expect(try await lossOfShutdown() == [3, 0])
    }

    @Test("run throws if messages stay in a stash", .proves("stop-17"))
    func stash() async throws {
        try system.spawn { Puppet() }.act { try $0.stash(.note("never")) }
        #expect(try await lossOfShutdown() == [1, 0])
    }

    @Test(
        "run does not throw for a loss that the options have chosen",
        .proves("stop-17"),
        arguments: [SpawnOptions.cancelling, SpawnOptions(shutdown: .brutalKill)]
    )
    func chosen(_ options: SpawnOptions) async throws {
        let actor = try system.spawn(options: options) { AsyncPuppet() }
        for _ in 0..<3 { actor.act { _ in try await untilCancelled() } }
        #expect(try await lossOfShutdown() == nil)
    }

    @Test("a supervisor restarts a child without options, unless it is an agent", .proves("restart-1"))
    func supervises() async throws {
        let (_, (child, agent)) = try system.spawnSupervisor { context in
            (try context.spawn { Puppet() }, try context.spawnAgent(0))
        }
        let plain = try system.spawn { Puppet() }
        for actor in [child, plain] { actor.act { _ in throw Planned() } }
        agent.send { _ in throw Planned() }
        try await child.settle()
        await #expect(throws: AgentError.self) { try await agent.get() }
        _ = try await plain.terminated()
        #expect(system.counts.restarts == 1)
        await system.shutdown()
    }

    @Test("run throws when a supervisor has given up for good", .proves("stop-17"), arguments: [false, true])
    func givesUp(isNested: Bool) async throws {
        let startFailing: @Sendable (borrowing Context<Never>) throws -> Void = { context in
            let child = try context.spawn("rates") { Puppet() }
            for _ in 0..<11 { child.act { _ in throw Planned() } }
        }
        _ = try system.spawnSupervisor { context in
            if isNested { try context.spawn { Supervisor(startFailing) } } else { try startFailing(context) }
        }
        await #expect(throws: SupervisionError.self) { try await system.run() }
    }

    #if os(Linux)
        @Test("run can wait for SIGTERM and SIGINT, and hands them back", .proves("stop-17"))
        func signals() async {
            await #expect(processExitsWith: .success) {
                for number in [SIGTERM, SIGINT, SIGTERM] {
                    func isIgnored() -> Bool {
                        var action = sigaction()
                        sigaction(number, nil, &action)
                        return unsafeBitCast(action.__sigaction_handler, to: Int.self) == 1
                    }
                    signal(number, SIG_IGN)
                    let system = ActorSystem("service")
                    let saved = Counter()
                    try system.spawn { Puppet(stopping: { _, _ in saved.up() }) }
                    async let service: Void = system.run(untilSignal: true)
                    try await waitUntil { !isIgnored() }
                    kill(getpid(), number)
                    try await service
                    #expect(saved.value == 1 && isIgnored())
                }
            }
        }
    #endif
}
