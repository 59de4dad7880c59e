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
        "a plan with a skipped fault is undecided, and its story changes no step",
        arguments: [WorkloadKind.register, .actors]
    )
    func skips(workload: WorkloadKind) throws {
        let plan = "1000 ms restart 1\n1100 ms kill 2\n1200 ms kill 2\n1300 ms rot 3\n1400 ms rot 1\n1500 ms repair"
        let report = try run(plan, workload, tellsStory: true)
        var verdict = SimulationVerdict(plan: try FaultPlan(text: plan), runs: 1)
        verdict.add(report)
        #expect(verdict.text.hasPrefix("verdict: UNDECIDED\n  ?     not all of the plan took place"))
        #expect(verdict.text.contains("skipped '1000 ms restart 1': server-1 is running"))
        #expect(verdict.text.contains("skipped '1200 ms kill 2': server-2 is down"))
        #expect(verdict.text.contains("ms rot ") && !verdict.text.contains("1100 ms"))
        for words in ["votes for", "is the LEADER", "> kill 2: server-2 is killed", "> kill 2 is SKIPPED"] {
            #expect(report.storyText.contains(words))
        }
        let silent = try run(plan, workload, tellsStory: false)
        #expect(silent.signature == report.signature && silent.story.isEmpty)
    }

    private func verdict(on plan: String, _ workload: WorkloadKind = .register) throws -> String {
        var verdict = SimulationVerdict(plan: try FaultPlan(text: plan), runs: 1)
        verdict.add(try run(plan, workload, tellsStory: false))
        return verdict.text
    }

    private static let delayPlans: [String] = [
        "1 s slow 1 3 1 h\n1 s slow 2 3 1 h\n2 s heal", "1 s slow-disk 2 2 min\n2 s repair", "1 s slow-disk 2 24 h",
        "2 s hang-disk 2 20 s", "1 s busy-workers 1 1 h\n1 s busy-workers 2 1 h", "1 s pause 1 24 h",
        "2 s network 50000000-60000000 us drop 0 duplicate 0 reorder 0 straggle 0",
    ]

    /// The quick size runs each plan once, with the workloads in turn.
    private static var longDelays: [(String, WorkloadKind)] {
        let workloads: [WorkloadKind] = [.register, .store]
        var rows: [(String, WorkloadKind)] = []
        for (number, plan) in delayPlans.enumerated() {
            for workload in testSize(quick: [workloads[number % 2]], full: workloads) { rows.append((plan, workload)) }
        }
        return rows
    }

    @Test("a delay that outlasts the last repair is no failure", arguments: longDelays)
    func longDelay(plan: String, workload: WorkloadKind) throws {
        #expect(try verdict(on: plan, workload).hasPrefix("verdict: PASSED\n"))
    }

    @Test("a delay that outlasts a check is no failure", arguments: ["slow 1 3 1 h", "slow-disk 2 1 h"])
    func longDelayBeforeCheck(fault: String) throws {
        #expect(try verdict(on: "1 s \(fault)\n2 s check", .durable).hasPrefix("verdict: PASSED\n"))
    }

    @Test("the time to recover counts from the end of a short delay")
    func shortDelay() throws {
        var options = RaftRunOptions()
        options.faultPhase = .seconds(2)
        options.livenessBound = .seconds(1)
        options.plan = try FaultPlan(text: "1 s hang-disk 1 8 s\n1 s hang-disk 2 8 s")
        #expect(try RaftSimulation.run(seed: 1, options).virtualTime > .seconds(9))
    }

    @Test("a run without an answered operation is undecided", arguments: [WorkloadKind.register, .store])
    func noAnswer(workload: WorkloadKind) throws {
        let text = try verdict(on: "0 s kill 1\n0 s kill 2\n0 s kill 3", workload)
        #expect(text.hasPrefix("verdict: UNDECIDED\n  ?     no operation was answered before the last repair\n"))
        #expect(text.contains("?     seeds: 1;"))
    }

    @Test("operations that only begin before the last repair are no answers")
    func unansweredOperations() throws {
        let text = try verdict(on: "0 s pause 1 10 s\n0 s pause 2 10 s\n0 s pause 3 10 s", .durable)
        #expect(text.hasPrefix("verdict: UNDECIDED\n  ?     no operation was answered before the last repair\n"))
        #expect(text.contains(/operations: [1-9]\d*; answered/))
    }

    @Test("an operation that ends with its server is no answer", arguments: [WorkloadKind.actors, .durable])
    func lostOperations(workload: WorkloadKind) throws {
        let pauses = (1...3).map { "2 s pause \($0) 10 s" }
        let kills = (1...3).map { "3 s kill \($0)" }
        let report = try run((pauses + kills).joined(separator: "\n"), workload, tellsStory: false)
        #expect(report.hasServedClients && report.answered < report.operations)
    }

    @Test("a fault after the clients stopped is named, and leaves the run undecided")
    func lateFault() throws {
        let plan = "1 s kill 2\n4 s kill 1"
        let text = try verdict(on: plan)
        #expect(text.hasPrefix("verdict: UNDECIDED\n  ?     the clients stopped before the plan ended\n"))
        #expect(text.contains("'4000 ms kill 1' came after") && !text.contains("kill 2"))
        #expect(try verdict(on: plan, .actors).hasPrefix("verdict: PASSED\n"))
    }

    @Test("resuming a running server is skipped")
    func needlessResume() throws {
        let plan = "1 s resume 1\n1 s pause 2\n1 s kill 3\n2 s resume 2\n2 s resume 3"
        #expect(try run(plan, .register, tellsStory: false).skipped.map(\.reason) == ["server-1 is running"])
    }

    @Test("damage that hit no data counts as a crash")
    func missedDamage() throws {
        let rot = try FaultPlan(text: "1 s rot 1").steps[0].fault
        #expect(FaultOutcome.skipped("").kind(of: rot) == "crash" && FaultOutcome.happened("").kind(of: rot) == "rot")
    }
}
