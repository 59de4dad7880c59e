import ConclaveTestSupport
import Dispatch
import Testing

@testable import Conclave

/// A handler and its child tasks take turns, however long one of them runs.
@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct HandlerTurnTests {
    enum Suspension: CaseIterable { case swiftActor, mainActor, otherExecutor, yield, sleep }

    private let system = ActorSystem("turns", workers: 2, failureOutput: .none)
    private let shared = Program.SwiftActor()
    private let journal = Journal<String>()
    private let gate = DispatchSemaphore(value: 0)

    /// Keeps the thread until other code opens the gate, and notes whether it did.
    private func block(seconds: Double = 0.3) { journal.note("\(gate.wait(timeout: .now() + seconds))") }

    /// The sleep waits for nothing. It is one more way in which Swift resumes a task.
    private func suspend(_ suspension: Suspension) async {
        switch suspension {
        case .swiftActor: await shared.run { _ in }
        case .mainActor: await MainActor.run {}
        case .otherExecutor: await withTaskExecutorPreference(globalConcurrentExecutor) { await Task.yield() }
        case .yield: await Task.yield()
        case .sleep: try? await Task.sleep(for: .milliseconds(1))
        }
    }

    @available(macOS 26, *)
    @Test("an immediate child task waits for its handler", .proves("task-13"), arguments: Suspension.allCases)
    func immediateChildWaits(suspension: Suspension) async throws {
        try system.spawn { AsyncPuppet() }.act { _ in
            await shared.run { _ in }
            await withDiscardingTaskGroup { group in
                group.addImmediateTask {
                    await suspend(suspension)
                    await Task.yield()
                    gate.signal()
                }
                block()
            }
        }
        #expect(await journal.first(1, within: 60) == ["timedOut"])
        await system.shutdown()
    }

    @available(macOS 26, *)
    @Test("a handler waits for its immediate child task", .proves("task-13"), arguments: Suspension.allCases)
    func handlerWaits(suspension: Suspension) async throws {
        let begun = AsyncGate()
        try system.spawn { AsyncPuppet() }.act { _ in
            await shared.run { _ in }
            await withDiscardingTaskGroup { group in
                group.addImmediateTask {
                    await suspend(suspension)
                    DispatchQueue.global().async { begun.open() }
                    block()
                }
                await begun.wait()
                gate.signal()
            }
        }
        #expect(await journal.first(1, within: 60) == ["timedOut"])
        await system.shutdown()
    }

    @Test("a child task runs while its sibling is inside a Swift actor", .proves("task-9"))
    func siblingInSwiftActor() async throws {
        let begun = AsyncGate()
        try system.spawn { AsyncPuppet() }.act { _ in
            await withDiscardingTaskGroup { group in
                group.addTask {
                    await begun.wait()
                    gate.signal()
                }
                group.addTask {
                    await shared.run { _ in
                        begun.open()
                        block(seconds: 45)
                    }
                }
            }
        }
        #expect(await journal.first(1, within: 60) == ["success"])
        await system.shutdown()
    }

    @Test("child tasks still take turns after a kill", .proves("task-13"))
    func killed() async throws {
        let actor = try system.spawn { AsyncPuppet() }
        let killAndBlock: @Sendable () -> Void = {
            actor.kill()
            block(seconds: 45)
            block()
        }
        actor.act { _ in
            await withDiscardingTaskGroup { group in
                group.addTask { killAndBlock() }
                group.addTask { journal.note("sibling") }
            }
        }
        _ = try await actor.terminated()
        gate.signal()
        #expect(await journal.first(3, within: 60) == ["success", "timedOut", "sibling"])
        await system.shutdown()
    }

    @Test("after a kill, a task that began on a global actor still takes turns", .proves("task-13"))
    func killedAfterGlobalActor() async throws {
        let actor = try system.spawn { AsyncPuppet() }
        let leave: @Sendable () async -> Void = { journal.note("sibling") }
        let begun = DispatchSemaphore(value: 0)
        let awaitSibling: @Sendable () -> Void = { begun.wait() }
        let begin: @Program.RealActor @Sendable () async -> Void = {
            awaitSibling()
            actor.kill()
            await leave()
        }
        let blockTwice: @Sendable () -> Void = {
            journal.note("blocks")
            begun.signal()
            block(seconds: 45)
            block()
        }
        actor.act { _ in
            await withDiscardingTaskGroup { group in
                group.addTask(operation: begin)
                group.addTask { blockTwice() }
            }
        }
        _ = try await actor.terminated()
        gate.signal()
        #expect(await journal.first(4, within: 60) == ["blocks", "success", "timedOut", "sibling"])
        await system.shutdown()
    }

    @Test("after a kill, a Swift actor passes a hung child task, but its caller waits", .proves("task-13"))
    func killedWithCall() async throws {
        let actor = try system.spawn { AsyncPuppet() }
        let killAndBlock: @Sendable () -> Void = {
            actor.kill()
            block(seconds: 45)
            block()
        }
        actor.act { _ in
            await withDiscardingTaskGroup { group in
                group.addTask { killAndBlock() }
                await shared.run { _ in gate.signal() }
                journal.note("handler")
            }
        }
        #expect(await journal.first(3, within: 60) == ["success", "timedOut", "handler"])
        await system.shutdown()
    }

    @Test("a stop cancels a handler whose child task blocks in a Swift actor", .proves("shape-5"))
    func stopped() async throws {
        let actor = try system.spawn(options: SpawnOptions(shutdown: .infinite, onStop: .cancelHandler)) {
            AsyncPuppet()
        }
        actor.act { _ in
            async let _: Void = shared.run { _ in
                actor.stop()
                block(seconds: 45)
            }
            try? await untilCancelled()
            gate.signal()
        }
        #expect(await journal.first(1, within: 60) == ["success"])
        await system.shutdown()
    }

    @Test("child tasks of an earlier message make no handler wait for the host's tasks", .proves("task-9"))
    func earlierMessage() async throws {
        let actor = try system.spawn { AsyncPuppet() }
        actor.act { _ in
            await withDiscardingTaskGroup { $0.addTask {} }
            actor.act { _ in
                await shared.run { isolated in
                    Task {
                        _ = isolated
                        block(seconds: 45)
                    }
                }
                gate.signal()
            }
        }
        #expect(await journal.first(1, within: 60) == ["success"])
        await system.shutdown()
    }
}
