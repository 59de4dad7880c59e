import Conclave
import ConclaveTestSupport
import Dispatch
import Testing

/// With default settings, an asking task and the handler are independent of each other.
@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct AskIsolationTests {
    /// Starts a task that first makes many quick asks. An actor's past must not change how it is asked.
    private static func caller<Value: Sendable>(
        of actor: ActorRef<Puppet.Message>,
        on executor: (any TaskExecutor)?,
        _ body: @escaping @Sendable () async throws -> Value
    ) -> Task<Value, any Error> {
        Task(executorPreference: executor) {
            for _ in 0..<200 { try await actor.settle() }
            return try await body()
        }
    }

    @Test("an ask times out while its handler hangs", .proves("task-3"), arguments: [false, true])
    func timeout(isOnExecutor: Bool) async throws {
        let system = ActorSystem("timeout", failureOutput: .none)
        let actor = try system.spawn { Puppet() }
        let gate = DispatchSemaphore(value: 0)
        let caller = Self.caller(of: actor, on: isOnExecutor ? system.taskExecutor : nil) {
            await askFailure {
                try await actor.ask(timeout: .milliseconds(1)) { (reply: Reply<Int>) in
                    .act { _ in
                        gate.wait()
                        reply(1)
                    }
                }
            }
        }
        #expect(try await caller.value == "timeout")
        gate.signal()
        await system.shutdown()
    }

    @Test(
        "a cancelled ask ends while its handler hangs, and the actor lives on",
        .proves("task-3"),
        arguments: [false, true]
    )
    func cancellation(isOnExecutor: Bool) async throws {
        let system = ActorSystem("cancellation", failureOutput: .none)
        let actor = try system.spawn { Puppet() }
        let gate = DispatchSemaphore(value: 0)
        let begun = Journal<Int>()
        let caller = Self.caller(of: actor, on: isOnExecutor ? system.taskExecutor : nil) {
            await askFailure {
                try await actor.ask(timeout: .seconds(600)) { (reply: Reply<Int>) in
                    .act { _ in
                        begun.note(1)
                        gate.wait()
                        try Task.checkCancellation()
                        reply(1)
                    }
                }
            }
        }
        _ = await begun.first(1)
        caller.cancel()
        #expect(try await caller.value == "CancellationError")
        gate.signal()
        try await actor.settle()
        #expect(system.counts.failures == 0)
        await system.shutdown()
    }

    @Test("a handler sees nothing of the task that asks", .proves("task-3"), arguments: [false, true])
    func taskLocals(isOnExecutor: Bool) async throws {
        let system = ActorSystem("locals")
        let actor = try system.spawn { Puppet() }
        let caller = Self.caller(of: actor, on: isOnExecutor ? system.taskExecutor : nil) {
            try await Caller.$name.withValue("caller") {
                var seen: Set<String?> = []
                for _ in 0..<200 { seen.insert(try await actor.ask { reply in .act { _ in reply(Caller.name) } }) }
                return seen
            }
        }
        #expect(try await caller.value == [nil])
        await system.shutdown()
    }
}

private enum Caller {
    @TaskLocal static var name: String?
}
