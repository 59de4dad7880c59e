import ConclaveTestSupport
import Testing

@testable import Conclave

// The limits leave no room for one more allocation. Unoptimized code makes more of them than a release build.
extension CostTests {
    /// Many tasks ask at a time, so that what they share hardly counts.
    private func allocations(in world: SteppedWorld, of ask: @escaping @Sendable () async throws -> Int) -> Double {
        let tasks = 50
        let asks = tasks * 100
        let executor = SteppedExecutor()
        let answers = Counter()
        let allocations = Steps.allocations(per: asks) {
            for _ in 0..<tasks {
                Task.detached(executorPreference: executor) {
                    // A loop over a range would allocate.
                    var left = asks / tasks
                    while left > 0, (try? await ask()) != nil {
                        left -= 1
                        answers.up()
                    }
                }
            }
            executor.settle(world)
        }
        #expect(answers.value == 2 * asks)
        return allocations
    }

    @Test("the counter sees each allocation")
    func countedAllocations() {
        #expect(Steps.allocations(per: 1) { withExtendedLifetime((Counter(), Counter())) {} } == 2)
    }

    @Test("an ask from a task stays within its allocations")
    func allocationsOfAsk() async throws {
        let world = SteppedWorld()
        let actor = try world.system.spawn { Puppet() }
        let count = allocations(in: world) { try await actor.ask { .count($0) } }
        #expect(count < 3)
        await world.shutdown()
    }

    @Test("an ask whose handler awaits another ask stays within its allocations")
    func allocationsOfChain() async throws {
        let world = SteppedWorld()
        let back = try world.system.spawn { Puppet() }
        let front = try world.system.spawn { AsyncPuppet() }
        let count = allocations(in: world) {
            try await front.ask { (reply: Reply<Int>) in .act { _ in reply(try await back.ask { .count($0) }) } }
        }
        #expect(count < 18.2)
        await world.shutdown()
    }

    @Test("a job of a pool stays within its allocations")
    func allocationsOfPoolJob() async throws {
        let world = SteppedWorld()
        let pool = try WorkerPool(workers: 1, in: world.system) { (job: Int) in job }
        let count = allocations(in: world) { try await pool.submit(1) }
        #expect(count < 5.2)
        await world.shutdown()
    }

    @Test("an ask from a task to a key stays within its allocations")
    func allocationsOfKeyedAsk() async throws {
        let world = SteppedWorld()
        let keyed = try world.system.spawn { KeyedActors(idleTime: .seconds(600)) { (_: Int) in Puppet() } }
        let count = allocations(in: world) { try await keyed.ask(1) { .count($0) } }
        #expect(count < 7.2)
        await world.shutdown()
    }
}
