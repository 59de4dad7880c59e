import Conclave
import ConclaveActorSimulation
import ConclaveTestSupport
import Synchronization
import Testing

/// The library's own patterns, with interruptions inside of their actors.
@Suite(.admitted(.computing)) struct ExploredPatternTests {
    private final class Totals: Sendable { let saved = Mutex<[Int: Int]>([:]) }

    /// Saves its total when it ends, and loads it when it starts.
    private struct Counter: Behavior {
        enum Message: Sendable { case add, close, total(Reply<Int>) }
        let key: Int
        let totals: Totals
        var total = 0

        mutating func started(_ context: borrowing Context<Message>) { total = totals.saved.withLock { $0[key] ?? 0 } }

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch message {
            case .add: total += 1
            case .close: context.stop()
            case .total(let reply): reply(total)
            }
        }

        func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
            totals.saved.withLock { $0[key] = total }
        }
    }

    /// Runs `client` in three tasks at once.
    private static func clients(_ client: @escaping @Sendable (Int) async throws -> Void) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            for number in 0..<3 { group.addTask { try await client(number) } }
            try await group.waitForAll()
        }
    }

    @Test("keyed actors lose no message while idle ones stop")
    func keyedActors() throws {
        try exploreCorrect { simulation in
            let system = try simulation.machine("app") { _ in }.system
            let totals = Totals()
            let counters = try system.spawn {
                KeyedActors(idleTime: .milliseconds(10)) { (key: Int) in Counter(key: key, totals: totals) }
            }
            try simulation.run {
                try await Self.clients { client in
                    for round in 0..<4 {
                        counters.send(.to(round % 2, .add))
                        await simulation.sleep(for: .milliseconds(10 * ((client + round) % 3)))
                    }
                }
                for key in 0..<2 where try await counters.ask(key, { .total($0) }) != 6 { throw CheckFailure("lost") }
            }
        }
    }

    @Test("a pool answers every job, although its workers fail")
    func pool() throws {
        try exploreCorrect { simulation in
            simulation.allowFailures { _, error in error is CheckFailure }
            let system = try simulation.machine("app") { _ in }.system
            let attempts = Totals()
            let pool = try WorkerPool(workers: 2, in: system, options: PoolOptions(retries: 1)) {
                (job: Int) async throws in
                if job == 1, attempts.saved.withLock({ $0.updateValue(1, forKey: job) }) == nil {
                    throw CheckFailure("once")
                }
                return job * 2
            }
            try simulation.run {
                try await Self.clients { if try await pool.submit($0) != $0 * 2 { throw CheckFailure("wrong answer") } }
                try await pool.drain()
            }
        }
    }

    @Test("an agent, a topic and a group lose nothing")
    func agentTopicAndGroup() throws {
        try exploreCorrect { simulation in
            let system = try simulation.machine("app") { _ in }.system
            let agent = Agent(0, in: system)
            let topic = Topic<Int>()
            let group = Group<Counter.Message>()
            let counters = try (0..<2).map { key in try system.spawn { Counter(key: key, totals: Totals()) } }
            for counter in counters {
                topic.subscribe(counter) { _ in .add }
                group.join(counter)
            }
            try simulation.run {
                try await Self.clients { number in
                    agent.send { $0 += 1 }
                    topic.publish(number)
                    group.broadcast(.add)
                }
                if try await agent.get() != 3 { throw CheckFailure("the agent lost an action") }
                for counter in counters where try await counter.ask({ .total($0) }) != 6 { throw CheckFailure("lost") }
            }
        }
    }

    @Test("senders that wait for capacity lose nothing in a bounded mailbox and a channel")
    func boundedQueues() throws {
        try exploreCorrect { simulation in
            let system = try simulation.machine("app") { _ in }.system
            let channel = Channel<Int>(capacity: 1)
            let options = SpawnOptions(mailbox: .bounded(1, overflow: .suspendSender))
            let counter = try system.spawn(options: options) { Counter(key: 0, totals: Totals()) }
            try simulation.run {
                try await Self.clients { number in
                    for _ in 0..<(number == 0 ? 4 : 2) {
                        if number == 0 { _ = try await channel.receive() } else { try await channel.send(number) }
                        try await counter.sendWhenRoom(.add)
                    }
                }
                if try await counter.ask({ .total($0) }) != 8 { throw CheckFailure("lost") }
            }
        }
    }

    /// Counts the ends of its two children, which it starts and kills at once.
    private struct Watcher: Behavior {
        var ends = 0

        mutating func receive(_ isEnd: consuming Bool, _ context: borrowing Context<Bool>) throws {
            if isEnd { return ends += 1 }
            for key in 0..<2 {
                let child = try context.spawn { Counter(key: key, totals: Totals()) }
                child.send(key == 0 ? .close : .add)
                child.kill()
                context.monitor(child) { _ in true }
            }
        }
    }

    @Test("each monitor fires once while its target stops or is killed")
    func monitors() throws {
        try exploreCorrect { simulation in
            let watcher = try simulation.machine("app") { _ in }.system.spawn { Watcher() }
            for _ in 0..<2 { watcher.send(false) }
            try simulation.advance(by: .seconds(1))
            if simulation.state(of: watcher, as: Watcher.self)?.ends != 4 { throw CheckFailure("not 4 ends") }
        }
    }

    @Test("every ask ends while its actor restarts and the system shuts down")
    func restartAndShutdown() throws {
        try exploreCorrect { simulation in
            let system = try simulation.machine("app") { _ in }.system
            let counter = try system.spawn(options: SpawnOptions(restart: .permanent)) {
                Counter(key: 0, totals: Totals())
            }
            try simulation.run(deadline: .seconds(4)) {
                try await Self.clients { number in
                    counter.send(.close)
                    if number == 2 { await system.shutdown() }
                    _ = try? await counter.ask { .total($0) }
                }
            }
        }
    }
}
