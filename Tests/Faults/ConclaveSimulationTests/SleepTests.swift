import ConclaveActorSimulation
import ConclaveTestSupport
import Testing

@Suite(.admitted(.computing)) struct SleepTests {
    @Test("a sleep ends when its task is cancelled")
    func cancellation() throws {
        let simulation = Simulation(seed: 1)
        try simulation.run {
            await withTaskGroup(of: Void.self) { group in
                group.addTask { await simulation.sleep(for: .seconds(60)) }
                await simulation.sleep(for: .seconds(1))
                group.cancelAll()
            }
        }
        #expect(simulation.time == .seconds(1))
        // The time of the cancelled sleep wakes nothing.
        try simulation.advance(by: .seconds(100))
    }

    @Test("a sleep in a cancelled task takes 1 ms, so a loop around it ends")
    func alreadyCancelled() throws {
        let simulation = Simulation(seed: 1)
        try simulation.run {
            await withTaskGroup(of: Void.self) { group in
                group.cancelAll()
                group.addTask {
                    while simulation.time < .milliseconds(10) { await simulation.sleep(for: .seconds(60)) }
                }
            }
        }
        #expect(simulation.time == .milliseconds(10))
    }
}
