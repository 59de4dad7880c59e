import ConclaveTestSupport
import Testing

@testable import ConclaveSimulation
@testable import ConclaveSimulator

@Suite("Operators who follow the manual", .admitted(.computing)) struct ClusterLifeTests {
    private func options(_ workload: WorkloadKind, seconds: Int, usesNames: Bool? = false) -> RaftRunOptions {
        var options = RaftRunOptions()
        options.use(workload)
        options.profile = .operators
        options.drawsSettings = !workload.isActorCluster
        options.faultPhase = .seconds(seconds)
        options.usesNames = usesNames
        return options
    }

    @Test("a cluster is healthy after each procedure", .proves("raft-1"), arguments: Procedure.allCases)
    func procedure(_ procedure: Procedure) throws {
        let preparations: [Procedure: Procedure] = [
            .rejoin: .stayAway, .removeAbsent: .addAbsent, .startOldMachine: .shrink,
        ]
        var options = options(.register, seconds: 4, usesNames: true)
        options.procedures = [procedure, preparations[procedure] ?? procedure]
        // A sole founder cannot run most procedures.
        let hasRun = try (UInt64(0)..<20).contains {
            try RaftSimulation.run(seed: $0, options).procedureCounts[procedure.rawValue] != nil
        }
        #expect(hasRun)
    }

    @Test("a life repeats its steps, also across new clusters", arguments: [WorkloadKind.store, .register, .durable])
    func repeats(workload: WorkloadKind) throws {
        var options = options(workload, seconds: 8, usesNames: nil)
        options.procedures = [.grow, .replace, .restore, .recover]
        options.isRepeated = true
        for seed in testSeeds(count: 1) { #expect(try RaftSimulation.run(seed: seed, options).answered > 0) }
    }

    // The replacement of seed 44 has the chance to elect itself. That of seed 14 must join at a new address.
    @Test(
        "a replacement under the same id joins, and does not lead alone",
        .proves("store-1"),
        arguments: [(UInt64(44), 5), (14, 14)]
    )
    func replacement(seed: UInt64, seconds: Int) throws {
        _ = try RaftSimulation.run(seed: seed, options(.store, seconds: seconds))
    }

    // A recovery adds empty servers under the old ids. None may be promoted before it is recorded.
    @Test("replacements in an actor cluster lose no turn, and repeat no singleton's token")
    func durableReplacement() throws {
        #expect(try RaftSimulation.run(seed: 14, options(.durable, seconds: 6)).procedureCounts["recover"] != nil)
    }

    // The old machine connects while the slow disk of its successor delays the record of the new directory.
    @Test("a replaced server that still runs does not cut off the actors of its successor")
    func oldMachine() throws {
        var options = options(.durable, seconds: 60)
        options.profile = .slow
        // A seed's procedures change with the steps of the runtime. Each seed up to the first with this one must pass.
        let hasRun = try (UInt64(2)..<20).contains {
            try RaftSimulation.run(seed: $0, options).procedureCounts["removed-keeps-running"] != nil
        }
        #expect(hasRun)
    }

    // The leader is cut off after it has sent that entry only to the joiner. Operators then repeat their request.
    @Test("a joiner does not report its removal if the entry that adds it is lost")
    func lostAddition() throws {
        #expect(try RaftSimulation.run(seed: 1331, options(.durable, seconds: 38)).answered > 0)
    }

    @Test("a joiner that has taken a late founder's place can be removed and added again")
    func earlyJoiner() throws {
        let counts = try RaftSimulation.run(seed: 46, options(.durable, seconds: 2)).procedureCounts
        #expect(counts["late-founder"] == 1 && counts["start-before-removal"] == 1)
    }

    // A remembered lookup or the old machine's own connection could lead the link to the removed machine.
    @Test("P43: a removed machine gets no vote when its name moves to its successor")
    func movedName() throws {
        let counts = try RaftSimulation.run(seed: 3, options(.register, seconds: 30, usesNames: true)).procedureCounts
        #expect(counts["old-machine-had-the-name"] != nil)
    }

    // The removed server keeps running, and the others are still linked to its port for actors.
    @Test("the links of actors follow a name to the successor of a server")
    func movedNameOfActors() throws {
        let counts = try RaftSimulation.run(seed: 52, options(.durable, seconds: 9, usesNames: true)).procedureCounts
        #expect(counts["removed-keeps-running"] != nil && counts["old-machine-had-the-name"] != nil)
    }

    @Test("the scenario of a life replays it, and the verdict counts its procedures")
    func scenario() throws {
        let options = options(.register, seconds: 3, usesNames: nil)
        let report = try RaftSimulation.run(seed: 1, options)
        let scenario = try ClusterScenario(text: ClusterScenario(seed: 1, options).description)
        var signature: UInt64?
        let failure = scenario.play(traceCapacity: 10) { signature = $0.signature }
        #expect(failure == nil && signature == report.signature)
        var verdict = SimulationVerdict(plan: nil, runs: nil)
        verdict.add(report)
        #expect(verdict.text.contains("procedures: ") && verdict.text.contains("found-"))
    }

    @Test("the scenario of a life refuses written faults")
    func writtenFault() {
        let text = "> cluster 3 seed=1 milliseconds=10 operators=seed\n> at 5 kill 1\n> run\n"
        #expect(throws: (any Error).self) { try ClusterScenario(text: text) }
    }

    @Test("every third seed is a life, unless the run has a plan")
    func share() {
        var options = SimulateOptions.defaults
        #expect((0..<3).map(options.profile(of:)) == [.all, .all, .operators])
        #expect(options.profile(of: 11) == .slow)
        #expect(options.profile(of: 5) == .operators)
        options.workload = .durable
        #expect(options.profile(of: 5) == .deploy)
        options.plan = "plan"
        #expect(options.profile(of: 2) == .all)
    }

    @Test("the checker of counters finds a lost call, a second history and a repeated call")
    func counters() {
        var checker = CounterChecker()
        let floors = [checker.willCall(), checker.willCall()]
        #expect(checker.answered(2, floor: floors[0]) == nil)
        #expect(checker.answered(2, floor: floors[1]) != nil)
        let floor = checker.willCall()
        #expect(checker.answered(1, floor: floor) != nil)
        #expect(checker.answered(4, floor: floor) != nil)
    }
}
