import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Testing

@Suite(.admitted(.computing)) struct ClusterMembershipTests {
    private let n1 = NodeID(1)
    private let n2 = NodeID(2)
    private let n3 = NodeID(3)

    private func addServer(to world: CounterCluster) throws {
        let member = try world.cluster(n1)
        let new = try world.servers.startJoiningServer()
        try world.simulation.run { try await member.add(new.id, at: new.address) }
    }

    private func voters(_ cluster: ActorCluster) -> Int { cluster.status.members.count(where: \.isVoter) }

    private func group(_ world: CounterCluster, on server: NodeID) throws -> Group<LedgerCounter.Message> {
        try world.cluster(server).group("room", of: LedgerCounter.Message.self)
    }

    @Test("one server grows to nine with five voters, and no name or singleton moves", .proves("cluster-1"))
    func grows() throws {
        let world = try CounterCluster(servers: 1)
        let first = try world.cluster(n1)
        let token = world.token
        try world.register("a", on: n1)
        let names = first.status.names
        for _ in 2...9 { try addServer(to: world) }
        try world.wait(.seconds(5)) { world.isSettled && voters(first) == 5 }
        #expect(first.status.members.count == 9)
        #expect(try world.owner(of: "a", from: NodeID(9)) == 1)
        #expect(try world.askToken(through: NodeID(9)) == token)
        #expect(first.status.names == names)
        #expect(clusterFailure { try addServer(to: world) } == .limit)
    }

    @Test("a joining server is not active until it has caught up, and shows its progress", .proves("cluster-11"))
    func catchesUp() throws {
        let world = try CounterCluster(servers: 1)
        let first = try world.cluster(n1)
        func write(_ numbers: Range<Int>) throws {
            // The number comes first, because each `status` sorts the names.
            for number in numbers { try world.register("\(number)" + String(repeating: "x", count: 200), on: n1) }
        }
        try write(0..<30)
        let new = try world.servers.startJoiningServer()
        world.servers.limitBandwidth(from: n1, to: new.id, bitsPerSecond: 40_000)
        try world.simulation.run { try await first.add(new.id, at: new.address) }
        // These entries follow the one that adds the server.
        try write(30..<130)
        var hasReported = false
        try world.wait(.seconds(60)) {
            if new.status.description.contains("catching up") { hasReported = true }
            return first.status.members.contains { $0.id == new.id && $0.isActive }
        }
        #expect(hasReported)
        #expect(new.status.nameCount == 130)
        try world.wait(.seconds(5)) { world.isSettled && new.status.catchUp == nil }
    }

    @Test("of two servers that are added to eight at once, one is refused")
    func racingAdds() throws {
        let world = try CounterCluster(servers: 8)
        let member = try world.cluster(n1)
        let ninth = try world.servers.startJoiningServer()
        let tenth = try world.servers.startJoiningServer()
        let failure = clusterFailure {
            try world.simulation.run {
                async let first: Void = member.add(ninth.id, at: ninth.address)
                async let second: Void = member.add(tenth.id, at: tenth.address)
                _ = try await (first, second)
            }
        }
        #expect(failure == .limit)
        try world.simulation.advance(by: .milliseconds(300))
        #expect(member.status.members.count == 9)
    }

    @Test("a founder that keeps isNewCluster is warned when the cluster grows")
    func keptNewCluster() throws {
        let world = try CounterCluster(servers: 1) { $0.isNewCluster = true }
        func isWarned() -> Bool { world.ledger.now.lines.contains { $0.hasPrefix("n1: isNewCluster is set") } }
        #expect(!isWarned())
        try addServer(to: world)
        try world.wait(.seconds(1), isWarned)
    }

    @Test("of seven founders five vote, and a learner replaces a voter that leaves", .proves("cluster-1"))
    func leaves() throws {
        let world = try CounterCluster(servers: 7)
        let host = try world.cluster(world.host)
        let token = world.token
        let other = try world.cluster(world.others(than: host.id)[0])
        try world.wait(.seconds(3)) { voters(other) == 5 }
        try world.simulation.run { try await host.remove(host.id) }
        try world.wait(.milliseconds(100)) { world.token > token }
        try world.wait(.seconds(2)) { other.status.members.count == 6 && voters(other) == 5 }
        #expect(clusterFailure { try world.register("a", on: host.id) } == .stopped)
        #expect(try world.simulation.run { try await host.terminated() }.isNormal)
        world.expectOneAtATime()
    }

    @Test("a server that is removed while it runs loses its singleton safely", .proves("cluster-1"))
    func removed() throws {
        let world = try CounterCluster()
        let host = world.host
        let token = world.token
        let other = try world.cluster(world.others(than: host)[0])
        try world.simulation.run { try await other.remove(host) }
        try world.wait(.seconds(4)) { world.token > token }
        world.expectOneAtATime()
    }

    @Test("a minority keeps references and groups, refuses names, and says so", .proves("cluster-6"))
    func minority() throws {
        let world = try CounterCluster(servers: 5)
        let here = try group(world, on: n1)
        let member = try world.spawn(on: n2)
        world.servers.partition([n1, n2])
        try world.simulation.advance(by: .seconds(4))
        try group(world, on: n2).join(member)
        try world.wait(.milliseconds(100)) { here.count == 1 }
        #expect(try world.simulation.run { try await here.members[0].ask { .token($0) } } == 2)
        let cluster = try world.cluster(n1)
        #expect(!cluster.status.hasMajority)
        #expect(world.ledger.now.lines.contains { $0.hasPrefix("n1: no majority answers") })
        let actor = try world.spawn(on: n1)
        let timeout = Duration.milliseconds(300)
        let calls: [@Sendable () async throws -> Void] = [
            { try await cluster.register(actor, as: "a", timeout: timeout) },
            { _ = try await cluster.find("a", of: Int.self, timeout: timeout) },
        ]
        for call in calls { #expect(clusterFailure { try world.simulation.run(call) } == .noMajority) }
        #expect(throws: AskError.self) { try world.askToken(through: n1, timeout: timeout) }
    }

    @Test("a group spans the cluster, and follows leaves, ends, cuts and restarts", .proves("cluster-9"))
    func groups() throws {
        let world = try CounterCluster()
        let ledger = CounterLedger()
        let members = try [n1, n2, n2, n2].map { server in
            let actor = try world.cluster(server).system.spawn { LedgerCounter(ledger) }
            try group(world, on: server).join(actor)
            return actor
        }
        try world.simulation.advance(by: .milliseconds(50))
        let late = try group(world, on: n3)
        #expect(late.count == 4)
        late.broadcast(.add(7))
        try world.wait(.milliseconds(50)) { ledger.now.numbers == [7, 7, 7, 7] }
        try group(world, on: n2).leave(members[1])
        members[2].send(.end)
        try world.wait(.milliseconds(50)) { late.count == 2 }
        world.servers.partition([n2])
        try world.wait(.seconds(4)) { late.count == 1 }
        world.servers.heal()
        try world.wait(.seconds(6)) { late.count == 2 }
        world.servers.kill(n3)
        try world.servers.restart(n3)
        try world.wait(.seconds(2)) { try group(world, on: n3).count == 2 }
        #expect(clusterFailure { try world.cluster(n3).group("room", of: Int.self) } == .nameTaken)
    }

    @Test("the servers' actors connect although the first frames of all links are lost")
    func lostIntroductions() throws {
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: 3) { _ in }
        var faults = NetworkFaults()
        faults.dropsPerMille = 1000
        servers.setNetworkFaults(faults)
        try simulation.advance(by: .seconds(1))
        servers.setNetworkFaults(NetworkFaults())
        try simulation.advance(by: .seconds(8))
        let members = servers.servers.compactMap(servers.cluster).flatMap(\.status.members)
        let connected = members.filter(\.isConnected)
        #expect(connected.count == 9)
    }

    @Test("after a cut of an hour, a server rejoins by itself", .proves("cluster-5"))
    func longCut() throws {
        // Rare heartbeats make an hour cheap.
        let world = try CounterCluster {
            $0.lease = .seconds(120)
            $0.remote.heartbeat = .seconds(10)
            $0.remote.peerTimeout = .seconds(30)
        }
        let host = world.host
        world.servers.partition([host])
        try world.simulation.advance(by: .seconds(3600))
        world.servers.heal()
        try world.wait(.seconds(120)) { world.isSettled }
        #expect(try world.askToken(through: host) == world.token)
        world.expectOneAtATime()
    }

    @Test("a thin link slows the actors' messages too")
    func thinLink() throws {
        let world = try CounterCluster()
        let sender = world.others(than: world.host)[0]
        let router = try world.router(sender)
        world.servers.limitBandwidth(from: sender, to: world.host, bitsPerSecond: 64_000)
        for number in 0..<1000 { router.send(.add(number)) }
        try world.simulation.advance(by: .milliseconds(300))
        #expect(world.ledger.now.numbers.count < 1000)
        try world.wait(.seconds(10)) { world.ledger.now.numbers.count == 1000 }
    }

    @Test("an error of the set-up fails the simulation")
    func setUpFails() throws {
        let simulation = Simulation(seed: 1)
        let cluster = try SimulatedActorCluster(simulation, servers: 1) { try await $0.find("a", of: Int.self) }
        #expect(throws: SimulationError.self) { try simulation.advance(by: .seconds(2)) }
        #expect(cluster.program(on: n1) == nil)
    }
}
