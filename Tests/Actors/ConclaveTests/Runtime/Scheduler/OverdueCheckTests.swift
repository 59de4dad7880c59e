import ConclaveTestSupport
import Testing

@testable import Conclave

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct OverdueCheckTests {
    @Test(
        "deadlines that are close in time share one timer",
        .enabled(if: Steps.areCounted, "this build or system cannot count steps")
    )
    func sharing() {
        let scheduler = DispatchScheduler(workerCount: 1)
        var deadline = MonotonicClock.now + Duration.seconds(3600).nanoseconds
        let allocations = Steps.allocations(per: 1000) {
            // A loop over a range would allocate.
            let end = deadline + 1_000_000
            while deadline < end {
                scheduler.expectEnd(by: deadline)
                deadline += 1000
            }
        }
        #expect(allocations < 0.1)
    }

    @Test("an earlier check replaces no later one")
    func laterChecks() {
        let scheduler = DispatchScheduler(workerCount: 1)
        let deadlines = [4000, 3000, 5000].map { MonotonicClock.now + Duration.seconds($0).nanoseconds }
        for deadline in deadlines + [.max - 1, .max] { scheduler.expectEnd(by: deadline) }
        let checks = scheduler.plannedChecks.withLock { $0.sorted() }
        #expect(checks.count == 3)
        #expect(zip(deadlines.sorted(), checks).allSatisfy { ($0...$0 + DispatchScheduler.checkInterval).contains($1) })
    }

    @Test("kills and shutdown timeouts end hung handlers among many stops", arguments: [1, 2, 16])
    func killsAmongStops(workers: Int) async throws {
        let system = ActorSystem("stops", workers: workers, failureOutput: .none)
        for round in 0..<testSize(quick: 2, full: 6) {
            let call = HungCall()
            let hung = try system.spawn(options: SpawnOptions(shutdown: .timeout(.milliseconds(30)))) { Puppet() }
            hung.act { _ in call() }
            await call.begun()
            for number in 0..<100 {
                try system.spawn { AsyncPuppet() }.stop()
                guard number == 50 else { continue }
                if round % 2 == 0 { hung.kill() } else { system.stop(hung) }
            }
            _ = try await hung.terminated()
            #expect(await call.release())
        }
        await system.shutdown()
    }
}
