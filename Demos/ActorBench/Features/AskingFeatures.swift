// Features that return an answer.

import Conclave
import Foundation

extension Features {
    static var requests: [[Benchmark]] {
        rows(
            "an actor has N requests open; plain: a send and a send back",
            sizes: [1, 64],
            plain: { trial in
                let echo = try trial.echo()
                return try await trial.request { echo.send(.send($0, to: $1.myself)) }
            },
            [
                Feature("context-ask", 50_000) { trial in
                    let echo = try trial.echo()
                    return try await trial.request { value, context in context.ask(echo, { .ask(value, $0) }, answer) }
                },
                Feature("context-ask-holding", 50_000) { trial in
                    let echo = try trial.echo()
                    return try await trial.request { value, context in
                        context.ask(echo, holdingMailbox: true, { .ask(value, $0) }, answer)
                    }
                },
                Feature("context-ask-keyed", 20_000) { trial in
                    let keys = try trial.keyedEchoes()
                    return try await trial.request { value, context in
                        context.ask(keys, { .to(value.number % trial.size, .ask(value, $0)) }, answer)
                    }
                },
                Feature("context-submit", 10_000) { trial in
                    let pool = try WorkerPool(in: trial.system) { (job: Value) in job }
                    return try await trial.request { $1.submit($0, to: pool, answer) }
                },
                Feature("context-run", 5_000) { trial in
                    try await trial.request { value, context in context.run({ value }, then: answer) }
                },
            ]
        )
    }

    static var awaitedRequests: [[Benchmark]] {
        rows(
            "N callers each wait for one answer at a time; plain: N actors, with a send and a send back",
            sizes: [1, 64],
            plain: { trial in
                let echo = try trial.echo()
                let tally = trial.tally(trial.share, copies: trial.size)
                let share = trial.share
                let callers = try (0..<trial.size).map { _ in
                    try trial.system.spawn {
                        Value.Stepper(tally: tally) { value, tally, context in
                            if value.number > 0 { tally.add(value) }
                            guard value.number < share else { return }
                            echo.send(.send(Value(number: value.number + 1), to: context.myself))
                        }
                    }
                }
                return await trial.time { for caller in callers { caller.send(Value(number: 0)) } }
            },
            asks + otherAwaitedRequests
        )
    }

    private static var asks: [Feature] {
        [
            Feature("ask", 10_000) { trial in
                let echo = try trial.echo()
                return try await trial.callFromTasks { value in try await echo.ask { .ask(value, $0) } }
            },
            Feature("ask-on-executor", 10_000) { trial in
                let echo = try trial.echo()
                return try await trial.callFromTasks(on: trial.system.taskExecutor) { value in
                    try await echo.ask { .ask(value, $0) }
                }
            },
            Feature("ask-borrowing", 10_000) { trial in
                let echo = try trial.echo(SpawnOptions(borrowsTaskThreads: true))
                return try await trial.callFromTasks { value in try await echo.ask { .ask(value, $0) } }
            },
            Feature("ask-in-handler", 10_000) { trial in
                let echo = try trial.echo()
                return try await trial.callFromHandlers { value, tally, _ in
                    tally.add(try await echo.ask { .ask(value, $0) })
                }
            },
            Feature("ask-key", 5_000) { trial in
                let keys = try trial.keyedEchoes()
                return try await trial.callFromTasks { value in
                    try await keys.ask(value.number % trial.size) { .ask(value, $0) }
                }
            },
            Feature("ask-blocking", 2_000) { trial in
                let echo = try trial.echo()
                return await trial.callFromThreads { value in try echo.askBlocking { .ask(value, $0) } }
            },
        ]
    }

    private static var otherAwaitedRequests: [Feature] {
        [
            Feature("agent-ask", 5_000) { trial in
                let agent = Agent(0, in: trial.system)
                return try await trial.callFromTasks { value in try await agent.ask { _ in value } }
            },
            Feature("agent-get", 5_000) { trial in
                let agent = Agent(Value(number: 1), in: trial.system)
                return try await trial.callFromTasks { Value(number: try await agent.get().number * $0.number) }
            },
            Feature("agent-get-blocking", 2_000) { trial in
                let agent = Agent(Value(number: 1), in: trial.system)
                return await trial.callFromThreads { Value(number: try agent.getBlocking().number * $0.number) }
            },
            Feature("agent-snapshot", 50_000) { trial in
                let agent = Agent(Value(number: 1), in: trial.system)
                return try await trial.callFromTasks { Value(number: agent.snapshot.number * $0.number) }
            },
            Feature("agent-settled", 5_000) { trial in
                let agent = Agent(Value(number: 1), in: trial.system)
                return try await trial.callFromTasks { await agent.settled() ? $0 : Value(number: 0) }
            },
            Feature("pool-submit", 5_000) { trial in
                let pool = try WorkerPool(in: trial.system) { (job: Value) in job }
                return try await trial.callFromTasks { try await pool.submit($0) }
            },
            Feature("pool-submit-async", 5_000) { trial in
                let pool = try WorkerPool(in: trial.system) { (job: Value) async in job }
                return try await trial.callFromTasks { try await pool.submit($0) }
            },
            Feature("context-sleep", 640) { trial in
                try await trial.callFromHandlers { value, tally, context in
                    try await context.sleep(for: .microseconds(1))
                    tally.add(value)
                }
            },
        ]
    }

    private static func answer(_ result: Result<Value, any Error>) -> Value {
        switch result {
        case .success(let value): value
        case .failure(let error): complain("actor-bench: a request has failed: \(error)")
        }
    }
}

extension Trial {
    /// Times an actor that keeps `size` requests open. `begin` must make the actor receive its value.
    func request(_ begin: @escaping @Sendable (Value, borrowing Context<Value>) throws -> Void) async throws -> Double {
        try await timeActor(tally(count)) { context in
            for number in 1...size { try begin(Value(number: number), context) }
        } step: { [size] value, tally, context in
            tally.add(value)
            if value.number + size <= tally.count { try begin(Value(number: value.number + size), context) }
        }
    }

    /// Times `size` tasks, each of which calls with the values of its share. `call` must return its value.
    func callFromTasks(
        on executor: (any TaskExecutor)? = nil,
        _ call: @escaping @Sendable (Value) async throws -> Value
    ) async throws -> Double {
        let empty = tally(share, copies: size)
        return try await time {
            try await withThrowingDiscardingTaskGroup { group in
                for _ in 0..<size {
                    group.addTask(executorPreference: executor) {
                        var tally = empty
                        for number in 1...share { tally.add(try await call(Value(number: number))) }
                    }
                }
            }
        }
    }

    fileprivate func callFromHandlers(_ step: @escaping AsyncStep<Value>) async throws -> Double {
        let tally = tally(share, copies: size)
        let callers = try (0..<size).map { _ in try system.spawn { Value.AsyncStepper(tally: tally, step: step) } }
        return await time { for number in 1...share { for caller in callers { caller.send(Value(number: number)) } } }
    }

    fileprivate func callFromThreads(_ call: @escaping @Sendable (Value) throws -> Value) async -> Double {
        let empty = tally(share, copies: size)
        return await time {
            for _ in 0..<size {
                Thread.detachNewThread {
                    defer { withExtendedLifetime(latch) {} }
                    var tally = empty
                    for number in 1...share { tally.add((try? call(Value(number: number))) ?? Value(number: 0)) }
                }
            }
        }
    }

    fileprivate func keyedEchoes() throws -> ActorRef<KeyedMessage<Int, EchoRequest<Value>>> {
        try system.spawn { KeyedActors(idleTime: .seconds(600)) { (_: Int) in Value.Echo() } }
    }
}
