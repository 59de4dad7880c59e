import ConclaveTestSupport
import Testing

@testable import Conclave

/// Shutdowns beside code that keeps a thread of the system outside of an actor's turn.
@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct HungJobTests {
    enum Place: CaseIterable { case taskExecutor, swiftActor, swiftActorOnOwnThread }

    private let hang = HungCall()

    @Test(
        "a shutdown returns beside a killed handler outside of its turn",
        .proves("stop-13", "task-12"),
        arguments: Place.allCases,
        [Duration.milliseconds(100), nil]
    )
    func handler(place: Place, watchdog: Duration?) async throws {
        let system = ActorSystem("hung", workers: 1, watchdog: watchdog, failureOutput: .none)
        let options = SpawnOptions(runsOn: place == .swiftActorOnOwnThread ? .ownThread : .workers)
        let actor = try system.spawn(options: options) { AsyncPuppet() }
        actor.act { _ in
            if place == .taskExecutor {
                await withTaskExecutorPreference(system.taskExecutor) { hang() }
            } else {
                await Program.SwiftActor().run { _ in hang() }
            }
        }
        await hang.begun()
        actor.kill()
        // On `taskExecutor`, the handler cannot be told from a host's task, for which the shutdown waits.
        await system.shutdown(within: place == .taskExecutor ? .milliseconds(300) : nil)
        #expect(await hang.release())
    }

    @Test(
        "a shutdown waits for a task on taskExecutor only until its time limit",
        .proves("stop-13", "task-1"),
        arguments: [Duration.milliseconds(100), nil]
    )
    func hostTask(watchdog: Duration?) async {
        let system = ActorSystem("hung", workers: 1, watchdog: watchdog)
        Task.detached(executorPreference: system.taskExecutor) { hang() }
        await hang.begun()
        let time = await ContinuousClock().measure { await system.shutdown(within: .milliseconds(600)) }
        #expect(time > .milliseconds(500))
        #expect(await hang.release())
    }

    @Test("a shutdown returns although tasks on taskExecutor yield without end", .proves("stop-13", "task-1"))
    func busyTasks() async {
        let system = ActorSystem("busy", workers: 16)
        let end = ContinuousClock.now + .seconds(45)
        let tasks = (0..<64).map { _ in
            Task.detached(executorPreference: system.taskExecutor) {
                while !Task.isCancelled, .now < end { await Task.yield() }
                return Task.isCancelled
            }
        }
        await system.shutdown(within: .zero)
        for task in tasks { task.cancel() }
        for task in tasks { #expect(await task.value) }
    }

    @Test(
        "the watchdog names the actor whose handler blocks inside a Swift actor",
        .proves("worker-3"),
        .enabled(if: DispatchScheduler.canObserveThreads, "the kernel has no heavy fence")
    )
    func watchdog() async throws {
        let system = ActorSystem("hung", failureOutput: .none)
        let names = Journal<String?>()
        system.onEvent { if case .workerBlocked(let worker) = $0 { names.note(worker.actor) } }
        try system.spawn("caller") { AsyncPuppet() }.act { _ in await Program.SwiftActor().run { _ in hang() } }
        #expect(await names.first(1) == ["/caller"])
        #expect(await hang.release())
        await system.shutdown()
    }

    @Test("a task on taskExecutor can await its system's shutdown", .proves("task-1", "stop-16"))
    func caller() async {
        let system = ActorSystem("caller")
        let returns = Journal<Bool>()
        Task.detached(executorPreference: system.taskExecutor) {
            await system.shutdown()
            returns.note(true)
        }
        #expect(await returns.first(1) == [true])
    }

    @Test("a shutdown waits for a task on taskExecutor beside an abandoned handler", .proves("stop-12"))
    func besideAbandoned() async throws {
        let system = ActorSystem("hung", workers: 2, failureOutput: .none)
        let task = HungCall()
        let actor = try system.spawn { AsyncPuppet() }
        actor.act { _ in hang() }
        await hang.begun()
        actor.kill()
        _ = try await actor.terminated()
        Task.detached(executorPreference: system.taskExecutor) { task() }
        await task.begun()
        let time = await ContinuousClock().measure { await system.shutdown(within: .milliseconds(600)) }
        #expect(time > .milliseconds(500))
        for call in [hang, task] { #expect(await call.release()) }
    }
}
