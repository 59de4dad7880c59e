import ConclaveRaft
import ConclaveSimulation
import RaftCore
import Testing

@testable import ConclaveCluster

@Suite struct VoterTests {
    private let times = LeaseTimes(lease: 2_000_000_000)

    /// The first steps for the voters 1 to `voters`, of which the last leads.
    private func steps(
        _ count: Int = 1,
        voters: UInt64,
        learners: [UInt64] = [],
        active: [UInt64],
        silentSeconds: [UInt64: UInt64] = [:]
    ) -> [ConfigurationStep] {
        var plan = VoterPlan(leader: NodeID(voters), times: times)
        for (server, seconds) in silentSeconds { plan.silence[NodeID(server)] = seconds * 1_000_000_000 }
        let configuration = Configuration(voters: (1...voters).map { NodeID($0) }, learners: learners.map { NodeID($0) })
        let tenures = active.map { Tenure(server: NodeID($0), process: 7, epoch: $0, leaseNanoseconds: times.lease) }
        return (0..<count).compactMap { _ in plan.nextStep(from: configuration, Ownership(tenures: tenures)) }
    }

    private func voters(_ cluster: ActorCluster) -> [NodeID] { cluster.status.members.filter(\.isVoter).map(\.id) }

    @Test("the leader promotes active learners up to five voters, and demotes beyond")
    func upToFive() {
        #expect(steps(voters: 4, learners: [5, 6], active: [6]) == [.promote(NodeID(6))])
        #expect(steps(voters: 5, learners: [6], active: [6]) == [])
        #expect(steps(voters: 6, active: [1, 3, 4, 5, 6]) == [.demote(NodeID(2))])
        #expect(steps(voters: 6, active: [1, 2, 3, 4, 5, 6]) == [.demote(NodeID(5))])
    }

    @Test("a learner that cannot be promoted does not block the others")
    func takingTurns() {
        #expect(steps(3, voters: 3, learners: [4, 5], active: [4, 5]).map(\.id.rawValue) == [4, 5, 4])
    }

    @Test("a voter loses its vote after five leases of silence, unless it is one of three")
    func absence() {
        #expect(steps(voters: 5, active: [2, 3, 4, 5], silentSeconds: [1: 9]) == [])
        #expect(steps(voters: 5, active: [2, 3, 4, 5], silentSeconds: [1: 10]) == [.demote(NodeID(1))])
        #expect(steps(voters: 3, active: [2, 3], silentSeconds: [1: 99]) == [])
        #expect(steps(voters: 3, learners: [4], active: [2, 3, 4], silentSeconds: [1: 99]) == [.promote(NodeID(4))])
    }

    @Test("seven servers survive the loss of five, one after the other", arguments: [true, false])
    func replaced(isGraceful: Bool) throws {
        let world = try CounterCluster(seed: isGraceful ? 1 : 2, servers: 7)
        var running = world.servers.servers
        func isReplaced() throws -> Bool {
            try running.allSatisfy { server in
                let voters = try voters(world.cluster(server))
                return voters.count == max(3, min(5, running.count))
                    && voters.count(where: running.contains) == min(5, running.count)
            }
        }
        try world.wait(.seconds(3), isReplaced)
        while running.count > 2 {
            let leader = try #require(world.cluster(running[0]).status.leader)
            if isGraceful {
                try world.simulation.run { await world.servers.stop(leader) }
            } else {
                world.servers.kill(leader)
            }
            running.removeAll { $0 == leader }
            try world.simulation.advance(by: .seconds(11))
            try world.wait(.seconds(4), isReplaced)
        }
        #expect(try world.askToken(through: running[0]) == world.token)
        running = world.servers.servers
        for server in running { try world.servers.restart(server) }
        try world.wait(.seconds(10)) { try world.isSettled && isReplaced() }
    }

    @Test("three founders can lose one after two servers have joined and stopped for good")
    func shrinks() throws {
        let world = try CounterCluster()
        let (founders, first) = (world.servers.servers, try world.cluster(NodeID(1)))
        let guests = try (0..<2).map { _ in try world.servers.startJoiningServer() }
        for guest in guests { try world.simulation.run { try await first.add(guest.id, at: guest.address) } }
        try world.wait(.seconds(3)) { voters(first).count == 5 }
        for guest in guests { world.servers.kill(guest.id) }
        try world.wait(.seconds(12)) { voters(first) == founders }
        world.servers.kill(NodeID(3))
        try world.simulation.advance(by: .seconds(15))
        try world.register("a", on: first.id)
        #expect(voters(first) == founders)
    }

    @Test("a step that was planned for an earlier configuration is refused")
    func outdatedStep() throws {
        let world = try CounterCluster(servers: 4)
        let leader = try world.cluster(#require(world.cluster(NodeID(1)).status.leader))
        let (server, others) = (leader.parts.server, world.others(than: leader.id))
        let earlier = server.status.current.configuration
        try world.simulation.run { try await leader.remove(others[0]) }
        let result = try world.simulation.run {
            await withCheckedContinuation { (caller: CheckedContinuation<AdminResult, Never>) in
                server.change(.demote(others[1]), from: earlier, AdminCompletion { caller.resume(returning: $0) })
            }
        }
        #expect(throws: AdminError.refused(.changeInProgress)) { try result.get() }
    }
}
