// The unchanged service in virtual time. The seed decides when jobs arrive, how long they take, and which ones fail.

import Conclave
import ConclaveActorSimulation
import Synchronization

/// Stands in for the remote system that jobs call.
private final class Backend: Sendable {
    struct Unavailable: Error {}
    let finished = Mutex<[Int]>([])
    private let random: Mutex<SimulationRandom>

    init(_ random: SimulationRandom) { self.random = Mutex(random) }

    func draw(_ range: Range<Int>) -> Int { random.withLock { Int.random(in: range, using: &$0) } }

    func perform(_ job: Job, _ clock: ActorClock) async throws -> String {
        try await clock.sleep(for: .milliseconds(draw(1..<2_000)))
        if draw(0..<4) == 0 { throw Unavailable() }
        finished.withLock { $0.append(job.number) }
        return "done"
    }
}

/// Submits 40 jobs and drains the service during the last ones. Returns the number of jobs that have a result.
/// - Throws: `SimulationError` if a job is lost or finishes twice, or if an idle customer's actor remains.
func testJobService(_ simulation: Simulation) throws -> Int {
    let system = try simulation.machine("jobs") { _ in }.system
    let backend = Backend(simulation.makeRandom())
    let service = try JobService(in: system) { [clock = system.clock] in try await backend.perform($0, clock) }
    let end = Customer.period * 6

    @Sendable func submit(_ number: Int) async -> Int? {
        // Jobs arrive just when idle customers are stopped, and just before the drain.
        await simulation.sleep(for: Customer.period * backend.draw(0..<7))
        do {
            _ = try await service.run(Job(customer: "customer-\(backend.draw(0..<4))", number: number))
            return number
        } catch is RateLimited, PoolError.workerFailed {
            return nil
        } catch {
            simulation.fail("job \(number) was lost: \(error)")
            return nil
        }
    }

    return try simulation.run {
        let answered = try await withThrowingTaskGroup(of: Int?.self) { group in
            for number in 0..<40 { group.addTask { await submit(number) } }
            await simulation.sleep(for: end + .milliseconds(100))
            try await service.drain()
            var answered: [Int] = []
            for try await case let number? in group { answered.append(number) }
            return answered.sorted()
        }
        let finished = backend.finished.withLock { $0.sorted() }
        if finished != answered { simulation.fail("jobs \(finished) finished, but \(answered) have a result") }
        await simulation.sleep(for: Customer.period * 3)
        if try await !service.customers.keys().isEmpty { simulation.fail("idle customers still have actors") }
        return answered.count
    }
}
