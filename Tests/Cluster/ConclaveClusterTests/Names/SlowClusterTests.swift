import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Testing

/// Distance, load and slow disks are not failures.
@Suite(.admitted(.computing)) struct SlowClusterTests {
    /// Registers an actor on each of `servers`, runs `trouble`, and expects that the actors are still alive.
    private func expectNamesSurvive(_ world: CounterCluster, on servers: [NodeID], _ trouble: () throws -> Void) throws
    {
        let actors = try servers.map { try world.register("on-\($0)", on: $0).actor }
        try trouble()
        for actor in actors {
            let token = try world.simulation.run { try? await actor.ask { .token($0) } }
            #expect(token != nil, "seed \(world.simulation.seed): \(world.ledger.now.lines.suffix(8))")
        }
    }

    private func leader(of world: CounterCluster) throws -> NodeID {
        try #require(try world.cluster(NodeID(1)).status.leader)
    }

    @Test("at a round trip of 200 ms, all servers keep their lease and find names", arguments: [3, 5])
    func distantLinks(servers count: Int) throws {
        let world = try CounterCluster(servers: count)
        world.servers.setNetworkFaults(.distant)
        try expectNamesSurvive(world, on: world.servers.servers) {
            try world.simulation.advance(by: .seconds(6))
            for server in world.servers.servers { #expect(try world.owner(of: "on-\(NodeID(1))", from: server) == 1) }
        }
        #expect(world.ledger.now.starts.count == 1)
    }

    /// An even seed kills the leader, and an odd one cuts it off.
    private static let elections: [(UInt64, Int)] = testSize(
        quick: [(1, 5), (2, 3)],
        full: (UInt64(1)...6).flatMap { seed -> [(UInt64, Int)] in [(seed, 3), (seed, 5)] }
    )

    @Test(
        "at a round trip of 200 ms, a lease outlasts the failure of the leader",
        arguments: elections
    )
    func distantElection(seed: UInt64, servers count: Int) throws {
        // With five voters, a renewal takes two round trips.
        let world = try CounterCluster(seed: seed, servers: count) { if count == 5 { $0.lease = .seconds(3) } }
        world.servers.setNetworkFaults(.distant)
        let leader = try leader(of: world)
        try expectNamesSurvive(world, on: world.others(than: leader)) {
            if seed.isMultiple(of: 2) { world.servers.kill(leader) } else { world.servers.partition([leader]) }
            try world.simulation.advance(by: .seconds(4))
        }
    }

    @Test(
        "names survive if all disks stall during a registration",
        arguments: testSize(quick: [1, 3], full: [1, 3, 5])
    )
    func stalledDisks(servers count: Int) throws {
        let world = try CounterCluster(servers: count)
        try expectNamesSurvive(world, on: world.servers.servers) {
            for server in world.servers.servers { world.servers.machine(of: server).hangDisk(for: .seconds(8)) }
            _ = try? world.register("late", on: NodeID(1))
            try world.simulation.advance(by: .seconds(10))
        }
        #expect(world.ledger.now.starts.count == 1)
    }

    @Test("busy workers on all servers cost no lease and no election", arguments: [1, 3])
    func busyWorkers(servers count: Int) throws {
        let world = try CounterCluster(servers: count)
        let first = try leader(of: world)
        try expectNamesSurvive(world, on: world.servers.servers) {
            for server in world.servers.servers { world.servers.machine(of: server).occupyWorkers(for: .seconds(10)) }
            for _ in 0..<110 {
                try world.simulation.advance(by: .milliseconds(100))
                try #require(try leader(of: world) == first && world.isSettled)
            }
        }
        #expect(world.ledger.now.starts.count == 1)
    }
}
