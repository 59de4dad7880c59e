import Conclave
import ConclaveTestSupport
import Dispatch
import Testing

/// Cancels tasks that wait for an actor or a system.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct CancelledWaitTests {
    /// The result of `body` in a task that is cancelled before it begins or while it waits.
    private func outcome(cancelledBefore: Bool, _ body: @escaping @Sendable () async throws -> Void) async -> String {
        let begun = Journal<Int>()
        let task = Task {
            if cancelledBefore { while !Task.isCancelled { await Task.yield() } }
            begun.note(1)
            do { try await body() } catch { return "\(type(of: error))" }
            return "returned"
        }
        if !cancelledBefore {
            _ = await begun.first(1)
            for _ in 0..<10 { await Task.yield() }
        }
        task.cancel()
        return await task.value
    }

    @Test("a cancelled task stops waiting for an actor's end at once", .proves("stop-14"), arguments: [false, true])
    func terminated(cancelledBefore: Bool) async throws {
        let system = ActorSystem("waiting")
        let actor = try system.spawn { Puppet() }
        let agent = Agent(1, in: system)
        let gate = DispatchSemaphore(value: 0)
        let begun = Journal<Int>()
        let pool = try WorkerPool(workers: 1, in: system, options: PoolOptions(runsOn: .ownThread)) { (_: Int) in
            begun.note(1)
            gate.wait()
        }
        async let job: Void = pool.submit(1, timeout: .seconds(60))
        _ = await begun.first(1)
        let waits: [@Sendable () async throws -> Void] = [
            { _ = try await actor.terminated() }, { _ = try await agent.terminated() },
            { _ = try await system.terminated() }, { _ = try await pool.terminated() }, { try await pool.drain() },
        ]
        for wait in waits {
            #expect(await outcome(cancelledBefore: cancelledBefore, wait) == "CancellationError")
        }
        // Only the waiting tasks were cancelled.
        try await actor.settle()
        gate.signal()
        try await job
        _ = try await pool.terminated()
        await system.shutdown()
    }

    @Test("a cancelled task gets its snapshot without waiting for busy actors")
    func snapshot() async throws {
        let system = ActorSystem("looking")
        let gate = DispatchSemaphore(value: 0)
        let begun = Journal<Int>()
        try system.spawn("busy") { Puppet() }.act { _ in
            begun.note(1)
            gate.wait()
        }
        _ = await begun.first(1)
        let look = Task { await system.snapshot(patience: .seconds(3600)) }
        look.cancel()
        #expect(await look.value["/busy"] != nil)
        gate.signal()
        await system.shutdown()
    }

    @Test("shutdown waits for the actors even if its task is cancelled", .proves("stop-14"))
    func shutdown() async throws {
        let system = ActorSystem("ending")
        let gate = DispatchSemaphore(value: 0)
        let journal = Journal<String>()
        let actor = try system.spawn { Puppet(stopping: { _, _ in journal.note("stopped") }) }
        actor.act { _ in
            journal.note("begun")
            gate.wait()
        }
        _ = await journal.first(1)
        let end = Task {
            await system.shutdown()
            journal.note("shut down")
        }
        end.cancel()
        for _ in 0..<100 { await Task.yield() }
        gate.signal()
        await end.value
        #expect(journal.entries == ["begun", "stopped", "shut down"])
    }

    @Test("shutdown kills the actors that are left after its time limit", .proves("stop-13"))
    func shutdownTime() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        world.system.onEvent { event in
            if case .actorStopped(let path, let reason) = event { journal.note("\(path) \(reason)") }
        }
        // This actor never ends, because its child does not run.
        try world.system.spawn("parent", options: SpawnOptions(shutdown: .infinite)) {
            Puppet(starting: { context in
                try context.spawn("child", options: SpawnOptions(shutdown: .infinite)) { Puppet() }
            })
        }
        world.settle()
        // The shutdown posts to the root twice. On another thread, its second post could change the order of the steps.
        let executor = SteppedExecutor()
        let end = Task(executorPreference: executor) { await world.system.shutdown(within: .seconds(3)) }
        executor.runTasks()
        for _ in 0..<2 { world.scheduler.step() }
        world.time.advance(by: .seconds(2))
        #expect(journal.entries == [])
        world.time.advance(by: .seconds(1))
        world.scheduler.runNewestFirst()
        executor.settle(world)
        await end.value
        #expect(journal.entries == ["/parent/child killed", "/parent killed", "/ killed"])
    }

    @Test(
        "an actor that awaits the shutdown of its own system ends the process",
        .proves("stop-15"),
        arguments: [false, true]
    )
    func shutdownFromInside(runs: Bool) async {
        // `#expect(processExitsWith:)` captures nothing.
        if runs {
            await #expect(processExitsWith: .failure) { try await Self.endFromInside { try await $0.run() } }
        } else {
            await #expect(processExitsWith: .failure) { try await Self.endFromInside { await $0.shutdown() } }
        }
    }

    private static func endFromInside(_ end: @escaping @Sendable (ActorSystem) async throws -> Void) async throws {
        let system = ActorSystem("inside")
        let actor = try system.spawn { Suicidal(end: end) }
        actor.send(())
        _ = try await actor.terminated()
    }

    private struct Suicidal: AsyncBehavior {
        let end: @Sendable (ActorSystem) async throws -> Void
        mutating func receive(_ message: consuming Void, _ context: borrowing Context<Void>) async throws {
            try await end(context.system)
        }
    }
}
