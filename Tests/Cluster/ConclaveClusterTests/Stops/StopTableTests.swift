import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Testing

/// Ordinary situations around a graceful stop, which a change of its rule must keep. All times are virtual.
@Suite(.admitted(.computing)) struct StopTableTests {
    private typealias World = StopWorld
    private typealias Worker = StopWorld.Worker
    private typealias Ledger = StopWorld.Ledger

    private static let times: [StopSituation] = [
        .idle("an idle lone server", servers: 1, limit: 0.3),
        .idle("an idle server of three", .shutdown, limit: 0.3).fullOnly,
        .idle("a peer has crashed", limit: 2.5) { $0.servers.cutPower(NodeID(3)) }.fullOnly,
        .idle("a peer cannot answer", limit: 3.5) { $0.servers.cut(from: NodeID(3), to: NodeID(1)) },
        .cutOff("stop, just cut off", .stop, for: .zero).fullOnly,
        .cutOff("shutdown, just cut off", .shutdown, for: .zero),
        .cutOff("stop, cut off for long", .stop, for: .seconds(10)).fullOnly,
        .stalledDisk("the disk of a follower stalls", stopsLeader: false).fullOnly,
        .stalledDisk("the disk of the leader stalls", stopsLeader: true),
        .stalledDisk("all disks stall", stopsLeader: true, stallsAll: true).fullOnly,
        StopSituation("a singleton hangs behind a full router") {
            let world = try World(1, options: World.options(capacity: 10), pace: .seconds(1000))
            world[1].send(100)
            #expect(try world.end(.stop) < .seconds(6))
        },
        StopSituation("the server of a singleton cannot be reached") {
            let world = try World(3)
            let id: UInt64 = try world.leader == 2 ? 3 : 2
            world.servers.cut(from: NodeID(1), to: NodeID(id))
            world.servers.cut(from: NodeID(id), to: NodeID(1))
            try world.simulation.advance(by: .seconds(6))
            world[id].send(1)
            #expect(try world.end(.stop, [id]) < .milliseconds(2500))
        },
        StopSituation("amid faults") {
            let world = try World(3)
            world.servers.injectFaults(for: .seconds(20))
            try world.simulation.advance(by: .seconds(7))
            let id = try #require(world.servers.servers.first { world.servers.program(on: $0) != nil }).rawValue
            world[id].send(50)
            world[id].add(50)
            #expect(try world.timeToLeave(id) < .seconds(20))
        },
        StopSituation("a singleton awaits the stop") {
            let world = try World(3) { cluster, tally in
                let worker = try cluster.singleton("w") { _ in Worker(tally: tally, each: { _ in await cluster.stop() })
                }
                return World.Program(workers: [worker])
            }
            let cluster = try world.cluster(1)
            world[1].send(1)
            let reason = try world.simulation.run(deadline: .seconds(8)) { try await cluster.terminated() }
            #expect(reason.isNormal)
        },
    ]

    private static let backlogs: [StopSituation] = [
        .backlog("20 s in a router", mail: 200, capacity: 10, handled: 200),
        .backlog("20 s in a mailbox", .shutdown, mail: 200, capacity: nil, handled: 200).fullOnly,
        .backlog("20 s with a timeout of 25 s", mail: 200, capacity: 10, timeout: 25, handled: 200).fullOnly,
        .backlog("100 s without a time limit", .stop, mail: 1000, capacity: 10, handled: 1000).fullOnly,
        .backlog(
            "100 s in a router, with a timeout of 2 s",
            .stop,
            mail: 1000,
            capacity: 10,
            timeout: 2,
            handled: 1000
        ).fullOnly,
        // The last 4 s go to the hooks.
        .backlog("28 s in a mailbox", mail: 280, capacity: nil, handled: 260),
        .backlog("100 s in a mailbox", mail: 1000, capacity: nil, handled: 260).fullOnly,
        .backlog("100 s in both", mail: 1000, capacity: 200, handled: 260).fullOnly,
        .backlog("100 s on three servers", servers: 3, mail: 1000, capacity: 200, handled: 600).fullOnly,
        .backlog("100 s for four singletons", singletons: 4, mail: 1000, capacity: 10, handled: 1040).fullOnly,
        .backlog("a hook of 10 s", mail: 0, capacity: 10, timeout: 15, hook: .seconds(10), handled: 0),
        // No rule knows the length of a hook in advance.
        .backlog(
            "a late hook of 4.5 s",
            mail: 1000,
            capacity: 10,
            hook: .milliseconds(4500),
            handled: 260,
            savesState: false
        ),
        .backlog(
            "a late hook of 10 s in 15",
            mail: 1000,
            capacity: 10,
            timeout: 15,
            hook: .seconds(10),
            handled: 260,
            savesState: false
        ).fullOnly,
        .backlog(
            "a late hook of 10 s in 25",
            mail: 1000,
            capacity: 10,
            timeout: 25,
            hook: .seconds(10),
            handled: 260,
            savesState: false
        ).fullOnly,
        .chain("to a plain actor", .shutdown, capacity: 10, toSingleton: false, arriving: 185),
        .chain("to a singleton, in a stop", .stop, capacity: 10, toSingleton: true, arriving: 185).fullOnly,
        .chain("to a singleton, in a shutdown", .shutdown, capacity: 10, toSingleton: true, arriving: 185),
        .chain("from a mailbox to a singleton", .stop, capacity: nil, toSingleton: true, arriving: 200),
        StopSituation("the singleton has not started yet") {
            let world = try World(1) { _, _ in World.Program() }
            let worker = try world.cluster(1).singleton("w") { _ in Worker(tally: world.tally, pace: .zero) }
            World.Program(workers: [worker]).send(10)
            try world.end(.shutdown)
            #expect(world.tally["handled"] == 10)
        },
    ]

    private static let messages: [StopSituation] = [
        .allAtOnce("all servers stop", .stop).fullOnly,
        .allAtOnce("all servers shut down", .shutdown),
        .booking("a singleton books on a lone server", .shutdown, servers: 1),
        .booking("a singleton books on three servers", .stop, servers: 3).fullOnly,
        .booking("a singleton books while all stop", .stop, servers: 3, stopping: [1, 2, 3]).fullOnly,
        .endless("a producer on a lone server", .stop, servers: 1, from: 1),
        .endless("a producer on the server", .stop, servers: 3, from: 1).fullOnly,
        .endless("a producer on a peer", .shutdown, servers: 3, from: 2),
        .rolling("one server after another", testSize(quick: [[1], [2]], full: [[1], [2], [3], [4]])),
        .rolling("two servers at a time", [[1, 2], [3, 4], [1, 3], [2, 4]]).fullOnly,
        StopSituation("a singleton books after it has given up its mail") {
            let world = try World(1) { cluster, tally in
                let ledgers = try cluster.host(Ledger.self)
                let book: @Sendable () async throws -> Void = { _ = try await ledgers.ask("k0") { .book($0) } }
                return World.Program(workers: [try cluster.singleton("w") { _ in Worker(tally: tally, last: book) }])
            }
            world[1].send(1000)
            try world.end(.shutdown)
            #expect(try world.stored() == 1)
        },
        StopSituation("a named actor books") {
            let world = try World(1) { cluster, tally in
                let ledgers = try cluster.host(Ledger.self)
                let book: @Sendable () async throws -> Void = { _ = try await ledgers.ask("k0") { .book($0) } }
                try await cluster.register(cluster.system.spawn { Worker(tally: tally, last: book) }, as: "named")
                return World.Program()
            }
            try world.end(.stop)
            #expect(try world.stored() == 1)
        },
        StopSituation("a job uses a singleton") {
            for end in World.End.allCases {
                let world = try World(1) { cluster, tally in
                    try cluster.run(Ledger.job) { _, _ in
                        try await cluster.system.clock.sleep(for: .seconds(2))
                        try await cluster.singleton("w", of: Int.self).sendWhenRoom(1)
                        return Done()
                    }
                    _ = try cluster.singleton("w") { _ in Worker(tally: tally, pace: .zero) }
                    return World.Program(ledgers: try cluster.host(Ledger.self))
                }
                world[1].ledgers?.send(.start, to: "k0")
                try world.simulation.advance(by: .seconds(1))
                try world.end(end)
                #expect(world.tally["handled"] == 1, "\(end)")
            }
        },
        StopSituation("a name is free while the stop waits") {
            let world = try World(3) { cluster, tally in
                if cluster.id == NodeID(1) {
                    try await cluster.register(cluster.system.spawn { Worker(tally: tally) }, as: "named")
                }
                return World.Program(ledgers: try cluster.reference(to: Ledger.self))
            }
            world[1].add(1)
            try world.end(.stop) {
                await world.simulation.sleep(for: .seconds(3))
                #expect(world.tally["saved"] == 1 && world.tally["ended"] == 0)
                let status = try world.cluster(2).status
                #expect(status.nameCount == 0)
            }
        },
        StopSituation("a message for a kind without a host costs no hook") {
            let world = try World(1) { cluster, tally in
                let worker = try cluster.singleton("w") { _ in Worker(tally: tally) }
                return World.Program(workers: [worker], ledgers: try cluster.reference(to: Ledger.self))
            }
            world[1].add(1)
            world[1].send(1000)
            #expect(try world.end(.shutdown) < .seconds(30))
            #expect(world.tally["saved"] == 1)
        },
    ]

    private static var rows: [StopSituation] {
        let all = times + backlogs + messages
        return testSize(quick: all.filter { $0.runsInQuickSize }, full: all)
    }

    @Test(
        "a stop ends in time, runs its hooks, and delivers or reports each message",
        .proves("unique-11", "unique-12", "unique-13", "unique-17", "unique-19", "unique-20", "durable-12", "job-3"),
        arguments: rows
    )
    func holds(in situation: StopSituation) throws { try situation.check() }
}
