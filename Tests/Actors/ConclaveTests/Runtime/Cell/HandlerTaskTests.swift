import ConclaveTestSupport
import Dispatch
import Testing

@testable import Conclave

/// Code belongs to a handler because of its task, whichever thread runs it.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct HandlerTaskTests {
    private let system = ActorSystem("tasks", failureOutput: .none)
    private let shared = Program.SwiftActor()
    private let journal = Journal<String>()

    private func announceAndBlock(at gate: DispatchSemaphore) {
        journal.note("blocks")
        journal.note("\(gate.wait(timeout: .now() + 45))")
    }

    @Test("tasks that share a Swift actor with a handler can ask its actor", .proves("task-11"))
    func sharedActor() async throws {
        let actor = try system.spawn { AsyncPuppet() }
        await withDiscardingTaskGroup { group in
            for _ in 0..<8 {
                group.addTask {
                    for _ in 0..<200 {
                        actor.act { _ in await shared.run { _ in } }
                        await shared.run { _ in
                            do { _ = try await actor.ask(timeout: .seconds(45)) { .count($0) } } catch {
                                journal.note("\(error)")
                            }
                        }
                    }
                }
            }
        }
        #expect(journal.entries == [])
        await system.shutdown()
    }

    @Test(
        "a handler does not wait for the Swift actor's next caller",
        .proves("task-11"),
        arguments: [ActorThreads.workers, .ownThread]
    )
    func nextCaller(threads: ActorThreads) async throws {
        let actor = try system.spawn(options: SpawnOptions(runsOn: threads)) { AsyncPuppet() }
        let gate = DispatchSemaphore(value: 0)
        let block: @Sendable () -> Void = { journal.note("\(gate.wait(timeout: .now() + 45))") }
        actor.act { _ in
            await shared.run { isolated in
                Task {
                    _ = isolated
                    block()
                }
            }
            gate.signal()
        }
        #expect(await journal.first(1, within: 60) == ["success"])
        await system.shutdown()
    }

    @Test(
        "a handler does not wait for a task that has left its Swift actor",
        .proves("task-9", "task-11"),
        arguments: [ActorThreads.workers, .ownThread]
    )
    func formerCaller(threads: ActorThreads) async throws {
        let actor = try system.spawn(options: SpawnOptions(runsOn: threads)) { AsyncPuppet() }
        let suspended = Journal<CheckedContinuation<Void, Never>>()
        let gate = DispatchSemaphore(value: 0)
        let block: @Sendable () -> Void = { journal.note("\(gate.wait(timeout: .now() + 45))") }
        Task.detached {
            await shared.suspend(suspended.note)
            suspended.entries.last?.resume()
            block()
        }
        let task = try #require(await suspended.first(1).first)
        actor.act { _ in
            await shared.suspend { handler in
                suspended.note(handler)
                task.resume()
            }
            gate.signal()
        }
        #expect(await journal.first(1, within: 60) == ["success"])
        try await actor.settle()
        await system.shutdown()
    }

    @Test("a stop does not wait for the Swift actor's next caller", .proves("task-9", "shape-5"))
    func stopBesideNextCaller() async throws {
        // A kill would cancel the handler too.
        let actor = try system.spawn(options: SpawnOptions(shutdown: .infinite, onStop: .cancelHandler)) {
            AsyncPuppet()
        }
        let suspended = Journal<CheckedContinuation<Void, Never>>()
        let gate = DispatchSemaphore(value: 0)
        let block: @Sendable () -> Void = {
            actor.stop()
            journal.note("\(gate.wait(timeout: .now() + 45))")
        }
        actor.act { _ in
            await withTaskCancellationHandler {
                await shared.run { isolated in
                    Task {
                        _ = isolated
                        block()
                    }
                    await isolated.suspend(suspended.note)
                }
            } onCancel: {
                gate.signal()
            }
        }
        #expect(await journal.first(1, within: 60) == ["success"])
        await suspended.first(1).first?.resume()
        await system.shutdown()
    }

    @Test("after a kill, a handler's call of a Swift actor passes its hung child task", .proves("task-9", "stop-6"))
    func hungBeforeSwiftActor() async throws {
        let actor = try system.spawn { AsyncPuppet() }
        let gate = DispatchSemaphore(value: 0)
        actor.act { _ in
            await withDiscardingTaskGroup { group in
                group.addTask { announceAndBlock(at: gate) }
                await shared.run { _ in }
            }
        }
        _ = await journal.first(1)
        actor.kill()
        await shared.run { _ in gate.signal() }
        #expect(await journal.first(2, within: 60) == ["blocks", "success"])
        await system.shutdown()
    }

    @Test("a child task's call of an idle Swift actor does not wait for a slow sibling", .proves("task-9"))
    func slowSibling() async throws {
        let unwatched = ActorSystem("unwatched", workers: 2, watchdog: nil)
        let gate = DispatchSemaphore(value: 0)
        try unwatched.spawn { AsyncPuppet() }.act { _ in
            await withDiscardingTaskGroup { group in
                for _ in 0..<3 { group.addTask { await shared.run { _ in } } }
                group.addTask { announceAndBlock(at: gate) }
            }
        }
        _ = await journal.first(1)
        await shared.run { _ in gate.signal() }
        #expect(await journal.first(2, within: 60) == ["blocks", "success"])
        await unwatched.shutdown()
        await system.shutdown()
    }

    @Test("child tasks that call a Swift actor in a loop leave turns for their handler", .proves("task-13"))
    func callsInLoop() async throws {
        let calls = Journal<Void>()
        try system.spawn { AsyncPuppet() }.act { _ in
            await withDiscardingTaskGroup { group in
                for _ in 0..<3 {
                    group.addTask { while !Task.isCancelled { await shared.run { _ in calls.note(()) } } }
                }
                for _ in 0..<100 { await Task.yield() }
                group.cancelAll()
            }
            journal.note("ended")
        }
        #expect(await journal.first(1) == ["ended"])
        #expect(calls.count >= 3)
        await system.shutdown()
    }

    @Test("a handler's call of an idle Swift actor runs on the system's workers", .proves("task-9", "task-11"))
    func workers() async throws {
        try system.spawn { AsyncPuppet() }.act { _ in
            await shared.run { _ in journal.note("\(ThreadState.current.pointee.worker != nil)") }
        }
        #expect(await journal.first(1) == ["true"])
        await system.shutdown()
    }

    @Test("a handler that asks its own actor from a Swift actor gets selfCall", .proves("task-11", "ask-8"))
    func selfCall() async throws {
        let actor = try system.spawn { AsyncPuppet() }
        let onMainActor: @MainActor () async throws -> Int = { try await actor.ask { .count($0) } }
        actor.act { _ in
            journal.note(await askFailure { try await onMainActor() })
            await shared.run { _ in
                do { _ = try await actor.ask { .count($0) } } catch { journal.note("\(error)") }
            }
            Task { journal.note(await "\((try? actor.ask(timeout: .seconds(45)) { .count($0) }) != nil)") }
        }
        #expect(await journal.first(3) == ["selfCall", "an actor cannot ask itself", "true"])
        await system.shutdown()
    }

    @Test("after a kill, only the handler's own sends from a Swift actor are lost", .proves("task-11", "stop-6"))
    func killed() async throws {
        let actor = try system.spawn { AsyncPuppet() }
        let other = try system.spawn { Puppet(journal) }
        let begun = Journal<Void>()
        actor.act { context in
            begun.note(())
            await Task { _ = try? await actor.terminated() }.value
            await MainActor.run { other.send(.note("handler")) }
            await shared.run { isolated in
                other.send(.note("handler"))
                Task {
                    _ = isolated
                    other.send(.note("task"))
                }
            }
        }
        _ = await begun.first(1)
        actor.kill()
        #expect(await journal.first(1) == ["task"])
        #expect(system.deadLetterCount == 2)
        await system.shutdown()
    }

    private struct Loader: AsyncBehavior {
        let shared: Program.SwiftActor
        let journal: Journal<String>

        mutating func started(_ context: borrowing Context<String>) async {
            await shared.run { [myself = context.myself] _ in myself.send("first") }
            context.myself.send("second")
        }

        mutating func receive(_ text: consuming String, _ context: borrowing Context<String>) { journal.note(text) }
    }

    @Test("what started sends to its actor from a Swift actor comes first", .proves("task-11", "start-2"))
    func started() async throws {
        try system.spawn { Loader(shared: shared, journal: journal) }.send("third")
        #expect(await journal.first(3) == ["first", "second", "third"])
        await system.shutdown()
    }
}
