import Conclave
import ConclaveTestSupport
import Testing

/// Calls of a cancelled task that would not have to wait, and what a caller leaves behind when it gives up.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct CancellationTests {
    private func whileCancelled(_ body: @escaping @Sendable () async -> Void) async {
        await Task {
            withUnsafeCurrentTask { $0?.cancel() }
            await body()
        }.value
    }

    @Test("a cancelled task neither sends nor receives, even if it need not wait", .proves("channel-3"))
    func channel() async throws {
        let channel = Channel<Int>(capacity: 8)
        for value in 0..<4 { try await channel.send(value) }
        let cases = [SelectCase.receive(from: channel) { $0 }]
        await whileCancelled {
            await #expect(throws: CancellationError.self) { try await channel.send(9) }
            await #expect(throws: CancellationError.self) { try await channel.receive() }
            await #expect(throws: CancellationError.self) { try await select(cases) }
            await #expect(throws: CancellationError.self) { try await select(fairly: cases) }
            var iterator = channel.makeAsyncIterator()
            #expect(await iterator.next() == nil)
        }
        #expect(channel.count == 4)
    }

    @Test(
        "a job whose caller is cancelled or times out leaves the pool's queue",
        .proves("pool-2"),
        arguments: [false, true]
    )
    func pool(timesOut: Bool) async throws {
        let world = SteppedWorld()
        let gate = AsyncGate()
        let results = Journal<String>()
        let pool = try WorkerPool(workers: 1, in: world.system, options: PoolOptions(queueLimit: 1)) { (job: Int) in
            await gate.wait()
            return job
        }
        func submit(_ job: Int, timeout: Duration) throws -> ActorRef<AsyncPuppet.Message> {
            let caller = try world.system.spawn(options: .cancelling) { AsyncPuppet() }
            caller.act { _ in results.note(await askFailure { try await pool.submit(job, timeout: timeout) }) }
            world.settle()
            return caller
        }
        _ = try submit(1, timeout: .seconds(60))
        let second = try submit(2, timeout: .seconds(1))
        if timesOut { world.time.advance(by: .seconds(1)) } else { second.stop() }
        world.settle()
        _ = try submit(3, timeout: .seconds(60))
        gate.open()
        world.settle()
        #expect(results.entries == [timesOut ? "timeout" : "CancellationError", "answered: 1", "answered: 3"])
        await world.shutdown()
    }
}
