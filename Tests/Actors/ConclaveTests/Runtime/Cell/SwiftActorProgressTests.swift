import Conclave
import ConclaveTestSupport
import Testing

/// Code that hangs outside of a Swift actor holds up none of that actor's callers.
@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct SwiftActorProgressTests {
    /// Without a watchdog, which would hide a job that waits for the hung thread.
    private let system = ActorSystem("progress", workers: 2, watchdog: nil, failureOutput: .none)
    private let shared = Program.SwiftActor()
    private let hang = HungCall()

    @Test(
        "the host calls a Swift actor while a handler's async let hangs",
        .proves("task-9"),
        arguments: [ActorThreads.workers, .ownThread]
    )
    func asyncLet(threads: ActorThreads) async throws {
        try system.spawn(options: SpawnOptions(runsOn: threads)) { AsyncPuppet() }.act { _ in
            async let _: Void = hang()
            await shared.run { _ in }
        }
        await hang.begun()
        await shared.run { _ in }
        #expect(await hang.release())
        await system.shutdown()
    }

    @Test("a restarted actor can use the Swift actors of its hung predecessor", .proves("task-9", "stop-6"))
    func restart() async throws {
        let inner = Program.SwiftActor()
        let actor = try system.spawn(options: .permanent) { AsyncPuppet() }
        actor.act { _ in
            async let _: Void = shared.run { _ in await inner.run { _ in } }
            async let _: Void = hang()
        }
        await hang.begun()
        actor.kill()
        actor.act { _ in await shared.run { _ in await inner.run { _ in } } }
        try await actor.settle()
        #expect(await hang.release())
        await system.shutdown()
    }

    @Test("one hung job leaves a pool's other workers their Swift actor", .proves("task-9"))
    func pool() async throws {
        let pool = try WorkerPool(workers: 2, in: system) { (hangs: Bool) in
            async let _: Void = hangs ? hang() : ()
            await shared.run { _ in }
        }
        async let hung: Void = pool.submit(true, timeout: .seconds(60))
        await hang.begun()
        try await pool.submit(false, timeout: .seconds(60))
        #expect(await hang.release())
        try await hung
        await system.shutdown()
    }

    @Test("a handler with child tasks does not wait for the Swift actor's next caller", .proves("task-9"))
    func nextCaller() async throws {
        let actor = try system.spawn { AsyncPuppet() }
        actor.act { _ in
            async let _: Void = Task.yield()
            await shared.run { isolated in
                Task {
                    _ = isolated
                    hang()
                }
            }
        }
        await hang.begun()
        try await actor.settle()
        #expect(await hang.release())
        await system.shutdown()
    }

    @Test("an actor with its own thread blocks no worker inside a Swift actor", .proves("task-11"))
    func ownThread() async throws {
        let hangs = [hang, HungCall()]
        for hang in hangs {
            let actor = try system.spawn(options: SpawnOptions(runsOn: .ownThread)) { AsyncPuppet() }
            actor.act { _ in await Program.SwiftActor().run { _ in hang() } }
            await hang.begun()
        }
        try await system.spawn { AsyncPuppet() }.settle()
        for hang in hangs { #expect(await hang.release()) }
        await system.shutdown()
    }

    @Test("a Swift actor runs a task that a handler resumes before it hangs", .proves("task-9"))
    func resumedSibling() async throws {
        let suspended = Journal<CheckedContinuation<Void, Never>>()
        try system.spawn { AsyncPuppet() }.act { _ in
            async let _: Void = shared.suspend(suspended.note)
            await suspended.first(1).first?.resume()
            hang()
        }
        await hang.begun()
        await shared.run { _ in }
        #expect(await hang.release())
        await system.shutdown()
    }
}
