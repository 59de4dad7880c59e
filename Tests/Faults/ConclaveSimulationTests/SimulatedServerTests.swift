import ConclaveRaft
import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveActorSimulation
@testable import ConclaveSimulation

@Suite(.admitted(.computing)) struct SimulatedServerTests {
    @Test("a server is restarted whichever read of its disk fails during the start")
    func failedStarts() throws {
        let simulation = Simulation(seed: 1)
        var options = RaftRunOptions()
        options.nodes = 1
        let world = try RaftWorld(simulation, options)
        let id = NodeID(1)
        try simulation.run {
            await simulation.sleep(for: .seconds(2))
            // Enough commands for a snapshot.
            for number in 0..<100 {
                let command = RegisterMachine.command(.write("\(number)"), key: "key")
                let isDone = await withCheckedContinuation { continuation in
                    world.server(id)?.propose(
                        command,
                        CommandCompletion<RegisterMachine> {
                            if case .success = $0 {
                                continuation.resume(returning: true)
                            } else {
                                continuation.resume(returning: false)
                            }
                        }
                    )
                }
                #expect(isDone)
            }
            for others in 0..<30 {
                world.crash(id, losesPower: false)
                world.host(id)?.diskFaults.failNext(.read, after: others)
                world.launch(id)
                await simulation.sleep(for: .seconds(30))
                #expect(world.server(id)?.status.current.role == .leader, "after \(others) reads")
            }
        }
    }
}
