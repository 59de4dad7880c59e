import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// What an idle cluster does, and that its sleeping actors miss nothing.
@Suite(.admitted(.computing)) struct IdleClusterTests {
    /// Returns when the owners and the routers sleep.
    private func idleWorld() throws -> DurableWorld {
        let world = try DurableWorld(seed: 2)
        try world.simulation.advance(by: .seconds(1))
        return world
    }

    @Test("an idle cluster takes steps only for heartbeats, leases and clocks")
    func steps() throws {
        var configuration = Simulation.Configuration()
        configuration.traceCapacity = 2_000
        let simulation = Simulation(seed: 2, configuration)
        let servers = try SimulatedActorCluster(simulation, servers: 3) { cluster in
            try cluster.run(Errand.self) { job, _ in job.name }
            return try cluster.host(Errands.self)
        }
        try simulation.advance(by: .seconds(2))
        let errands = try #require(servers.program(on: NodeID(1)))
        _ = try simulation.run { try await errands.ask("a") { .start([Errand(name: "a")], $0) } }
        try simulation.advance(by: .seconds(2))
        let first = simulation.steps
        try simulation.advance(by: .seconds(2))

        var runs: [Substring: Int] = [:]
        for line in simulation.trace.description.split(separator: "\n") {
            let columns = line.split(separator: " ")
            guard let step = Int(columns[0]), step > first, columns[3].hasPrefix("run") else { continue }
            runs[columns[4].hasPrefix("/remote") ? "/remote" : columns[4], default: 0] += 1
        }
        let limits: [Substring: Int] = [
            "/node/consensus": 280, "/cluster/steward": 110, "/remote": 96, "/node/applier": 30,
        ]
        #expect(runs.keys.sorted() == limits.keys.sorted())
        #expect(runs.allSatisfy { $0.value <= limits[$0.key] ?? 0 }, "\(runs)")
        #expect(simulation.steps - first <= 860)
    }

    @Test("a timer wakes its owner on time, whatever the time of day does", arguments: [0, 3600, -3600])
    func timer(step: Int) throws {
        let world = try idleWorld()
        try world.ask("a", .start("t", milliseconds: 6_030, repeats: false, [.append(1)]))
        try world.simulation.advance(by: .seconds(1))
        for server in world.running { world.servers.setClockShift(of: server, seconds: step) }
        try world.simulation.advance(by: .seconds(5))
        #expect(try world.servers.state(of: Journal.self, key: "a")?.entries == [])
        try world.simulation.advance(by: .milliseconds(50))
        #expect(try world.servers.state(of: Journal.self, key: "a")?.entries == [1])
    }

    @Test("the log learns of a step of all clocks although the owners sleep")
    func clockStep() throws {
        let world = try idleWorld()
        for server in world.running { world.servers.setClockShift(of: server, seconds: 3600) }
        try world.simulation.advance(by: .seconds(3))
        let machine = try #require(world.cluster(NodeID(1)).replica.raft.simulatedReplica).machine
        #expect(machine.durable.time.shift.magnitude > 3_500_000_000)
    }

    @Test("a job's retry wakes its runner on time")
    func retry() throws {
        let world = try JobWorld(seed: 2) { job, attempt, _ in
            guard attempt.number > 1 else { throw JobRetry("later", after: .milliseconds(3_030)) }
            return job.name
        }
        try world.start(["a"])
        try world.simulation.advance(by: .seconds(4))
        try #require(world.attempts.count == 2)
        let pause = world.attempts[1].beganAt - world.attempts[0].beganAt
        #expect(pause >= .milliseconds(3_030) && pause < .milliseconds(3_060))
    }
}
