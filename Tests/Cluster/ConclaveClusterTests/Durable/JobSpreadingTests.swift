import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster

private struct WrongCredentials: Error {}

/// Which server runs which job, and when.
@Suite(.admitted(.computing)) struct JobSpreadingTests {
    @Test("no job waits while a server has a free slot", .proves("job-6"))
    func freeSlots() throws {
        let world = try JobWorld(limit: 1, JobWorld.taking(.seconds(1)))
        try world.start((0..<30).map { "\($0)" })
        #expect(try world.outcomes(after: .milliseconds(10_500)).count == 30)
        #expect(Dictionary(grouping: world.attempts, by: \.server).values.map(\.count) == [10, 10, 10])
    }

    @Test("jobs that start together spread over the servers, although one has room for all")
    func shares() throws {
        let world = try JobWorld(limit: 100, JobWorld.taking(.seconds(5)))
        try world.start((0..<30).map { "\($0)" })
        let counts = Dictionary(grouping: world.attempts, by: \.server).values.map(\.count)
        #expect(counts.count == 3 && counts.allSatisfy { $0 <= 20 } && world.attempts.count == 30, "\(counts)")
    }

    @Test("a job on an idle cluster takes three commits")
    func commits() throws {
        let world = try JobWorld()
        let before = try world.cluster().replica.raft.status.current.commitIndex
        try world.start(["a"])
        #expect(try world.outcomes() == ["a": [.done("a")]])
        #expect(try world.cluster().replica.raft.status.current.commitIndex.rawValue - before.rawValue == 3)
    }

    @Test("starters take turns, so one starter's backlog holds up no other", .proves("job-6"))
    func fairness() throws {
        let world = try JobWorld(servers: 1, limit: 1, JobWorld.taking(.seconds(1)))
        try world.start((0..<100).map { "bulk \($0)" })
        for key in ["a", "b"] {
            _ = try world.ask(key) { .start([Errand(name: key + "1"), Errand(name: key + "2")], $0) }
        }
        try world.simulation.advance(by: .milliseconds(7_500))
        #expect(world.attempts.map(\.name) == ["bulk 0", "bulk 1", "a1", "b1", "bulk 2", "a2", "b2", "bulk 3"])
    }

    @Test("a retry goes to a server on which the job has not failed", .proves("job-6"), arguments: [1, 2])
    func brokenServers(count: UInt64) throws {
        let names = (0..<20).map { "\($0)" }
        let expected = Dictionary(uniqueKeysWithValues: names.map { ($0, [JobOutcome.done($0)]) })
        var numbers: [Int] = []
        // With some seeds, the healthy server takes each second attempt.
        for seed: UInt64 in 1...10 {
            let world = try JobWorld(seed: seed, limit: 4, attempts: 3) { job, _, cluster in
                guard cluster.id.rawValue > count else { throw WrongCredentials() }
                return job.name
            }
            try world.start(names)
            #expect(try world.outcomes(after: .seconds(5)) == expected, "seed \(seed)")
            numbers += world.attempts.map(\.number)
            if seed >= testSize(quick: 1, full: 10), numbers.contains(Int(count) + 1) { break }
        }
        #expect(numbers.max() == Int(count) + 1)
    }

    @Test("a broken server does not use up the attempts of a backlog", .proves("job-6"))
    func lastAttempt() throws {
        let world = try JobWorld(servers: 2, limit: 1, attempts: 2) { job, _, cluster in
            guard cluster.id == NodeID(2) else { throw WrongCredentials() }
            try await cluster.system.clock.sleep(for: .seconds(3))
            return job.name
        }
        try world.start((0..<5).map { "\($0)" })
        #expect(try world.outcomes(after: .seconds(17)).filter { $0.value == [.done($0.key)] }.count == 5)
    }

    @Test("a retry returns to its idle server if the others stay busy", .proves("job-6"))
    func othersBusy() throws {
        let world = try JobWorld(limit: 1) { job, attempt, cluster in
            if job.name != "a" { try await cluster.system.clock.sleep(for: .seconds(500)) }
            guard attempt.number > 1 else { throw WrongCredentials() }
            return job.name
        }
        try world.start(["long 1", "long 2"])
        try world.start(["a"])
        #expect(try world.outcomes(after: .seconds(3)).isEmpty)
        #expect(try world.outcomes(after: .seconds(3)) == ["a": [.done("a")]])
    }

    @Test("a server runs a kind that it alone has registered, and hosts no actor", .proves("job-6"))
    func onlyWorker() throws {
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: 3) { cluster in
            guard cluster.id == NodeID(3) else { return _ = try cluster.host(Errands.self) }
            try cluster.run(Errand.self) { [id = cluster.id] _, _ in "\(id.rawValue)" }
        }
        try simulation.advance(by: .seconds(3))
        let cluster = try #require(servers.cluster(on: NodeID(1)))
        let state = try simulation.run {
            _ = try await cluster.host(Errands.self).ask("s") { .start([Errand(name: "a")], $0) }
            return try await cluster.wait(for: Errands.self, key: "s") { !$0.outcomes.isEmpty }
        }
        #expect(state.outcomes == ["a": [.done("3")]])
    }
}
