import ConclaveTestSupport
import Dispatch
import Testing

@testable import Conclave

/// A handler may prefer another executor, and is still its actor's code.
@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct HandlerScopeTests {
    enum Preference: CaseIterable { case global, workers }

    private let system = ActorSystem("scopes", workers: 2, failureOutput: .none)
    private let journal = Journal<String>()

    private func executor(_ preference: Preference) -> any TaskExecutor {
        preference == .global ? globalConcurrentExecutor : system.taskExecutor
    }

    @Test("a handler on another executor can use its context while system mail arrives", .proves("task-12"))
    func context() async {
        await #expect(processExitsWith: .success) {
            let system = ActorSystem("context", workers: 2)
            let parent = try system.spawn { AsyncPuppet() }
            parent.act { context in
                try await withTaskExecutorPreference(globalConcurrentExecutor) {
                    for _ in 0..<20_000 {
                        let child = try context.spawn { parent in Puppet(starting: { $0.link(parent) }) }
                        context.link(child)
                        child.act { $0.stop() }
                    }
                }
            }
            #expect(try await parent.ask(timeout: .seconds(100)) { .count($0) } == 2)
            await system.shutdown()
        }
    }

    @Test("a handler can use its context on the only worker while its actor waits for that", .proves("task-12"))
    func onlyWorker() async throws {
        let system = ActorSystem("one", workers: 1)
        let actor = try system.spawn { AsyncPuppet() }
        actor.act { context in
            try await withTaskExecutorPreference(system.taskExecutor) {
                try context.spawn { parent in Puppet(starting: { $0.link(parent) }) }
                journal.note("\(context.children.count)")
            }
        }
        #expect(await journal.first(1) == ["1"])
        await system.shutdown()
    }

    @Test(
        "after a kill, a handler and its child tasks send nothing from another executor",
        .proves("task-12", "stop-6"),
        arguments: Preference.allCases
    )
    func killed(preference: Preference) async throws {
        let actor = try system.spawn { AsyncPuppet() }
        let other = try system.spawn { Puppet(journal) }
        let begun = Journal<Void>()
        let gate = AsyncGate()
        actor.act { context in
            await withTaskExecutorPreference(executor(preference)) {
                begun.note(())
                await gate.wait()
                other.send(.note("handler"))
                if (try? context.system.spawn { Puppet() }) != nil { other.send(.note("spawned")) }
                await withDiscardingTaskGroup { $0.addTask { other.send(.note("child")) } }
                await Task(executorPreference: executor(preference)) { other.send(.note("task")) }.value
                await Task {
                    withUnsafeCurrentTask { $0?.cancel() }
                    other.send(.note("cancelled task"))
                }.value
            }
        }
        _ = await begun.first(1)
        actor.kill()
        _ = try await actor.terminated()
        gate.open()
        #expect(await journal.first(2) == ["task", "cancelled task"])
        #expect(system.deadLetterCount == 2)
        await system.shutdown()
    }

    @Test("handlers on another executor get selfCall and AskCycle", .proves("task-12"), arguments: Preference.allCases)
    func cycles(preference: Preference) async throws {
        let first = try system.spawn { AsyncPuppet() }
        let second = try system.spawn { AsyncPuppet() }
        let begun = Journal<Void>()
        let errors = Journal<any Error>()
        for (asker, asked) in [(first, second), (second, first)] {
            asker.act { _ in
                await withTaskExecutorPreference(executor(preference)) {
                    journal.note(await askFailure { try await asker.ask { .count($0) } })
                    begun.note(())
                    _ = await begun.first(2)
                    do { _ = try await asked.ask(timeout: .seconds(20)) { .count($0) } } catch { errors.note(error) }
                }
            }
        }
        #expect(await journal.first(2) == ["selfCall", "selfCall"])
        #expect(await errors.first(1).first is AskCycle)
        await system.shutdown()
    }

    private struct Loader: AsyncBehavior {
        let sent: AsyncGate
        let journal: Journal<String>

        mutating func started(_ context: borrowing Context<String>) async {
            await withTaskExecutorPreference(globalConcurrentExecutor) {
                await sent.wait()
                context.myself.send("first")
            }
        }

        mutating func receive(_ text: consuming String, _ context: borrowing Context<String>) { journal.note(text) }
    }

    @Test("what started sends to its actor from another executor comes first", .proves("task-12", "start-2"))
    func started() async throws {
        let sent = AsyncGate()
        try system.spawn { Loader(sent: sent, journal: journal) }.send("second")
        sent.open()
        #expect(await journal.first(2) == ["first", "second"])
        await system.shutdown()
    }

    @Test("a cancellation handler may wait for a handler that uses its context", .proves("task-12"))
    func cancellation() async throws {
        let actor = try system.spawn(options: SpawnOptions(shutdown: .infinite, onStop: .cancelHandler)) {
            AsyncPuppet()
        }
        let isCancelling = DispatchSemaphore(value: 0)
        let hasCalled = DispatchSemaphore(value: 0)
        let wait: @Sendable (DispatchSemaphore) -> Void = { journal.note("\($0.wait(timeout: .now() + 45))") }
        actor.act { context in
            await withTaskExecutorPreference(globalConcurrentExecutor) {
                await withTaskCancellationHandler {
                    context.myself.stop()
                    wait(isCancelling)
                    _ = context.children
                    hasCalled.signal()
                } onCancel: {
                    isCancelling.signal()
                    wait(hasCalled)
                }
            }
        }
        #expect(await journal.first(2, within: 60) == ["success", "success"])
        await system.shutdown()
    }

    @Test("child tasks take turns, even after a call of a Swift actor", .proves("task-13"))
    func turns() async throws {
        let actor = try system.spawn { AsyncPuppet() }
        let shared = Program.SwiftActor()
        let sibling = DispatchSemaphore(value: 0)
        let awaitSibling: @Sendable () -> Void = { journal.note("\(sibling.wait(timeout: .now() + 0.3))") }
        actor.act { _ in
            await shared.run { _ in }
            await withDiscardingTaskGroup { group in
                group.addTask { sibling.signal() }
                awaitSibling()
            }
        }
        #expect(await journal.first(1) == ["timedOut"])
        await system.shutdown()
    }

    @Test("child tasks run in parallel on another executor", .proves("task-13"), arguments: Preference.allCases)
    func parallel(preference: Preference) async throws {
        let actor = try system.spawn { AsyncPuppet() }
        let child = DispatchSemaphore(value: 0)
        let awaitChild: @Sendable () -> Void = { journal.note("\(child.wait(timeout: .now() + 45))") }
        actor.act { _ in
            await withDiscardingTaskGroup { group in
                group.addTask(executorPreference: executor(preference)) { child.signal() }
                awaitChild()
            }
        }
        #expect(await journal.first(1, within: 60) == ["success"])
        await system.shutdown()
    }
}
