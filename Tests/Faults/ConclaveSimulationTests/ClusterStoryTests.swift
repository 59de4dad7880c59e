import Conclave
import ConclaveRaft
import ConclaveSimulation
import ConclaveTestSupport
import RaftCore
import Testing

private struct JobList: CodableStateMachine {
    var jobs: [String] = []

    mutating func apply(_ job: String) -> Int {
        jobs.append(job)
        return jobs.count
    }

    func answer(_ query: Int) -> Int { jobs.count }
}

private struct Submitter: AsyncBehavior {
    let client: RaftClient<JobList>

    func receive(_ message: consuming Reply<Int?>, _ context: borrowing Context<Reply<Int?>>) async {
        message(try? await client.submit("report"))
    }
}

@Suite(.admitted(.computing)) struct ClusterStoryTests {
    private func start(on cluster: SimulatedCluster<JobList>) throws -> SimulatedPrograms<ActorRef<Reply<Int?>>> {
        try cluster.startProgram { node, system in
            let client = try RaftClient([node], in: system)
            return try system.spawn("submitter") { Submitter(client: client) }
        }
    }

    private func report(_ body: (Simulation) throws -> Void) -> String {
        do { try Simulation.explore(seeds: 1, body) } catch { return "\(error)" }
        return "passed"
    }

    @Test("a test reaches the program of a node's latest start", arguments: [1, 3])
    func programs(count: Int) throws {
        let simulation = Simulation(seed: 1)
        let cluster = try SimulatedCluster(simulation, nodes: count) { _ in JobList() }
        let programs = try start(on: cluster)
        for round in 1...2 {
            let submitter = try #require(programs.program(on: NodeID(1)))
            #expect(try simulation.run { try await submitter.ask { $0 } } == round)
            cluster.kill(NodeID(1))
            #expect(programs.program(on: NodeID(1)) == nil)
            try cluster.restart(NodeID(1))
        }
    }

    @Test("a story shows elections, and each command of the program's own client once")
    func story() {
        let text = report { simulation in
            let cluster = try SimulatedCluster(simulation, nodes: 3) { _ in JobList() }
            let programs = try start(on: cluster)
            try simulation.run {
                _ = try await programs.program(on: NodeID(2))?.ask { $0 }
                _ = try await cluster.submit("backup", to: NodeID(1))
            }
            simulation.fail("the end")
        }
        for line in ["becomes the leader of term", "submitter submits \"report\" to node-2", "test submits \"backup\""]
        {
            #expect(text.ranges(of: line).count == 1, "\(text)")
        }
    }

    @Test("the end of an aimed partition is told, because it also ends other faults")
    func aimedRepair() throws {
        for seed in 0..<20 as Range<UInt64> {
            var configuration = Simulation.Configuration()
            configuration.traceCapacity = 100_000
            let simulation = Simulation(seed: seed, configuration)
            let cluster = try SimulatedCluster(simulation, nodes: 3) { _ in JobList() }
            cluster.injectFaults(for: .seconds(3))
            // Faults may fail a command.
            try simulation.run { for _ in 0..<20 { _ = try? await cluster.submit("job", to: NodeID(1)) } }
            try simulation.advance(by: .seconds(3))
            let text = "\(simulation.trace)"
            let partitions = text.ranges(of: "is cut off for").count
            #expect(text.ranges(of: "all links of node-").count == partitions)
            if partitions > 0 { return }
        }
        Issue.record("no seed has aimed a partition at the leader")
    }

    @Test("a message keeps its line breaks, and the report its length")
    func lineBreaks() {
        #expect(report { $0.fail("one\ntwo\n") }.hasPrefix("Run 1 failed: one\n  | two\n"))
        #expect(report { $0.fail(String(repeating: "line\n", count: 99)) }.split(separator: "\n").count <= 30)
    }

    @Test("a failed #require and an undecided history read as sentences")
    func sentences() {
        var text = ""
        // The #require fails on purpose, to produce the text.
        withKnownIssue { text = report { simulation in try #require(simulation.time > .seconds(1)) } }
        #expect(text.hasPrefix("Run 1 failed: a #require has failed."))
        let verdict = LinearizabilityVerdict<RegisterModel>.undecided(keys: ["a"])
        #expect("\(verdict)".hasPrefix("the history of a is undecided"))
    }
}
