import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

extension DurableSum {
    /// For a test in its own process, which ends if the answers are wrong.
    static func survivesOverflow(of key: String, in cluster: ActorCluster) async throws {
        let actors = try cluster.host(Self.self)
        var answers: [String] = []
        for amount in [1, .max, 2] {
            do {
                answers.append("\(try await actors.ask(key, timeout: .seconds(120)) { .add(amount, $0) })")
            } catch let error as RemoteError { answers.append(error.typeName) }
        }
        precondition(answers == ["1", "ActorTrap", "3"], "\(answers)")
    }

    static func startThreeServers() async throws -> [ActorCluster] {
        let ports = Dictionary(uniqueKeysWithValues: try (1...3).map { (NodeID($0), try RaftPort()) })
        var servers: [ActorCluster] = []
        for (id, port) in ports {
            var options = ActorClusterOptions(
                id: id,
                peers: ports.mapValues { "127.0.0.1:\($0.number)" },
                directory: ""
            )
            options.storage = .memory()
            options.port = port
            options.lease = .seconds(20)
            servers.append(try await ActorCluster(options, in: ActorSystem("server", workers: 2)))
        }
        for server in servers { _ = try server.host(Self.self) }
        return servers
    }
}

private struct Deck: DurableBehavior {
    static let kind = "deck"
    var cards = Array(0..<52).shuffled()

    mutating func receive(_ message: consuming Int, _ turn: inout Turn<Self>) {}
}

@Suite(.admitted(.realTime)) struct DurableOwnerTests {
    @Test("a default that differs only in its order is stored")
    func shuffledDefault() throws {
        let state = try OpenedState<Deck>(nil, of: ActorKey(kind: Deck.kind, key: "a"))
        let stored = try state.save()
        #expect(stored != nil)
    }

    @Test("turns with a large state stop running while their commit waits")
    func heldBytes() throws {
        final class Count: Sendable { let turns = Atomic(0) }
        let world = try DurableWorld(servers: 1)
        let count = Count()
        Journal.hooks.withLock { $0["count"] = { count.turns.add(1, ordering: .relaxed) } }
        defer { Journal.hooks.withLock { $0["count"] = nil } }
        try world.ask("a", .pad(bytes: 250_000))
        world.servers.machine(of: NodeID(1)).hangDisk(for: .milliseconds(500))
        for number in 0..<50 { try world.send("a", .append(number), .hook("count")) }
        try world.simulation.advance(by: .milliseconds(100))
        let turns = count.turns.load(ordering: .relaxed)
        #expect((1...34).contains(turns))
        #expect(try world.ask("a") == Array(0..<50))
    }

    @Test("many messages to one name share their lookups")
    func sharedLookups() throws {
        let world = try DurableWorld()
        let cluster = try world.cluster(NodeID(1))
        let start = world.simulation.time
        let releasedAt = cluster.local.now
        try world.simulation.advance(by: .milliseconds(1))
        world.servers.partition([NodeID(1)])
        try world.simulation.run {
            var lookups = NameLookups()
            for _ in 0..<10 { _ = try? await lookups.find("x", of: Int.self, since: releasedAt, in: cluster) }
        }
        let waited = world.simulation.time - start
        #expect(waited < .seconds(4))
    }

    @Test(
        "turns that may repeat a crash run with trap isolation, and others do not",
        .proves("durable-16", "durable-17")
    )
    func needsIsolation() throws {
        let actor = try ActorKey(kind: "k", key: "a")
        let failed = NodeID(3)
        func isIsolated(epoch: UInt64 = 9, attempts: UInt64 = 0, failedServer: NodeID? = nil, _ members: MemberStatus)
            -> Bool
        {
            var table = DurableTable()
            var item = InboxItem(id: 1, message: [])
            table.map.kinds[actor.kind, default: ShardMap.Kind()].shards[actor.shard.index] =
                ShardMap.Shard(owner: 1, epoch: 9, suspectThrough: 5, failedServer: failedServer)
            item.attempts = attempts
            table.changeInbox(of: actor) { $0.add(item) }
            let calls = Gate.NextCalls(count: 0, requests: [], mayFollowMail: true)
            return LoadedActor(actor, for: calls, at: 0, from: table).mayRepeatCrash(inEpoch: epoch, members)
        }
        let present = MemberStatus(all: [NodeID(1), failed])
        #expect(!isIsolated(present))
        #expect(isIsolated(attempts: 1, present), "a message is delivered again")
        #expect(isIsolated(failedServer: failed, present), "the failed server does not host the kind yet")
        #expect(isIsolated(MemberStatus(all: present.all, isAnyAbsent: true)), "an earlier owner is still down")
        #expect(isIsolated(epoch: 8, present), "the shard has just moved back")
        #expect(!isIsolated(failedServer: failed, MemberStatus(all: [NodeID(1)])), "the failed server was removed")
    }

    @Test("a worker that never becomes idle still commits", .timeLimit(.minutes(2)))
    func busyWorker() async throws {
        struct Flood: Behavior {
            func receive(_ message: consuming Void, _ context: borrowing Context<Void>) { context.myself.send(()) }
        }
        var options = ActorClusterOptions(directory: "", isNewCluster: true)
        options.storage = .memory()
        options.lease = .seconds(20)
        let system = ActorSystem("busy", workers: 1)
        let actors = try await ActorCluster(options, in: system).host(DurableSum.self)
        try system.spawn { Flood() }.send(())
        let total = try? await actors.ask("a", timeout: .seconds(100)) { .add(1, $0) }
        await system.shutdown()
        #expect(total == 1)
    }

    #if os(Linux)
        // Real threads and sockets. The lease is long, so that a busy machine changes nothing.
        @Test("with trap isolation, a handler that traps fails only its own turn")
        func trap() async {
            await #expect(processExitsWith: .success) {
                var options = ActorClusterOptions(directory: "", isNewCluster: true)
                options.storage = .memory()
                options.lease = .seconds(20)
                let system = ActorSystem("traps", workers: 2, trapIsolation: .upTo(2))
                try await DurableSum.survivesOverflow(of: "a", in: ActorCluster(options, in: system))
            }
        }

        @Test(
            "without trap isolation, a failed server's substitute still survives a trap",
            .proves("durable-16", "durable-17")
        )
        func substitute() async {
            await #expect(processExitsWith: .success) {
                let servers = try await DurableSum.startThreeServers()
                let long = Duration.seconds(120)
                let directory = servers[0].durableActors
                // Each query takes a round of Raft.
                while try await directory.kinds(timeout: long).first?.shards.count != 3 {}
                let victim = servers[servers[0].status.leader == servers[1].id ? 2 : 1]
                var key = 0
                while try await directory.actor("\(key)", of: DurableSum.kind, timeout: long).owner != victim.id {
                    key += 1
                }
                let epoch = servers[0].replica.view.content.ownership.membership(of: victim.id)?.epoch ?? 0
                victim.replica.raft.node.kill()
                // The leader would do the same after a lease.
                _ = try await servers[0].client.submit(ClusterCommand.suspend(epoch: epoch).encoded, timeout: long)
                let owner = try await directory.actor("\(key)", of: DurableSum.kind, timeout: long).owner
                precondition(owner != victim.id, "the actor has not moved")
                try await DurableSum.survivesOverflow(of: "\(key)", in: servers[0])
            }
        }
    #endif
}
