import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveSimulator

@Suite("The verdict on a plan", .admitted(.realTime)) struct PlanVerdictTests {
    private func run(_ plan: String, _ workload: WorkloadKind, tellsStory: Bool) throws -> RaftRunReport {
        var options = RaftRunOptions()
        options.use(workload)
        options.profile = .calm
        options.faultPhase = .seconds(3)
        options.plan = try FaultPlan(text: plan)
        options.tellsStory = tellsStory
        return try RaftSimulation.run(seed: 1, options)
    }

    @Test(
        "a pass names each skipped fault, and its story changes no step",
        arguments: [WorkloadKind.register, .actors]
    )
    func skips(workload: WorkloadKind) throws {
        let plan = "1000 ms restart 1\n1100 ms kill 2\n1200 ms kill 2\n1300 ms rot 3\n1400 ms rot 1\n1500 ms repair"
        let report = try run(plan, workload, tellsStory: true)
        var verdict = SimulationVerdict(workload, hasPlan: true)
        verdict.add(report)
        #expect(verdict.text.hasPrefix("verdict: PASSED, but not all of the plan took place"))
        #expect(verdict.text.contains("skipped '1000 ms restart 1': server-1 is running"))
        #expect(verdict.text.contains("skipped '1200 ms kill 2': server-2 is down"))
        #expect(verdict.text.contains("ms rot ") && !verdict.text.contains("1100 ms"))
        for words in ["votes for", "is the LEADER", "> kill 2: server-2 is killed", "> kill 2 is SKIPPED"] {
            #expect(report.storyText.contains(words))
        }
        let silent = try run(plan, workload, tellsStory: false)
        #expect(silent.signature == report.signature && silent.story.isEmpty)
    }

    @Test("damage that hit no data counts as a crash")
    func missedDamage() throws {
        let rot = try FaultPlan(text: "1 s rot 1").steps[0].fault
        #expect(FaultOutcome.skipped("").kind(of: rot) == "crash" && FaultOutcome.happened("").kind(of: rot) == "rot")
    }
}
