import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// Deletes itself at its first outcome, and counts the outcomes that reach its successor.
private struct FirstWins: DurableBehavior {
    static let kind = "first-wins"
    static let job = JobKind("race", input: Int.self, outcome: Message.ended)

    enum Message: Codable {
        case start(keepsJobs: Bool, Reply<Done>)
        case ended(JobOutcome<Int>)
    }

    var keepsJobs: Bool?
    var lateCount = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .start(let keepsJobs, let reply):
            self.keepsJobs = keepsJobs
            for number in 0..<8 { try turn.start(Self.job, with: number) }
            reply()
        case .ended: if let keepsJobs { turn.delete(keepingJobs: keepsJobs) } else { lateCount += 1 }
        }
    }
}

@Suite(.admitted(.computing)) struct DeletedStarterTests {
    /// Work that takes this long even if it is cancelled, like a request that a bank has received.
    private static func stubborn(_ time: Duration) -> JobWorld.Work {
        { job, _, cluster in
            let system = cluster.system
            try await Task(executorPreference: system.taskExecutor) { try await system.clock.sleep(for: time) }.value
            return job.name
        }
    }

    @Test(
        "a deleted actor's successor gets no outcome, and one server logs the success",
        .proves("job-9"),
        arguments: [false, true],
        [Duration.milliseconds(700), .seconds(5)]
    )
    func successor(byOperator: Bool, work: Duration) throws {
        let world = try JobWorld(Self.stubborn(work))
        let key = try world.start(["old"])[0]
        let repairs = try world.cluster().durableRepairs
        if byOperator {
            _ = try world.simulation.run { try await repairs.delete("s", of: Errands.kind, requestID: "d") }
        } else {
            _ = try world.ask { .delete($0) }
        }
        try world.start(["new"])
        #expect(try world.outcomes(after: .seconds(10)) == ["new": [.done("new")]])
        #expect(try world.storedJobs().isEmpty)
        #expect(world.warnings.count { $0.contains(key) && $0.contains("is discarded") } == 1, "\(world.warnings)")
    }

    @Test("a job that a deletion has cancelled is not logged", .proves("job-9"))
    func quietCancellation() throws {
        let world = try JobWorld(servers: 1, limit: 1, JobWorld.taking(.seconds(3)))
        try world.start(["runs", "waits"])
        _ = try world.ask { .delete($0) }
        #expect(try world.outcomes(after: .seconds(10)).isEmpty && world.storedJobs().isEmpty)
        #expect(!world.warnings.contains { $0.contains("discarded") })
    }

    @Test(
        "outcomes that wait behind the deleting turn do not run",
        .proves("job-9"),
        arguments: [false, true],
        [4, 99]
    )
    func waitingOutcomes(keepsJobs: Bool, inboxLimit: Int) throws {
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: 3, options: { $0.durable.inboxLimit = inboxLimit })
        {
            try $0.run(FirstWins.job) { number, _ in number }
            return try $0.host(FirstWins.self)
        }
        try simulation.advance(by: .seconds(3))
        let actors = try #require(servers.program(on: NodeID(1)))
        _ = try simulation.run { try await actors.ask("a") { .start(keepsJobs: keepsJobs, $0) } }
        try simulation.advance(by: .seconds(5))
        #expect(try servers.state(of: FirstWins.self, key: "a")?.lateCount == (keepsJobs ? 7 : 0))
    }

    @Test("a new cluster with a member down discards outcomes from its first turn", .proves("job-9"))
    func absentMember() throws {
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: 3) { $0.id }
        try simulation.advance(by: .seconds(3))
        servers.kill(NodeID(3))
        try simulation.advance(by: .seconds(10))
        let cluster = try #require(servers.cluster(on: NodeID(1)))
        _ = try simulation.run {
            try cluster.run(FirstWins.job) { number, _ in number }
            return try await cluster.host(FirstWins.self).ask("a") { .start(keepsJobs: false, $0) }
        }
        try simulation.advance(by: .seconds(5))
        #expect(try servers.state(of: FirstWins.self, key: "a")?.lateCount == 0)
        try servers.restart(NodeID(3))
        try simulation.advance(by: .seconds(5))
        #expect(servers.cluster(on: NodeID(3))?.replica.view.content.shards.version == .latest)
    }

    @Test("a job that ends before a large deletion reaches it has no outcome", .proves("job-9"))
    func largeDeletion() throws {
        var log = try JobMachine()
        try log.apply(.upkeep(version: .v5))
        try log.commit("s", (0..<2100).map { .startJob(StoredJob(try JobMachine.id("\($0)"), bytes: [1])) })
        try log.commit("s", [.cancelOwnJobs, .delete])
        try log.restore(log.snapshot)
        try log.report(
            from: NodeID(1),
            slots: nil,
            [JobReport(key: ClusterName("2099"), token: 0, result: .outcome([1]))]
        )
        try log.apply(.upkeep())
        #expect(try log.machine.durable.inbox(of: ActorKey(kind: "k", key: "s")) == nil)
        #expect(log.jobs.records.isEmpty && log.machine.durable.brokenInvariant == nil)
    }
}
