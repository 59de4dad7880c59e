import ConclaveClusterSimulation
import ConclaveSimulation
import TestSupport
import Testing

@Suite struct ActorRunTests {
    @Test("seeded runs with all faults keep the contract", arguments: ActorWorkloadKind.allCases, [1, 3, 5])
    func seeds(workload: ActorWorkloadKind, servers: Int) throws {
        var options = ActorRunOptions(workload)
        (options.servers, options.faultPhase) = (servers, .seconds(10))
        for seed in testSeeds(from: UInt64(servers), count: 1) {
            let report = try ActorRun.run(seed: seed, options)
            #expect(report.faults > 0)
        }
    }

    @Test("the same seed gives the same steps of a workload", arguments: ActorWorkloadKind.allCases)
    func sameSteps(workload: ActorWorkloadKind) throws {
        var options = ActorRunOptions(workload)
        (options.isRepeated, options.faultPhase) = (true, .seconds(5))
        _ = try ActorRun.run(seed: 2, options)
    }
}
