import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveActorSimulation
@testable import ConclaveSimulation

@Suite(.admitted(.computing)) struct HealingTests {
    @Test("a run passes if no server is up when the faults are repaired")
    func allServersDown() throws {
        // All servers are down, with disk failures pending that must not outlast the repair.
        let text = """
              1000 ms  power-cut 1
              1000 ms  power-cut 2
              1000 ms  power-cut 3
              1500 ms  fail-sync 1
              1500 ms  fail-sync 2
              1500 ms  fail-sync 3
            """
        var options = RaftRunOptions()
        options.faultPhase = .seconds(2)
        options.plan = try FaultPlan(text: text)
        for seed in 0..<4 as Range<UInt64> {
            let simulation = Simulation(seed: seed)
            let world = try RaftWorld(simulation, options)
            for step in options.plan?.steps ?? [] {
                try simulation.advance(by: step.time - simulation.time)
                world.inject(step.fault)
            }
            #expect(world.ids.allSatisfy { world.server($0) == nil }, "seed \(seed)")
            world.heal()
            #expect(world.ids.allSatisfy { world.server($0) != nil }, "seed \(seed)")
            #expect(try RaftSimulation.run(seed: seed, options).answered > 0)
        }
    }

    @Test("a server that restarts during a partition catches up soon after it")
    func restartWhileCut() throws {
        var options = RaftRunOptions()
        options.faultPhase = .seconds(12)
        options.livenessBound = .seconds(2)
        options.plan = try FaultPlan(text: "1000 ms  isolate 3\n1400 ms  fail-read 3")
        for seed in testSeeds(count: testSize(quick: 1, full: 6)) {
            #expect(try RaftSimulation.run(seed: seed, options).answered > 0)
        }
    }

    /// After a partition, TCP may stay silent for as long as the partition lasted. Links must not wait for that.
    @Test("writes succeed within a second after a long partition, unless links wait for TCP")
    func longCut() throws {
        var options = RaftRunOptions()
        options.faultPhase = .seconds(6)
        options.livenessBound = .seconds(1)
        options.plan = try FaultPlan(text: "1000 ms  isolate 1\n1000 ms  isolate 2")
        for seed in 0..<3 as Range<UInt64> {
            #expect(try RaftSimulation.run(seed: seed, options).answered > 0)
        }
        options.linkTimeout = .seconds(3600)
        let failure = #expect(throws: RaftRunFailure.self) { try RaftSimulation.run(seed: 0, options) }
        #expect(failure?.kind == .liveness)
    }
}
