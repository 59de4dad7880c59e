import Conclave
import ConclaveActorSimulation
import ConclaveTestSupport
import Testing

@Suite(.admitted(.computing)) struct SimulatedSelectTests {
    /// Two senders send 20 numbers each, at the very times at which the receiver times out. A timeout is noted as -1.
    private static func events(in simulation: Simulation) throws -> [Int] {
        let clock = try simulation.machine("one") { _ in }.system.clock
        return try simulation.run {
            let channels = [Channel<Int>(capacity: 0), Channel<Int>(capacity: 1)]
            var cases = channels.map { channel in SelectCase<Int>.receive(from: channel) { $0 } }
            cases.append(.timeout(after: .seconds(1), clock: clock) { -1 })
            return try await withThrowingTaskGroup(of: Void.self) { group in
                for (index, channel) in channels.enumerated() {
                    group.addTask {
                        for number in 0..<20 {
                            try await clock.sleep(for: .seconds(2))
                            try await channel.send(20 * index + number)
                        }
                        channel.close()
                    }
                }
                var events: [Int] = []
                while let event = try await select(fairly: cases) { events.append(event) }
                return events
            }
        }
    }

    @Test("a fair select with a timeout repeats its steps and loses no value")
    func repeatable() throws {
        for seed in testSeeds(count: 20) {
            let events = try Simulation.twice(seed: seed) { try Self.events(in: $0) }
            let values = events.filter { $0 >= 0 }.sorted()
            #expect(values == Array(0..<40), "\(repeatCommand(seed: seed))")
            #expect(events.contains(-1))
        }
    }
}
