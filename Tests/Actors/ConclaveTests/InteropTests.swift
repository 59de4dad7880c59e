import ConclaveTestSupport
import Testing

@testable import Conclave

#if canImport(Glibc)
    import Glibc
#elseif canImport(Darwin)
    import Darwin
#endif

/// Actors together with Swift's own tasks and actors.
@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct InteropTests {
    @Test("a task on the system's executor can ask actors and await the replies", .proves("task-1"))
    func task() async throws {
        let system = ActorSystem("interop")
        let actor = try system.spawn { Puppet() }
        let task = Task(executorPreference: system.taskExecutor) {
            for round in 1...10_000 {
                let count = try await actor.ask { .count($0) }
                guard count == round else { return count }
            }
            return 0
        }
        #expect(try await task.value == 0)
        await system.shutdown()
        #expect(system.threadCount == 0)
    }

    @Test("many tasks on the executor of a small system take turns with its actors", .proves("task-1"))
    func manyTasks() async throws {
        let system = ActorSystem("turns", workers: 2)
        let actors = try (0..<4).map { _ in try system.spawn { Puppet() } }
        let done = Counter()
        await withTaskExecutorPreference(system.taskExecutor) {
            await withTaskGroup(of: Void.self) { group in
                for number in 0..<200 {
                    group.addTask {
                        for _ in 0..<20 {
                            await Task.yield()
                            try? await actors[number % 4].settle()
                        }
                        done.up()
                    }
                }
            }
        }
        #expect(done.value == 200)
        for actor in actors { #expect(try await actor.ask { .count($0) } == 1001) }
        await system.shutdown()
    }

    @Test("a task continues after the system it runs on is shut down", .proves("task-1"))
    func taskAfterShutdown() async throws {
        let system = ActorSystem("late")
        await system.shutdown()
        let task = Task(executorPreference: system.taskExecutor) {
            await Task.yield()
            return 7
        }
        #expect(await task.value == 7)
    }

    @Test("a Swift actor can send, ask and wait for an actor's end", .proves("task-2"))
    func nativeActor() async throws {
        let system = ActorSystem("native")
        let actor = try system.spawn { Puppet() }
        let native = Native()
        #expect(try await native.talk(to: actor) == 3)
        let end = try await native.end(of: actor)
        #expect(["shutdown", "noProcess"].contains(end))
        await system.shutdown()
    }

    @Test("an idle system has no worker thread, timer or watchdog check")
    func nothingScheduled() async throws {
        let system = ActorSystem("idle")
        let scheduler = try #require(system.scheduler as? DispatchScheduler)
        let actors = try (0..<1000).map { _ in try system.spawn { Puppet() } }
        for actor in actors { try await actor.settle() }
        try await waitUntil { system.threadCount == 0 && !scheduler.lock.withLock { scheduler.watch.isOn } }
        #expect(system.awakeCount == 0 && system.liveTimerCount == 0)
        for actor in actors { #expect(try await actor.ask { .count($0) } == 2) }
        await system.shutdown()
    }

    // In a separate process, so that other tests do not add CPU time.
    @Test(
        "an idle system has no worker thread and uses no CPU",
        .enabled(if: TestSettings.measures, "CONCLAVE_MEASURE=1 runs it")
    )
    func idle() async {
        await #expect(processExitsWith: .success) {
            let system = ActorSystem("idle")
            let actors = try (0..<1000).map { _ in try system.spawn { Puppet() } }
            for actor in actors { try await actor.settle() }
            while system.threadCount > 0 { await Task.yield() }
            let before = cpuTime()
            // The test measures the processor time that the idle system uses during this sleep.
            _ = usleep(500_000)
            let used = cpuTime() - before
            #expect(used < .milliseconds(5), "an idle system used \(used)")
            #expect(system.threadCount == 0)
            for actor in actors { try await actor.settle() }
            await system.shutdown()
        }
    }
}

private actor Native {
    private var seen = 0

    func talk(to actor: ActorRef<Puppet.Message>) async throws -> Int {
        for _ in 0..<2 { actor.act { _ in } }
        seen = try await actor.ask { .count($0) }
        return seen
    }

    func end(of actor: ActorRef<Puppet.Message>) async throws -> String {
        actor.stop()
        return try "\(await actor.terminated())"
    }
}

/// The CPU time of this process so far.
private func cpuTime() -> Duration {
    var time = timespec()
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time)
    return .seconds(time.tv_sec) + .nanoseconds(time.tv_nsec)
}
