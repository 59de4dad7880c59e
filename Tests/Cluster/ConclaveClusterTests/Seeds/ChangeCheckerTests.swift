import ConclavePlantedBugs
import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveSimulator

@Suite(.admitted(.computing)) struct ChangeCheckerTests {
    @Test("the simulated reader catches a missed deletion", .proves("feed-1"))
    func missedDeletion() throws {
        var options = RaftRunOptions()
        options.workload = DurableWorkload.self
        options.nodes = 1
        options.faultPhase = .seconds(40)
        options.faultInjection = PlantedBug.missedDeletion.faultInjection
        options.plan = try FaultPlan(text: "0 ms pause 1 1 ms")
        for seed: UInt64 in 0..<5 {
            do { _ = try RaftSimulation.run(seed: seed, options) } catch {
                #expect(error.violation.contains("changes: the copy"), "\(error.violation)")
                return
            }
        }
        Issue.record("no seed has caught the bug")
    }
}
