import ConclavePlantedBugs
import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveSimulator

private let workloads = WorkloadKind.allCases.filter(\.isActorCluster)

@Suite(.admitted(.computing)) struct ActorRunTests {
    private func options(_ workload: WorkloadKind, seconds: Int) throws -> RaftRunOptions {
        var options = RaftRunOptions()
        options.workload = try #require(workload.actorWorkload)
        options.faultPhase = .seconds(seconds)
        return options
    }

    @Test(
        "seeded runs with all faults keep the contract",
        arguments: workloads,
        testSize(quick: [1, 3], full: [1, 3, 5])
    )
    func seeds(workload: WorkloadKind, servers: Int) throws {
        var options = try options(workload, seconds: 10)
        options.nodes = servers
        for seed in testSeeds(from: UInt64(servers), count: 1) {
            let report = try RaftSimulation.run(seed: seed, options)
            #expect(report.faults > 0)
        }
    }

    @Test(
        "durable actors survive lost data, failed disks and transfers of leadership",
        arguments: testSize(
            quick: ["wipe 2", "fail-sync leader", "transfer 2"],
            full: ["wipe 2", "fail-sync leader", "lose-writes 2", "rot-snapshot 2", "transfer 2", "replace leader"]
        )
    )
    func operatedFaults(fault: String) throws {
        var options = try options(.durable, seconds: 4)
        options.plan = try FaultPlan(text: "3000 ms \(fault)")
        let kind = String(fault.prefix { $0 != " " })
        for seed in 0..<10 as Range<UInt64> {
            let report = try RaftSimulation.run(seed: seed, options)
            guard report.faultCounts[kind] == 1 else { continue }
            if kind == "wipe" || kind == "replace" { #expect(report.replacements == 1) }
            var verdict = SimulationVerdict(plan: nil, runs: nil)
            for _ in 1...2 { verdict.add(report) }
            #expect(verdict.text.contains("took place: \(kind) 2"))
            return
        }
        Issue.record("each seed has skipped the fault")
    }

    @Test("the time to recover counts from the repair, and suffices for the longest pause")
    func recoveryBound() throws {
        var options = try options(.actors, seconds: 3)
        options.plan = try FaultPlan(text: "3 s pause 2 30 s")
        _ = try RaftSimulation.run(seed: 1, options)
        options.settlingBound = .seconds(10)
        let failure = try #require(throws: RaftRunFailure.self) { try RaftSimulation.run(seed: 1, options) }
        #expect(failure.kind == .liveness)
        // A bound that began after the pause could not end before this time.
        #expect(failure.time < .seconds(3 + 30 + 10))
    }

    @Test("the same seed gives the same steps of a workload", arguments: workloads)
    func sameSteps(workload: WorkloadKind) throws {
        var options = try options(workload, seconds: testSize(quick: 2, full: 5))
        options.isRepeated = true
        _ = try RaftSimulation.run(seed: 2, options)
    }

    @Test("the scenario of a seed survives as text, and has faults that are aimed", arguments: workloads)
    func text(workload: WorkloadKind) throws {
        let options = try options(workload, seconds: 120)
        var words: Set<Substring> = []
        for seed in 0..<20 as Range<UInt64> {
            let scenario = ClusterScenario(seed: seed, options)
            #expect(try ClusterScenario(text: scenario.description) == scenario)
            words.formUnion(scenario.description.split(whereSeparator: \.isWhitespace))
        }
        #expect(words.isSuperset(of: ["leader", "holder", "rot", "fill-disk", "stop", "join", "repair", "check"]))
        #expect(words.contains("rollback") == (workload == .durable))
    }

    @Test(
        "a scenario is refused if its workload lacks a fault or a server",
        arguments: [
            "> workload actors\n> at 1 demote 1", "> at 1 demote 1\n> workload durable",
            "> workload store\n> at 1 stop 1",
            "> workload actors\n> at 1 kill 6", "> at 1 kill 4", "> at 1 kill 18446744073709551615",
            "> workload durable\n> at 1 wrong-clock 1 -60 s", "> workload actors\n> at 1 pause 1 31000 ms",
            "> workload actors\n> at 1 clock-rate 1 46000 ppm",
        ]
    )
    func refusal(lines: String) throws {
        func read(_ lines: String) throws {
            _ = try ClusterScenario(text: "> cluster 3 seed=1 milliseconds=9\n\(lines)\n> run")
        }
        try read("> workload actors\n> at 1 kill 5")
        #expect(throws: (any Error).self) { try read(lines) }
    }

    @Test("a failed run shrinks to a scenario that repeats it")
    func shrinking() throws {
        var options = try options(.actors, seconds: 8)
        options.faultInjection = PlantedBug.earlyEviction.faultInjection
        options.plan = try FaultPlan(text: "500 ms slow-disk 1 1 ms\n1500 ms isolate holder\n7000 ms kill 2")
        let failure = try #require(throws: RaftRunFailure.self) { try RaftSimulation.run(seed: 1, options) }
        let scenario = try ClusterScenario(text: "\(ClusterScenario.shrunk(from: failure, options, budget: 5))")
        #expect(scenario.workload == .actors && "\(scenario.plan)" == "   1500 ms  isolate holder")
        options.plan = scenario.plan
        options.faultPhase = scenario.faultPhase
        let again = #expect(throws: RaftRunFailure.self) { try RaftSimulation.run(seed: scenario.seed, options) }
        #expect(again?.verdict == scenario.verdict)
    }
}
