import ConclaveTestSupport
import Testing

@testable import Conclave

/// Pools, keyed actors and channels under load from many tasks.
@Suite(.admitted(.alone), .timeLimit(.minutes(30))) struct PatternStressTests {
    /// The three tests share the suite's time.
    private let end = ContinuousClock.now + stressDuration(testSize(quick: 0.6, full: 3)) / 3

    @Test("each job of a pool ends, and runs at most once, while workers are killed")
    func pool() async throws {
        var random = TestRandom.seeded()
        repeat {
            try await poolRound(awaits: Bool.random(using: &random), drains: Bool.random(using: &random))
        } while ContinuousClock.now < end
    }

    private func poolRound(awaits: Bool, drains: Bool) async throws {
        let system = ActorSystem("pool", workers: 3, failureOutput: .none)
        let options = PoolOptions(intensity: RestartIntensity(.max, per: .nanoseconds(1)))
        let runs = Journal<Int>()
        let work: @Sendable (Int) throws -> Int = { job in
            runs.note(job)
            if job % 13 == 0 { throw Planned() }
            return -job
        }
        let awaitingWork: @Sendable (Int) async throws -> Int = { job in
            if job % 5 == 0 { await Task.yield() }
            return try work(job)
        }
        let pool =
            awaits
            ? try WorkerPool(workers: 3, in: system, options: options, perform: awaitingWork)
            : try WorkerPool(workers: 3, in: system, options: options, perform: work)
        let submit: @Sendable (Int) async -> Void = { job in
            let outcome = await askFailure { try await pool.submit(job, timeout: .seconds(45)) }
            let isExpected = outcome == "answered: \(-job)" || outcome == "PoolError"
            #expect(isExpected, "\(outcome)")
        }
        await withTaskGroup(of: Void.self) { group in
            for task in 0..<8 {
                group.addTask {
                    for job in 100 * task..<100 * task + 40 {
                        if job % 11 == 0 { pool.ref.cell.childTable?.takeUnretainedValue().last?.kill() }
                        await submit(job)
                    }
                }
            }
        }
        // A worker that had lost track of its job would keep the pool from draining.
        if drains { try await pool.drain() }
        await system.shutdown()
        #expect(Set(runs.entries).count == runs.count)
        #expect(system.liveTimerCount == 0)
    }

    @Test("keyed actors that end at random get all mail in order, also in a shutdown")
    func keyed() async throws {
        var random = TestRandom.seeded()
        repeat { try await keyedRound(seed: random.next()) } while ContinuousClock.now < end
    }

    private func keyedRound(seed: UInt64) async throws {
        let system = ActorSystem("keyed", workers: 3, failureOutput: .none)
        let received = Journal<Int>()
        let options = SpawnOptions(shutdown: .infinite)
        let actors = try system.spawn {
            KeyedActors(idleTime: .microseconds(200), limit: 6, options: options) { (_: Int) in Puppet() }
        }
        await withTaskGroup(of: Void.self) { group in
            for sender in 0..<4 {
                group.addTask {
                    var random = TestRandom(seed: seed &+ UInt64(sender))
                    for number in 100 * sender..<100 * sender + 100 {
                        let fate = Int.random(in: 0..<12, using: &random)
                        let act: Puppet.Act = { context in
                            received.note(number)
                            if fate == 0 { context.stop() }
                            if fate == 1 { throw Planned() }
                        }
                        actors.send(.act(act), to: number % 10)
                        if fate == 2 { await Task.yield() }
                    }
                }
            }
        }
        await system.shutdown()
        let streams = Dictionary(grouping: received.entries) { $0 / 100 * 10 + $0 % 10 }
        let isOrdered = streams.values.allSatisfy { $0 == $0.sorted() }
        #expect(received.count == 400)
        #expect(isOrdered)
        #expect(system.deadLetterCount == 0)
    }

    @Test("channels with large buffers pass on each value once and in order")
    func channels() async throws {
        repeat { try await channelRound() } while ContinuousClock.now < end
    }

    private func channelRound() async throws {
        let inputs = (0..<3).map { _ in Channel<Int>(capacity: 16) }
        let output = Channel<Int>(capacity: 16)
        await withThrowingTaskGroup(of: Void.self) { group in
            for (first, input) in inputs.enumerated() {
                group.addTask {
                    for number in stride(from: first, to: 3000, by: 3) { try await input.send(number) }
                    input.close()
                }
            }
            group.addTask {
                let cases = inputs.map { SelectCase.receive(from: $0) { $0 } }
                while let number = try await select(fairly: cases) { try await output.send(number) }
                output.close()
            }
            var next = [0, 1, 2]
            for await number in output where number == next[number % 3] { next[number % 3] += 3 }
            #expect(next == [3000, 3001, 3002])
        }
    }
}
