import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster

@Suite(.admitted(.computing)) struct ClusterNameTests {
    private let n1 = NodeID(1)
    private let n2 = NodeID(2)
    private let n3 = NodeID(3)

    @Test("of simultaneous registrations on all servers exactly one succeeds", .proves("unique-1"))
    func race() throws {
        let world = try CounterCluster()
        let rivals = try world.servers.servers.map { (try world.cluster($0), try world.spawn(on: $0)) }
        let winners: [UInt64] = try world.simulation.run {
            await withTaskGroup(of: UInt64?.self) { group in
                for (cluster, actor) in rivals {
                    group.addTask { (try? await cluster.register(actor, as: "a")).map { _ in cluster.id.rawValue } }
                }
                return await group.reduce(into: [UInt64]()) { if let winner = $1 { $0.append(winner) } }
            }
        }
        #expect(winners.count == 1)
        for server in world.servers.servers { #expect(try world.owner(of: "a", from: server) == winners.first) }
        #expect(clusterFailure { try world.register("a", on: n1) } == .nameTaken)
        #expect(clusterFailure { try world.owner(of: "b", from: n1) } == .notFound)
    }

    @Test("a name is free when its actor ends or is unregistered, and its token rises", .proves("unique-2"))
    func freed() throws {
        let world = try CounterCluster()
        let first = try world.register("a", on: n1)
        let cluster = try world.cluster(n1)
        #expect(try world.simulation.run { try await cluster.register(first.actor, as: "a") } == first.token)
        first.actor.send(.end)
        try world.simulation.settle()
        let second = try world.register("a", on: n1)
        try world.simulation.run { try await cluster.unregister("a") }
        let third = try world.register("a", on: n2)
        #expect(first.token < second.token && second.token < third.token)
        try world.simulation.run { try await cluster.unregister("a") }
        #expect(try world.owner(of: "a", from: n3) == 2)
        let proxy = try world.simulation.run { try await cluster.find("a", of: LedgerCounter.Message.self) }
        #expect(clusterFailure { try world.simulation.run { try await cluster.register(proxy, as: "b") } } == .invalid)
    }

    @Test("registering an actor that has ended may have taken effect only if it ended late", arguments: [false, true])
    func endedActor(endsDuringCall: Bool) throws {
        let world = try CounterCluster()
        let cluster = try world.cluster(n1)
        let actor = try world.register("first", on: n1).actor
        var faults = NetworkFaults()
        faults.delay = .milliseconds(20) ... .milliseconds(20)
        world.servers.setNetworkFaults(faults)
        let failure = #expect(throws: ClusterError.self) {
            try world.simulation.run {
                try await withThrowingTaskGroup(of: Void.self) { group in
                    group.addTask {
                        try await cluster.system.clock.sleep(for: .milliseconds(5))
                        actor.send(.end)
                    }
                    if !endsDuringCall { _ = try await actor.terminated() }
                    try await cluster.register(actor, as: "a")
                }
            }
        }
        #expect(failure?.reason == .invalid)
        #expect(failure?.mayHaveTakenEffect == endsDuringCall)
    }

    @Test("a cut server kills its named actors before their names are free", .proves("unique-6"))
    func leaseEnds() throws {
        let world = try CounterCluster()
        let cluster = try world.cluster(n1)
        let ledger = CounterLedger()
        let other = try world.cluster(n2)
        let actor = try cluster.system.spawn { LedgerCounter(ledger) }
        _ = try world.simulation.run { try await cluster.register(actor, as: "a") }
        try world.wait(.seconds(1)) { other.status.nameCount == 1 }
        world.servers.partition([n1])
        try world.wait(.seconds(4)) { other.status.nameCount == 0 }
        #expect(ledger.now.alive == 0)
    }

    @Test("while links flap, each registration ends in time and no failed one stays", .proves("unique-3"))
    func flapping() throws {
        let world = try CounterCluster()
        let cluster = try world.cluster(n1)
        let actor = try world.spawn(on: n1)
        let simulation = world.simulation
        var faults = NetworkFaults()
        faults.delay = .milliseconds(1) ... .milliseconds(20)
        world.servers.setNetworkFaults(faults)
        let registered = try simulation.run { [n1, n2, n3] in
            var registered: [String] = []
            for number in 0..<60 {
                if number % 5 == 1 { world.servers.disconnect(n1, number.isMultiple(of: 2) ? n2 : n3) }
                if number % 20 == 9 { world.servers.partition([n1]) } else { world.servers.heal() }
                let start = simulation.time
                let timeout = Duration.milliseconds(10 + number % 7 * 25)
                if (try? await cluster.register(actor, as: "\(number)", timeout: timeout)) != nil {
                    registered.append("\(number)")
                }
                #expect(simulation.time - start <= timeout + .milliseconds(2))
            }
            return registered
        }
        try simulation.advance(by: .seconds(4))
        #expect((1..<60).contains(registered.count))
        #expect(cluster.status.names.map(\.name) == registered.sorted())
    }

    @Test("when one of three servers dies, the others keep their actors and names", .proves("cluster-4"))
    func oneDies() throws {
        let world = try CounterCluster()
        let victim = world.others(than: world.host)[0]
        let token = world.token
        for server in world.servers.servers { try world.register("\(server)", on: server) }
        world.servers.kill(victim)
        try world.simulation.advance(by: .seconds(4))
        for server in world.others(than: victim) {
            #expect(try world.owner(of: "\(server)", from: world.host) == server.rawValue)
        }
        #expect(clusterFailure { try world.owner(of: "\(victim)", from: world.host) } == .notFound)
        #expect(world.token == token)
    }

    @Test("a restarted server waits for its earlier lease, and gets its name again", .proves("cluster-4"))
    func restart() throws {
        let world = try CounterCluster(servers: 1)
        let first = try world.register("a", on: n1)
        world.servers.kill(n1)
        try world.servers.restart(n1)
        let start = world.simulation.time
        #expect(try world.register("a", on: n1).token > first.token)
        #expect(world.simulation.time - start > .seconds(2))
    }

    @Test("only one notice of a durable actor waits for a name that is out of reach")
    func unreachableNotices() throws {
        let world = try CounterCluster()
        let pair = world.others(than: try #require(try world.cluster(n1).status.leader))
        try world.register("a", on: pair[0])
        world.servers.cut(from: pair[0], to: pair[1])
        world.servers.cut(from: pair[1], to: pair[0])
        try world.simulation.advance(by: .seconds(5))
        let cluster = try world.cluster(pair[1])
        let start = world.simulation.time
        try world.simulation.run {
            var lookups = NameLookups()
            for _ in 0..<10 { _ = try? await lookups.find("a", of: Int.self, since: cluster.local.now, in: cluster) }
        }
        let waited = world.simulation.time - start
        #expect(waited > .seconds(1) && waited < .seconds(4))
    }

    @Test("a cut between two servers is reported, and disturbs no other pair", .proves("cluster-5"))
    func onePairCut() throws {
        let world = try CounterCluster()
        let leader = try #require(try world.cluster(n1).status.leader)
        let pair = world.others(than: leader)
        let token = world.token
        try world.register("a", on: pair[0])
        world.servers.cut(from: pair[0], to: pair[1])
        world.servers.cut(from: pair[1], to: pair[0])
        #expect(try world.owner(of: "a", from: leader) == pair[0].rawValue)
        try world.simulation.advance(by: .seconds(5))
        #expect(clusterFailure { try world.owner(of: "a", from: pair[1]) } == .unreachable)
        #expect(try world.cluster(leader).status.members.allSatisfy { $0.isActive && $0.isConnected })
        #expect(world.ledger.now.lines.count { $0.contains("no longer reach") } == 2)
        #expect(world.token == token)
    }

    @Test("members, names and traffic appear in the snapshot and in the log", .proves("cluster-10"))
    func observed() throws {
        let world = try CounterCluster { $0.lease = .seconds(20) }
        try world.register("carts/\n42", on: n1)
        _ = try world.owner(of: "carts/\n42", from: n2)
        let system = try world.cluster(n2).system
        let snapshot = try world.simulation.run { await system.snapshot() }
        let status = try #require(snapshot.cluster)
        #expect(status.members.map(\.id) == [n1, n2, n3])
        #expect(status.members[0].bytesSent > 0 && status.members[0].messagesReceived > 0)
        #expect(status.singletons.map(\.token) == [world.token])
        #expect("\(snapshot)".contains(#"name "carts/\n42"  on n1"#))
        // The first line about the members may come before the test listens.
        let cluster = try world.cluster(n2)
        try world.simulation.run { [n3] in try await cluster.remove(n3, timeout: .seconds(60)) }
        try world.simulation.advance(by: .seconds(60))
        let expected = [
            "the members are n1, n2", "n3 has joined", #"the singleton "counter" is on"#, "traffic with n1",
            "registered names in the cluster: 1",
        ]
        for text in expected { #expect(world.ledger.now.lines.contains { $0.hasPrefix("n2: \(text)") }) }
    }

    @Test(
        "a standby that has seen an actor's end gets its name",
        .proves("unique-5"),
        arguments: [UInt64(1), 2, 3],
        [false, true]
    )
    func standby(server: UInt64, crashes: Bool) throws {
        let world = try CounterCluster()
        let home = crashes && server == 1 ? n2 : n1
        let first = try world.register("a", on: home)
        let cluster = try world.cluster(NodeID(server))
        let standby = try world.spawn(on: NodeID(server))
        var faults = NetworkFaults()
        faults.delay = .milliseconds(10) ... .milliseconds(10)
        world.servers.setNetworkFaults(faults)
        let token = try world.simulation.run {
            let holder = try await cluster.find("a", of: LedgerCounter.Message.self)
            if crashes { world.servers.kill(home) } else { holder.send(.end) }
            _ = try await holder.terminated()
            return try await cluster.register(standby, as: "a")
        }
        #expect(token > first.token)
    }

    @Test("a living actor's name is refused at once, an unreachable one's after a wait", .proves("unique-5"))
    func livingHolder() throws {
        let world = try CounterCluster()
        let pair = world.others(than: try #require(try world.cluster(n1).status.leader))
        try world.register("a", on: pair[0])
        for (isCut, times) in [(false, Duration.zero ..< .milliseconds(50)), (true, .seconds(6) ..< .seconds(8))] {
            if isCut { world.servers.cut(from: pair[0], to: pair[1]) }
            let start = world.simulation.time
            #expect(clusterFailure { try world.register("a", on: pair[1]) } == .nameTaken)
            #expect(times.contains(world.simulation.time - start))
        }
    }
}
