import Conclave
import ConclaveClusterState
import ConclaveRaft
import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster

/// What turns send during a stop, and stops after which no majority remains. All times are virtual.
@Suite(.admitted(.computing)) struct ClusterEndTests {
    private typealias World = StopWorld
    private typealias Worker = StopWorld.Worker
    private typealias Ledger = StopWorld.Ledger

    private struct Order: DurableBehavior {
        static let kind = "order"

        enum Message: Codable { case bill, show, forward, repeating }

        var count = 0

        mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
            switch message {
            case .forward: return try turn.send(.bill, to: Self.self, key: "for " + turn.key)
            case .show: try turn.send(1, toName: "named")
            case .bill: try turn.send(1, toSingleton: "w")
            case .repeating:
                try turn.send(1, toSingleton: "w")
                if count < 99 { try turn.startTimer("again", after: .milliseconds(20), send: .repeating) }
            }
            count += 1
        }
    }

    private func orderWorld(_ servers: Int) throws -> World {
        try World(servers) { cluster, tally in
            try cluster.host(Order.self)
            let worker = try cluster.singleton("w") { _ in Worker(tally: tally, pace: .zero) }
            return World.Program(workers: [worker])
        }
    }

    private func send(_ message: Order.Message, count: Int, on server: UInt64, in world: World) throws {
        let orders = try world.cluster(server).reference(to: Order.self)
        for number in 0..<count { orders.send(message, to: "k\(number % 30)") }
    }

    /// Shuts the servers down with `run`, and returns the number of those whose call throws.
    private func incompleteRuns(of ids: [UInt64], in world: World) throws -> Int {
        let systems = try ids.map { try world.cluster($0).system }
        return try world.simulation.run {
            await withTaskGroup(of: Bool.self) { group in
                for system in systems {
                    group.addTask {
                        do { try await system.run() } catch { return error is IncompleteShutdown }
                        return false
                    }
                }
                group.cancelAll()
                return await group.reduce(0) { $0 + ($1 ? 1 : 0) }
            }
        }
    }

    @Test(
        "a singleton gets what the turns of a stopping server's backlog send",
        .proves("unique-17"),
        arguments: [(1, [1]), (3, [1]), (3, [2]), (3, [1, 2, 3])] as [(Int, [UInt64])]
    )
    func backlogOfTurns(servers: Int, ids: [UInt64]) throws {
        let world = try orderWorld(servers)
        for id in ids { try send(.bill, count: 600, on: id, in: world) }
        try world.end(.shutdown, ids)
        try world.simulation.advance(by: .seconds(1))
        #expect(world.tally["handled"] == 600 * ids.count)
    }

    @Test("a singleton gets what turns send for a peer while their server leaves", arguments: [1, 2] as [UInt64])
    func turnsForPeer(stopping: UInt64) throws {
        let world = try orderWorld(3)
        let orders = try world.cluster(3).reference(to: Order.self)
        try world.end(.stop, [stopping]) {
            for number in 0..<1000 {
                orders.send(.bill, to: "k\(number % 30)")
                await world.simulation.sleep(for: .microseconds(300))
            }
        }
        try world.simulation.advance(by: .seconds(1))
        #expect(world.tally["handled"] == 1000)
    }

    @Test("on a lone server, stored messages and timers wait while the singleton ends", arguments: [false, true])
    func storedMessages(isTimer: Bool) throws {
        let world = try orderWorld(1)
        try send(isTimer ? .repeating : .forward, count: isTimer ? 1 : 100, on: 1, in: world)
        try world.end(.shutdown)
        try world.servers.restart(NodeID(1))
        try world.simulation.advance(by: .seconds(10))
        #expect(world.tally["handled"] == 100)
    }

    @Test("a named actor gets what the turns of its server's backlog send", .proves("unique-14"))
    func turnsForName() throws {
        let world = try World(1) { cluster, tally in
            try cluster.host(Order.self)
            try await cluster.register(cluster.system.spawn { Worker(tally: tally, pace: .zero) }, as: "named")
            return World.Program()
        }
        try send(.show, count: 300, on: 1, in: world)
        try world.end(.stop)
        #expect(world.tally["handled"] == 300)
    }

    enum Delay: CaseIterable { case none, fullRouter, routerOfPeer, youngerActor }

    @Test(
        "if all servers stop, they stay for a singleton's backlog and its slow save",
        .proves("unique-21"),
        arguments: Delay.allCases
    )
    func allStay(delay: Delay) throws {
        let world = try World(3) { cluster, tally in
            let ledgers = try cluster.host(Ledger.self)
            let worker = try cluster.singleton("w", options: World.options(capacity: 10)) { _ in
                Worker(tally: tally, hook: .seconds(3), last: { _ = try await ledgers.ask("k0") { .book($0) } })
            }
            if delay == .youngerActor, cluster.id == NodeID(1) {
                try cluster.system.spawn { Worker(tally: World.Tally(), hook: .seconds(4)) }
            }
            return World.Program(workers: [worker])
        }
        let count = delay == .fullRouter || delay == .routerOfPeer ? 80 : 0
        world[delay == .routerOfPeer ? 2 : 1].send(count)
        #expect(try incompleteRuns(of: [1, 2, 3], in: world) == 0)
        #expect(world.tally["handled"] == count && world.tally["saved"] == 1 && world.tally["dropped"] == 0)
    }

    @Test(
        "servers stay for a peer whose stop begins a moment after theirs",
        .proves("unique-21"),
        arguments: testSize(quick: [3], full: [3, 5]),
        [50, 1900]
    )
    func lateStop(servers: Int, milliseconds: Int) throws {
        let world = try World(servers) { cluster, tally in
            let ledgers = try cluster.host(Ledger.self)
            let worker = try cluster.singleton("w") { _ in Worker(tally: tally, hook: .seconds(3)) }
            return World.Program(workers: [worker], ledgers: ledgers)
        }
        let host = try world.cluster(1)
        try world.end(.shutdown, Array(2...UInt64(servers))) {
            await world.simulation.sleep(for: .milliseconds(milliseconds))
            world[1].add(100)
            await host.system.shutdown()
            world.servers.kill(host.id)
        }
        #expect(world.tally["saved"] == 1 && world.tally["dropped"] == 0)
        #expect(try world.stored() == 100)
    }

    @Test("a short shutdown waits a quarter of its time for peers that still run", .proves("unique-21"))
    func shortShutdown() throws {
        let world = try World(2) { _, _ in World.Program() }
        let system = try world.cluster(2).system
        let start = world.simulation.time
        try world.simulation.run { await system.shutdown(within: .seconds(2)) }
        #expect((Duration.milliseconds(490) ..< .milliseconds(800)).contains(world.simulation.time - start))
    }

    @Test("a server does not wait for a stopping peer if a majority remains", .proves("unique-21"))
    func majorityRemains() throws {
        let world = try World(5, pace: .milliseconds(100))
        world[1].send(100)
        let second = try world.cluster(2)
        try world.end(.stop) {
            await world.simulation.sleep(for: .seconds(1))
            await second.stop()
            #expect(world.tally["handled"] < 20)
        }
    }

    @Test("servers that have all retired stop at once, and fail their durable calls")
    func allRetired() throws {
        let world = try World(3)
        for id: UInt64 in 1...3 {
            let cluster = try world.cluster(id)
            let epoch = try #require(cluster.localStatus.epoch)
            cluster.replica.raft.propose(ClusterCommand.retire(epoch: epoch).encoded, EntryCompletion { _ in })
        }
        try world.simulation.advance(by: .seconds(1))
        let phases = try world.cluster(1).replica.view.ownership.memberships.map(\.phase)
        #expect(phases == [.retiring, .retiring, .retiring])
        let ledgers = try #require(world[2].ledgers)
        world[2].add(10)
        let time = try world.end(.stop, [1, 2, 3]) {
            await #expect(throws: (any Error).self) { try await ledgers.ask("k0") { .book($0) } }
        }
        #expect(time < .seconds(3))
        #expect(world.tally["saved"] == 1)
    }

    @Test(
        "run throws if the lease ends during the shutdown, and kills a save or a backlog",
        .proves("unique-20", "stop-17"),
        arguments: [false, true],
        [0, 100]
    )
    func leaseEnds(isNamed: Bool, backlog: Int) throws {
        let world = try World(2) { cluster, tally in
            let make: @Sendable () -> Worker = { Worker(tally: tally, hook: .seconds(3)) }
            guard isNamed else { return World.Program(workers: [try cluster.singleton("w") { _ in make() }]) }
            guard cluster.id == NodeID(1) else { return World.Program() }
            let worker = try cluster.system.spawn { make() }
            try await cluster.register(worker, as: "named")
            return World.Program(workers: [worker])
        }
        try world.end(.stop, [2])
        world[1].send(backlog)
        #expect(try incompleteRuns(of: [1], in: world) == 1)
        #expect(world.tally["saved"] == 0)
    }

    enum Loss: CaseIterable { case none, noInstance, stuckRouter, noHost }

    @Test("run throws only if a reference gives up accepted messages", .proves("unique-20"), arguments: Loss.allCases)
    func reportsLoss(loss: Loss) throws {
        let world = try World(3) { cluster, tally in
            let pace = Duration.milliseconds(loss == .stuckRouter ? 1_000_000 : 0)
            let worker = try cluster.singleton("w", options: World.options(capacity: 2)) { _ in
                Worker(tally: tally, pace: pace)
            }
            return World.Program(workers: [worker], ledgers: try cluster.host(Ledger.self))
        }
        world[2].add(10)
        world[2].send(6)
        if loss == .noInstance { try world.cluster(2).singleton("absent", of: Int.self).send(1) }
        if loss == .noHost { try send(.bill, count: 1, on: 2, in: world) }
        #expect(try incompleteRuns(of: [2], in: world) == (loss == .none ? 0 : 1))
    }
}
