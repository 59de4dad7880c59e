import Conclave
import ConclaveTestSupport
import Testing

/// Workers that open a connection at their start, while that is not possible.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct PoolOutageTests {
    private struct Client: AsyncPoolWorker {
        /// Waits at the gate, if the job has one, and ignores cancellation.
        func perform(_ gate: AsyncGate?) async -> Int {
            await gate?.wait()
            return 1
        }
    }

    private let world = SteppedWorld()
    /// The last entry counts.
    private let isDown = Journal<Bool>()
    private let refusals = Counter()
    private let results = Journal<String>()
    private let gate = AsyncGate()
    private let submitter: ActorRef<Puppet.Message>

    init() throws { submitter = try world.system.spawn { [results] in Puppet(results) } }

    private func makePool(workers: Int, retries: Int = 0) throws -> WorkerPool<AsyncGate?, Int> {
        var options = PoolOptions(retries: retries, intensity: RestartIntensity(5, per: .seconds(100)))
        options.jobTimeLimit = .seconds(1)
        return try WorkerPool(workers: workers, in: world.system, options: options) { [isDown, refusals] in
            guard isDown.entries.last == true else { return Client() }
            refusals.up()
            throw Planned()
        }
    }

    private func submit(_ job: AsyncGate?, to pool: WorkerPool<AsyncGate?, Int>) {
        submitter.act { $0.submit(job, to: pool, timeout: .seconds(600)) { .note(describe($0)) } }
        world.settle()
    }

    private func pass(seconds: Int) { for _ in 0..<seconds * 100 { world.advance(by: .milliseconds(10)) } }

    /// One job hangs, so its worker is killed, and no new one can start for the rest of 30 s.
    private func loseWorker(of pool: WorkerPool<AsyncGate?, Int>) {
        isDown.note(true)
        submit(gate, to: pool)
        pass(seconds: 30)
    }

    private func finish() async {
        gate.open()
        await world.shutdown()
    }

    @Test("a worker that cannot start backs off, while the others run the jobs", .proves("pool-4", "pool-1"))
    func outage() async throws {
        let pool = try makePool(workers: 2)
        loseWorker(of: pool)
        #expect((30...45).contains(refusals.value))
        for _ in 0..<3 { submit(nil, to: pool) }
        #expect(results.entries == ["PoolError", "1", "1", "1"])
        isDown.note(false)
        pass(seconds: 1)
        // Both workers take jobs again.
        submit(gate, to: pool)
        submit(nil, to: pool)
        #expect(results.entries == ["PoolError", "1", "1", "1", "1"])
        await finish()
    }

    @Test("a pool without a running worker keeps its jobs until one starts", .proves("pool-4"))
    func noWorker() async throws {
        let pool = try makePool(workers: 1)
        loseWorker(of: pool)
        submit(nil, to: pool)
        #expect(results.entries.dropFirst().isEmpty)
        isDown.note(false)
        pass(seconds: 1)
        #expect(results.entries.dropFirst() == ["1"])
        await finish()
    }

    @Test("the job of a worker that cannot start is retried on another", .proves("pool-3", "pool-4"))
    func retry() async throws {
        let pool = try makePool(workers: 2, retries: 1)
        isDown.note(true)
        submit(gate, to: pool)
        pass(seconds: 2)
        #expect(refusals.value > 0)
        gate.open()
        try await waitUntil {
            world.settle()
            return results.count == 1
        }
        #expect(results.entries == ["1"])
        await finish()
    }

    @Test("a failed first start is thrown", .proves("start-1"))
    func firstStart() async throws {
        isDown.note(true)
        #expect(throws: Planned.self) { try makePool(workers: 2) }
        pass(seconds: 1)
        #expect(refusals.value == 1)
        await finish()
    }
}
