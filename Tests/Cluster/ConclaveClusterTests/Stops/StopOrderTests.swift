import Conclave
import ConclaveClusterState
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveSimulation

/// The order of a graceful stop, and what its peers see. All times are virtual.
@Suite(.admitted(.computing)) struct StopOrderTests {
    private typealias World = StopWorld
    private typealias Worker = StopWorld.Worker
    private typealias Ledger = StopWorld.Ledger

    @Test("a singleton's backlog costs no hook of an older actor", .proves("unique-20"), arguments: [nil, 60])
    func olderActor(timeout: Int?) throws {
        let world = try World(1) { cluster, tally in
            let options = World.options(capacity: timeout == nil ? 200 : nil, timeout: timeout)
            let worker = try cluster.singleton("w", options: options) { _ in Worker(tally: tally) }
            try await cluster.register(cluster.system.spawn { Worker(tally: tally) }, as: "named")
            return World.Program(workers: [worker])
        }
        world[1].send(1000)
        #expect(try world.end(.shutdown) < .seconds(27))
        #expect(world.tally["saved"] == 2)
    }

    @Test(
        "a stop waits for the messages that a peer has sent to stalled disks",
        .proves("durable-12"),
        arguments: testSize(quick: [true], full: [false, true])
    )
    func stalledDisks(stopsLeader: Bool) throws {
        let world = try World(3)
        let sender = try world[world.leader % 3 + 1]
        let stopping = try stopsLeader ? world.leader : (world.leader + 1) % 3 + 1
        try world.simulation.run {
            async let stop: Void = {
                await world.simulation.sleep(for: .seconds(1))
                for id in world.servers.servers { world.servers.machine(of: id).hangDisk(for: .seconds(4)) }
                await world.servers.stop(NodeID(stopping))
            }()
            for number in 0..<400 {
                try await sender.ledgers?.sendWhenRoom(.to("k\(number % 12)", .add))
                await world.simulation.sleep(for: .milliseconds(20))
            }
            await stop
        }
        #expect(try world.stored() == 400)
    }

    @Test("a stop loses no message of a peer that learns late of the move", .proves("durable-12"))
    func latePeer() throws {
        let world = try World(3)
        let leader = try world.leader
        let late = leader % 3 + 1
        let stopping = try world.cluster(late % 3 + 1)
        world[late].add(12)
        try world.simulation.advance(by: .milliseconds(100))
        // Only Raft's link, so that the actors still reach each other.
        world.servers.networks[0].cut(from: NodeID(leader), to: NodeID(late))
        // On real threads, time passes between the end of the packet service and that of the connections.
        let owner = ActorHandle(stopping.actors.durable.owner).untyped
        _ = try stopping.system.spawn(under: owner, options: SpawnOptions()) { [tally = world.tally] in
            Worker(tally: tally, hook: .milliseconds(50))
        }
        try world.end(.stop, [stopping.id.rawValue]) {
            // After the notice of the stop. A refused call would keep its shard closed until the move is known.
            await world.simulation.sleep(for: .milliseconds(20))
            for number in 0..<200 {
                try await world[late].ledgers?.sendWhenRoom(.to("k\(number % 12)", .add))
                await world.simulation.sleep(for: .milliseconds(1))
            }
        }
        world.servers.heal()
        #expect(try world.stored() == 212)
    }

    @Test("an idle singleton moves at once, while another has a backlog", .proves("unique-19"))
    func idleSingleton() throws {
        let world = try World(3) { cluster, tally in
            let busy = try cluster.singleton("busy") { _ in Worker(tally: tally) }
            let idle = try cluster.singleton("idle") { _ in
                Worker(tally: tally, name: "served", pace: .zero, hook: .zero)
            }
            return World.Program(workers: [busy, idle])
        }
        for number in 0..<200 { world[1].workers[0].send(number) }
        try world.end(.stop) {
            await world.simulation.sleep(for: .milliseconds(10))
            world[2].workers[1].send(0)
            await world.simulation.sleep(for: .milliseconds(100))
            #expect(world.tally["served"] == 1)
            let members = try world.cluster(2).status.members
            #expect(members.map(\.isActive) == [false, true, true])
        }
        #expect(world.tally["handled"] == 200)
    }

    @Test("a stop waits for the messages of peers that wait for room", .proves("unique-12", "unique-13"))
    func waitingForRoom() throws {
        let world = try World(3, options: World.options(capacity: 100), pace: .milliseconds(100))
        for id: UInt64 in 2...3 { world[id].send(300) }
        try world.simulation.advance(by: .milliseconds(500))
        try world.end(.stop)
        #expect(world.tally["saved"] == 1)
        try world.simulation.advance(by: .seconds(60))
        #expect(world.tally["handled"] == 600)
    }

    @Test("a large message on a thin link reaches the singleton that stops", .proves("unique-12"))
    func largeMessage() throws {
        let world = try CounterCluster()
        let sender = world.others(than: world.host)[0]
        world.servers.limitBandwidth(from: sender, to: world.host, bitsPerSecond: 2_000_000)
        try world.router(sender).send(.measure(Array(repeating: 1, count: 600_000)))
        try world.simulation.advance(by: .milliseconds(100))
        try world.simulation.run { await world.servers.stop(world.host) }
        #expect(world.ledger.now.numbers == [600_000])
    }

    @Test("a peer whose queue is full learns of a stop from the log, and loses nothing", .proves("unique-12"))
    func fullQueue() throws {
        let world = try CounterCluster { $0.remote.queueLimitBytes = 1000 }
        let host = world.host
        let peer = world.others(than: host)[0]
        try world.register("sink", on: peer)
        let cluster = try world.cluster(host)
        let router = try world.router(peer)
        let phases = Guarded<[MembershipEntry.Phase?]>([])
        let replica = try world.cluster(peer).replica
        world.servers.limitBandwidth(from: host, to: peer, bitsPerSecond: 20_000_000)
        try world.simulation.run {
            let sink = try await cluster.find("sink", of: LedgerCounter.Message.self)
            async let _: Void = {
                while true { try await sink.sendWhenRoom(.measure(Array(repeating: 1, count: 900))) }
            }()
            await world.simulation.sleep(for: .milliseconds(100))
            async let stop: Void = world.servers.stop(host)
            for number in 0..<200 {
                try await router.sendWhenRoom(.add(number))
                await world.simulation.sleep(for: .milliseconds(2))
                phases.withLock { $0.append(replica.view.ownership.membership(of: host)?.phase) }
            }
            await stop
        }
        try world.simulation.advance(by: .seconds(5))
        #expect(phases.withLock { $0.contains(.retiring) })
        #expect(world.ledger.now.numbers.filter { $0 < 200 } == Array(0..<200))
    }

    @Test("a server that has just been cut off runs its hooks", .proves("unique-20"), arguments: StopWorld.End.allCases)
    func cutOff(end: StopWorld.End) throws {
        let world = try World(3)
        world.servers.partition([NodeID(1)])
        try world.end(end)
        #expect(world.tally["saved"] == 1)
    }

    @Test(
        "asks that can get no answer cost a singleton neither its mail nor its hook",
        arguments: [1, 3],
        [false, true]
    )
    func hopelessAsks(servers: Int, asksDurable: Bool) throws {
        struct Answerer: Behavior {
            func receive(_ reply: consuming Reply<Done>, _ context: borrowing Context<Reply<Done>>) { reply() }
        }
        let world = try World(servers) { cluster, tally in
            let ledgers = try cluster.host(Ledger.self)
            let other = try cluster.singleton("other") { _ in Answerer() }
            let ask: @Sendable (Int) async -> Void = { _ in
                _ = try? await asksDurable ? ledgers.ask("k0") { .book($0) } : other.ask { $0 }
            }
            let worker = try cluster.singleton("w") { _ in Worker(tally: tally, pace: .milliseconds(10), each: ask) }
            return World.Program(workers: [worker])
        }
        world[1].send(20)
        #expect(try world.end(.shutdown, Array(1...UInt64(servers))) < .seconds(1))
        #expect(world.tally["handled"] == 20 && world.tally["saved"] == 1)
    }

    @Test("a stuck singleton with a short timeout holds the others only briefly", .proves("unique-19"))
    func stuckNeighbour() throws {
        let world = try World(3, options: World.options(capacity: 2, timeout: 2), pace: .seconds(1000))
        world[2].send(10)
        try world.simulation.advance(by: .milliseconds(100))
        #expect(try world.end(.stop) < .seconds(5))
    }

    @Test("the log counts the durable messages that a shutdown's time limit discards", .proves("unique-20"))
    func killedAtLimit() throws {
        let world = try World(1) { cluster, tally in
            cluster.system.onLog { if $0.text.contains("50 messages for durable actors") { tally.add("reports") } }
            _ = try cluster.singleton("w") { _ in Worker(tally: tally, hook: .seconds(4)) }
            return World.Program(ledgers: try cluster.reference(to: Ledger.self))
        }
        world[1].add(50)
        let system = try world.cluster(1).system
        try world.simulation.run { await system.shutdown(within: .seconds(2)) }
        #expect(world.tally["reports"] == 1)
    }

    @Test(
        "of servers that stop one by one, only the one that ends the majority waits",
        .proves("unique-21"),
        arguments: [3, 5]
    )
    func lastServer(count: Int) throws {
        let world = try World(count)
        for id in 1...UInt64(count) {
            let wait = id == count / 2 + 1 ? 2 : 0
            #expect((Duration.zero ..< .milliseconds(300)).contains(try world.end(.stop, [id]) - .seconds(wait)))
        }
    }

    @Test("a router waits for a connection that opens again", .proves("unique-17"))
    func reconnection() throws {
        let world = try World(3)
        world.servers.disconnect(NodeID(1), NodeID(2))
        while try world.cluster(2).status.members[0].isConnected {
            try world.simulation.advance(by: .microseconds(100))
        }
        world[2].send(10)
        try world.end(.stop, [2])
        #expect(world.tally["handled"] == 10)
    }

    @Test(
        "a server ends although a named actor awaits its stop or its removal",
        arguments: [false, true]
    )
    func awaitedByNamedActor(removes: Bool) throws {
        let world = try World(3) { cluster, tally in
            let named = try cluster.system.spawn(options: World.options(capacity: nil)) {
                Worker(
                    tally: tally,
                    each: { _ in removes ? try await cluster.remove(cluster.id) : await cluster.stop() }
                )
            }
            try await cluster.register(named, as: "named-\(cluster.id)")
            return World.Program(workers: [named])
        }
        let cluster = try world.cluster(1)
        world[1].send(1)
        _ = try world.simulation.run(deadline: .seconds(15)) { try await cluster.terminated() }
    }

    @Test("no actor gets a name after the named actors have stopped", .proves("unique-14"))
    func lateName() throws {
        let world = try World(1) { cluster, _ in World.Program(ledgers: try cluster.reference(to: Ledger.self)) }
        let cluster = try world.cluster(1)
        let actor = try cluster.system.spawn { Worker(tally: world.tally) }
        world[1].add(1)
        try world.end(.stop) {
            await world.simulation.sleep(for: .seconds(1))
            let error = await #expect(throws: ClusterError.self) { try await cluster.register(actor, as: "late") }
            #expect(error?.reason == .stopped)
        }
    }

    @Test("the system stops a router and a durable reference like its own actors")
    func stoppedBySystem() throws {
        let world = try World(1)
        let system = try world.cluster(1).system
        let router = world[1].workers[0]
        let ledgers = try #require(world[1].ledgers)
        try world.simulation.run {
            system.stop(router)
            system.stop(ledgers)
            _ = try await (router.terminated(), ledgers.terminated())
        }
    }

    @Test("on slow disks, writes share their syncs, and a singleton moves in a few", .proves("unique-12"))
    func slowDisks() throws {
        let world = try World(3)
        if try world.leader == 1 {
            try world.end(.stop, [1])
            try world.servers.restart(NodeID(1))
            try world.simulation.advance(by: .seconds(6))
        }
        let host = try #require(world.cluster(1).status.singletons.first?.server).rawValue
        for id in world.servers.servers { world.servers.machine(of: id).slowDisk(by: .milliseconds(500)) }
        let sender = world[host % 3 + 1]
        try world.end(.stop, [host]) {
            for _ in 0..<100 {
                sender.send(1)
                sender.add(2)
                await world.simulation.sleep(for: .milliseconds(10))
            }
            await world.simulation.sleep(for: .seconds(4))
        }
        #expect(world.tally["handled"] == 100)
        #expect(try world.stored() == 200)
    }
}
