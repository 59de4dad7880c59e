import ConclaveTestSupport
import Dispatch
import Synchronization
import Testing

@testable import Conclave

/// The callers of an asynchronous actor with a backlog are resumed by a task, and must not notice that.
@Suite(.admitted(.alone), .timeLimit(.minutes(3))) struct ResumeQueueTests {
    /// A task never spins for an actor with a bounded mailbox.
    private static var withoutSpin: SpawnOptions { SpawnOptions(mailbox: .bounded(10, overflow: .rejectNewest)) }

    /// Asks an actor that waits in a handler.
    nonisolated(nonsending) private static func askBusyActor<Value: Sendable>(
        in system: ActorSystem,
        suspends: Bool = true,
        _ handle: @escaping @Sendable (Reply<Value>, borrowing Context<AsyncPuppet.Message>) -> Void
    ) async throws -> Value {
        let actor = try system.spawn(options: withoutSpin) { AsyncPuppet() }
        let gate = AsyncGate()
        actor.act { _ in await gate.wait() }
        try await waitUntil { @Sendable in actor.cell.takesOnlySystemMail.load(ordering: .relaxed) }
        return try await actor.ask(timeout: .seconds(100)) { reply in
            gate.open()
            return .act { context in
                if suspends { await Task.yield() }
                handle(reply, context)
            }
        }
    }

    nonisolated(nonsending) private static func usesQueue(in system: ActorSystem, suspends: Bool = true) async throws
        -> Bool
    {
        try await askBusyActor(in: system, suspends: suspends) { reply, _ in
            reply(queue(for: reply) != nil)
        }
    }

    private static func queue<Value>(for reply: Reply<Value>) -> ResumeQueue? {
        (reply.token.promise as? AwaitedAsk)?.globalPriority.flatMap(ThreadState.current.resumeQueue)
    }

    @Test("a reply leaves its caller to the queue's task")
    func queuedCaller() async throws {
        let system = ActorSystem("queued")
        let counts = Journal<Int?>()
        let caller = Task.detached(priority: .high) {
            try await Self.askBusyActor(in: system) { (reply: Reply<Int>, _) in
                let queue = Self.queue(for: reply)
                // The test starts the queue's task itself, after it has counted the callers.
                queue?.state.withLock { $0.hasTask = true }
                reply(7)
                counts.note(queue?.state.withLock { $0.callers.count })
                Task.detached { await queue?.resumeAll() }
            }
        }
        #expect(try await caller.value == 7)
        #expect(await counts.first(1) == [1])
        await system.shutdown()
    }

    @Test("the caller of an idle actor is resumed directly")
    func idleActor() async throws {
        let system = ActorSystem("idle")
        let actor = try system.spawn(options: Self.withoutSpin) { AsyncPuppet() }
        let caller = Task.detached(priority: .high) {
            try await actor.ask(timeout: .seconds(100)) { (reply: Reply<Bool>) in
                .act { _ in
                    await Task.yield()
                    reply(Self.queue(for: reply) != nil)
                }
            }
        }
        #expect(try await caller.value == false)
        await system.shutdown()
    }

    @Test("a spinning caller does not take its own request for a backlog")
    func spinningCaller() async throws {
        let system = ActorSystem("spinning", workers: 2, watchdog: nil)
        // A task spins only while a worker is awake, and skips up to 255 spins after failed ones.
        let keepsAwake = DispatchSemaphore(value: 0)
        try system.spawn { Puppet() }.act { _ in keepsAwake.wait() }
        for _ in 0..<256 {
            let actor = try system.spawn { AsyncPuppet() }
            let gate = AsyncGate()
            let ask = try AwaitedAsk.begin(asking: actor.cell)
            ask.timeoutBeforeTimer = .milliseconds(1)
            await ask.wait(isSent: false) { _ in
                actor.act { _ in await gate.wait() }
                while !actor.cell.takesOnlySystemMail.load(ordering: .relaxed) {}
            }
            #expect(ask.globalPriority == nil)
            gate.open()
        }
        keepsAwake.signal()
        await system.shutdown()
    }

    @Test("only callers on the global executor wait for that executor", .proves("task-9"))
    func executors() async throws {
        let system = ActorSystem("executors")
        #expect(try await Task.detached(priority: .high) { try await Self.usesQueue(in: system) }.value)
        let onMain = Task { @MainActor in try await Self.usesQueue(in: system) }
        let onWorkers = Task(executorPreference: system.taskExecutor) { try await Self.usesQueue(in: system) }
        #expect(try await onMain.value == false)
        #expect(try await onWorkers.value == false)
        await system.shutdown()
    }

    @Test("a handler that was never suspended resumes its caller itself")
    func quickHandler() async throws {
        let system = ActorSystem("quick")
        let caller = Task.detached(priority: .high) { try await Self.usesQueue(in: system, suspends: false) }
        #expect(try await caller.value == false)
        await system.shutdown()
    }

    @Test("a reply arrives while the handler that has sent it blocks", .proves("ask-1"))
    func blockedHandler() async throws {
        let system = ActorSystem("blocked", workers: 1, watchdog: nil)
        let gate = DispatchSemaphore(value: 0)
        let caller = Task.detached(priority: .high) {
            defer { gate.signal() }
            return try await Self.askBusyActor(in: system) { (reply: Reply<Int>, _) in
                reply(7)
                gate.wait()
            }
        }
        #expect(try await caller.value == 7)
        await system.shutdown()
    }

    @Test("a reply arrives although its actor is killed right after it", .proves("ask-1"))
    func killedActor() async throws {
        let system = ActorSystem("killed", failureOutput: .none)
        let caller = Task.detached(priority: .high) {
            try await Self.askBusyActor(in: system) { (reply: Reply<Int>, context) in
                reply(7)
                context.myself.kill()
            }
        }
        #expect(try await caller.value == 7)
        await system.shutdown()
    }

    @Test("each caller gets its own answers, at any priority", .proves("ask-1"))
    func manyCallers() async throws {
        let system = ActorSystem("many")
        let actor = try system.spawn { AsyncPuppet() }
        let priorities: [TaskPriority] = [.high, .medium, .low]
        try await withThrowingDiscardingTaskGroup { group in
            for caller in 0..<30 {
                group.addTask(priority: priorities[caller % priorities.count]) {
                    for number in 1000 * caller..<1000 * caller + 200 {
                        let answer = try await actor.ask(timeout: .seconds(100)) { (reply: Reply<Int>) in
                            .act { _ in
                                await Task.yield()
                                reply(number)
                            }
                        }
                        #expect(answer == number)
                    }
                }
            }
        }
        await system.shutdown()
    }
}
