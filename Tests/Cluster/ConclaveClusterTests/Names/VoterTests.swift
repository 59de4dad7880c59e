import ConclaveRaft
import ConclaveSimulation
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

@Suite(.admitted(.computing)) struct VoterTests {
    private let times = LeaseTimes(lease: 2_000_000_000)

    /// The first steps for the voters 1 to `voters`, of which the last leads.
    private func steps(
        _ count: Int = 1,
        voters: UInt64,
        learners: [UInt64] = [],
        active: [UInt64],
        unwilling: [UInt64] = [],
        silentSeconds: [UInt64: UInt64] = [:]
    ) -> [ConfigurationStep] {
        var plan = VoterPlan(leader: NodeID(voters), times: times)
        for (server, seconds) in silentSeconds { plan.silence[NodeID(server)] = seconds * 1_000_000_000 }
        let configuration = Configuration(
            voters: (1...voters).map { NodeID($0) },
            learners: learners.map { NodeID($0) }
        )
        var memberships = active.map {
            MembershipEntry(server: NodeID($0), process: 7, epoch: $0, leaseNanoseconds: times.lease)
        }
        for index in memberships.indices { memberships[index].mayVote = !unwilling.contains(active[index]) }
        return (0..<count).compactMap { _ in plan.nextStep(from: configuration, Ownership(memberships: memberships)) }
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

    @Test(
        "seven servers survive the loss of five, one after the other",
        .proves("cluster-2"),
        arguments: testSize(quick: [false], full: [true, false])
    )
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

    @Test("three founders can lose one after two servers have joined and stopped for good", .proves("cluster-2"))
    func shrinks() throws {
        let world = try CounterCluster()
        let founders = world.servers.servers
        let first = try world.cluster(NodeID(1))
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
        let server = leader.replica.raft
        let others = world.others(than: leader.id)
        let earlier = server.status.current.configuration
        try world.simulation.run { try await leader.remove(others[0]) }
        let result = try world.simulation.run {
            await withCheckedContinuation { (caller: CheckedContinuation<AdminResult, Never>) in
                server.change(.demote(others[1]), from: earlier, AdminCompletion { caller.resume(returning: $0) })
            }
        }
        #expect(throws: AdminError.refused(.changeInProgress)) { try result.get() }
    }

    @Test("a server that may not vote is never promoted, and gives up a vote that it has")
    func unwilling() {
        #expect(steps(voters: 1, learners: [2], active: [1, 2], unwilling: [2]) == [])
        #expect(steps(voters: 3, learners: [4], active: [1, 2, 3, 4], unwilling: [2]) == [.promote(NodeID(4))])
        #expect(steps(voters: 3, active: [1, 2, 3], unwilling: [2]) == [.demote(NodeID(2))])
        #expect(steps(voters: 1, active: [1], unwilling: [1]) == [])
    }

    @Test("a server without a vote owns names, and its loss leaves the majority alone", .proves("cluster-2"))
    func neverVotes() throws {
        let world = try CounterCluster(servers: 1)
        let first = try world.cluster(NodeID(1))
        let guest = try world.servers.startJoiningServer(mayVote: false)
        try world.simulation.run { try await first.add(guest.id, at: guest.address) }
        // The guest has not yet told whether it may vote.
        #expect(clusterFailure { try world.simulation.run { try await first.remove(first.id) } } == .invalid)
        try world.register("a", on: guest.id)
        #expect(try world.askToken(through: guest.id) == world.token)
        world.servers.kill(first.id)
        try world.servers.restart(first.id)
        try world.wait(.seconds(10)) { world.isSettled }
        try world.simulation.advance(by: .seconds(1))
        world.servers.kill(guest.id)
        try world.register("b", on: first.id)
        #expect(try voters(world.cluster(first.id)) == [first.id])
    }

    @Test("a server without a vote becomes active while a member is down")
    func memberIsDown() throws {
        let world = try CounterCluster()
        let first = try world.cluster(NodeID(1))
        let guest = try world.servers.startJoiningServer(mayVote: false)
        world.servers.kill(NodeID(3))
        try world.simulation.advance(by: .seconds(3))
        try world.simulation.run { try await first.add(guest.id, at: guest.address) }
        try world.wait(.seconds(5)) { first.status.members.contains { $0.id == guest.id && $0.isActive } }
        try world.servers.restart(NodeID(3))
        try world.wait(.seconds(5)) { world.isSettled }
        #expect(voters(first).count == 3)
    }

    @Test("a join without a vote needs version 1, and keeps its stored bytes")
    func storedForm() throws {
        let lease: [UInt8] = [0, 0x94, 0x35, 0x77, 0, 0, 0, 0]
        func word(_ byte: UInt8) -> [UInt8] { [byte, 0, 0, 0, 0, 0, 0, 0] }
        let command = Array([[1, 1], word(2), word(7), lease].joined())
        let snapshot = Array([[1], word(1), [1], word(2), word(7), word(1), lease, word(0), [0x81, 0]].joined())
        let join = ClusterCommand.join(NodeID(2), process: 7, leaseNanoseconds: times.lease, mayVote: false)
        #expect(join.encoded == command)
        #expect(ClusterMachine.requiredVersion(of: command[...]) == 1)
        var state = ClusterState()
        var written = [UInt8]()
        _ = state.apply(try ClusterCommand(decoding: command[...]))
        state.write { written += $0 }
        #expect(written == snapshot)
        #expect(try ClusterState(decoding: snapshot) == state)
    }
}
