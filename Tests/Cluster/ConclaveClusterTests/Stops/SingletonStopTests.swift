import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Testing

/// Singletons and named actors finish their work in a graceful stop, like other actors. All times are virtual.
@Suite(.admitted(.computing)) struct SingletonStopTests {
    private typealias World = StopWorld
    private typealias Worker = StopWorld.Worker
    private typealias Ledger = StopWorld.Ledger

    private struct Failure: Error {}

    /// Needs 2 s to load its state, and 4 s to save it.
    private struct Stock: AsyncBehavior {
        var pace = Duration.zero

        func started(_ context: borrowing Context<Reply<Done>>) async throws {
            try await context.sleep(for: .seconds(2))
        }

        func receive(_ reply: consuming Reply<Done>, _ context: borrowing Context<Reply<Done>>) async throws {
            let reply = copy reply
            if pace > .zero { try await context.sleep(for: pace) }
            reply()
        }

        func stopping(_ reason: ExitReason, _ context: borrowing Context<Reply<Done>>) async throws {
            try await context.sleep(for: .seconds(4))
        }
    }

    /// Asks for each message that is not negative, and counts the answers.
    private struct Asker: Behavior {
        let tally: World.Tally
        let ask: @Sendable (borrowing Context<Int>) -> Void

        func receive(_ number: consuming Int, _ context: borrowing Context<Int>) {
            if number >= 0 { ask(context) } else { tally.add(number == -1 ? "answered" : "errors") }
        }
    }

    @Test(
        "a singleton that asks another one finishes its backlog",
        .proves("unique-13", "unique-19"),
        arguments: [(3, [1]), (1, [1]), (3, [1, 2, 3])] as [(Int, [UInt64])],
        [false, true]
    )
    func asksAnother(stop: (servers: Int, ids: [UInt64]), isStockBusy: Bool) throws {
        let world = try World(stop.servers) { cluster, tally in
            let stock = try cluster.singleton("stock") { _ in Stock(pace: .milliseconds(10)) }
            let reserve: @Sendable (Int) async throws -> Void = { _ in
                _ = try await stock.ask(timeout: .seconds(30)) { $0 }
            }
            let orders = try cluster.singleton("orders") { _ in
                Worker(tally: tally, pace: .milliseconds(10), each: reserve)
            }
            return World.Program(workers: [orders])
        }
        let stock = try world.cluster(1).singleton("stock", of: Reply<Done>.self)
        world[1].send(100)
        try world.end(.stop, stop.ids) {
            await withTaskGroup(of: Void.self) { group in
                for _ in 0..<(isStockBusy ? 300 : 0) {
                    group.addTask { _ = try? await stock.ask(timeout: .seconds(30)) { $0 } }
                }
            }
        }
        #expect(world.tally["handled"] == 100 && world.tally["saved"] == 1)
    }

    @Test("in a shutdown, a singleton's backlog can use an actor younger than the cluster", arguments: [1, 3])
    func helper(servers: Int) throws {
        let world = try World(servers) { cluster, tally in
            let mailer = try cluster.system.spawn { Asker(tally: tally) { _ in } }
            let orders = try cluster.singleton("orders") { _ in
                Worker(tally: tally, pace: .milliseconds(10), each: { _ in mailer.send(-1) })
            }
            return World.Program(workers: [orders])
        }
        world[1].send(100)
        try world.end(.shutdown)
        #expect(world.tally["answered"] == 100)
    }

    @Test(
        "a singleton moves although routers wait for room in one that asks it",
        .proves("unique-12"),
        arguments: [1, 2] as [UInt64]
    )
    func fullMailbox(sender: UInt64) throws {
        let world = try World(3) { cluster, tally in
            let stock = try cluster.singleton("stock") { _ in Stock() }
            let orders = try cluster.singleton("orders", options: World.options(capacity: 2)) { _ in
                Worker(
                    tally: tally,
                    pace: .milliseconds(10),
                    each: { _ in _ = try await stock.ask(timeout: .seconds(100)) { $0 } }
                )
            }
            return World.Program(workers: [orders])
        }
        let program = world[sender]
        program.send(20)
        try world.simulation.advance(by: .milliseconds(30))
        let time = try world.end(.stop) {
            await world.simulation.sleep(for: .milliseconds(10))
            program.send(20)
        }
        #expect(time < .seconds(10))
        try world.simulation.advance(by: .seconds(10))
        #expect(world.tally["handled"] == 40)
    }

    @Test("a singleton whose restarts keep failing holds a stop for one shutdown time", .proves("unique-13"))
    func endlessRestarts() throws {
        let backoff = RestartBackoff(.milliseconds(300), upTo: .milliseconds(300))
        let options = SpawnOptions(restart: .permanent, backoff: backoff, restartsWithoutLimit: true)
        let world = try World(1, allowing: Failure.self) { cluster, tally in
            let worker = try cluster.singleton("w", options: options) { _ in
                guard tally["saved"] == 0 else { throw Failure() }
                return Worker(tally: tally, each: { _ in throw Failure() })
            }
            return World.Program(workers: [worker])
        }
        world[1].send(10)
        #expect(try world.end(.stop) < .seconds(7))
    }

    @Test("an ask that holds the mailbox may wait for a singleton that moves", .proves("unique-13"))
    func holdsForAnother() throws {
        let world = try World(3) { cluster, tally in
            let stock = try cluster.singleton("stock") { _ in Stock(pace: .milliseconds(10)) }
            let orders = try cluster.singleton("orders") { _ in
                Asker(tally: tally) { context in
                    context.ask(stock, timeout: .seconds(30), holdingMailbox: true, { $0 }) {
                        (try? $0.get()) == nil ? -2 : -1
                    }
                }
            }
            return World.Program(workers: [orders])
        }
        world[1].send(100)
        try world.end(.shutdown)
        #expect(world.tally["answered"] == 100)
    }

    @Test("a singleton receives the results of its open asks", .proves("unique-13"), arguments: StopWorld.End.allCases)
    func openAsks(end: StopWorld.End) throws {
        let world = try World(1) { cluster, tally in
            let ledgers = try cluster.host(Ledger.self)
            let billing = try cluster.singleton("billing") { _ in
                Asker(tally: tally) { context in
                    context.ask(ledgers, { .to("k0", .book($0)) }) { (try? $0.get()) == nil ? -2 : -1 }
                }
            }
            return World.Program(workers: [billing])
        }
        world[1].send(300)
        try world.end(end)
        #expect(world.tally["answered"] == 300)
        #expect(try world.stored() == 300)
    }

    @Test("a shutdown whose time ends counts the message whose handler it cancels", .proves("unique-20"))
    func cancelledMessage() throws {
        let world = try World(1, pace: .seconds(4))
        world[1].send(20)
        try world.end(.shutdown)
        #expect(world.tally["handled"] == 6 && world.tally["dropped"] == 14 && world.tally["saved"] == 1)
    }

    @Test("a message that fails costs a singleton no other one of its backlog", .proves("unique-13"))
    func failingMessage() throws {
        let world = try World(3) { cluster, tally in
            let worker = try cluster.singleton("w") { _ in
                Worker(tally: tally, each: { if $0 == 5 { throw Failure() } })
            }
            return World.Program(workers: [worker])
        }
        world.simulation.allowFailures { _, error in error is Failure }
        world[1].send(20)
        try world.end(.shutdown)
        #expect(world.tally["handled"] == 19)
    }

    @Test(
        "the waits for stuck singletons do not add up, and their hooks run",
        .proves("unique-13"),
        arguments: [StopWorld.End.stop, .shutdown],
        [false, true]
    )
    func stuckTogether(end: StopWorld.End, canStart: Bool) throws {
        let world = try World(1, allowing: Failure.self) { cluster, tally in
            World.Program(
                workers: try (0..<4).map {
                    try cluster.singleton("w\($0)", options: World.options(capacity: 2)) { _ in
                        guard canStart else { throw Failure() }
                        return Worker(tally: tally, pace: .seconds(1000))
                    }
                }
            )
        }
        world[1].send(10)
        #expect(try world.end(end) < .seconds(6))
        #expect(world.tally["saved"] == (canStart ? 4 : 0))
    }

    @Test(
        "a singleton that no server can start holds a stop only for seconds",
        .proves("unique-17"),
        arguments: [2, 3, 5]
    )
    func cannotStart(servers: Int) throws {
        let world = try World(servers, allowing: Failure.self) { cluster, _ in
            World.Program(workers: [try cluster.singleton("w") { _ -> Worker in throw Failure() }])
        }
        world[1].send(1)
        #expect(try world.end(.stop) < .seconds(10))
        try world.simulation.advance(by: .milliseconds(50))
        #expect(world.tally["dropped"] == 1)
    }

    @Test("a peer that connects during a stop sends nothing to the singleton that ends", .proves("unique-12"))
    func reconnectedPeer() throws {
        // The peer keeps its lease only if the third server leads.
        for seed in 1...UInt64(10) {
            let world = try World(3, seed: seed) { cluster, tally in
                let worker = try cluster.singleton("w") { _ in Worker(tally: tally, pace: .zero, hook: .seconds(2)) }
                return World.Program(workers: [worker])
            }
            guard try world.leader == 3 else { continue }
            world.servers.cut(from: NodeID(1), to: NodeID(2))
            world.servers.cut(from: NodeID(2), to: NodeID(1))
            try world.simulation.advance(by: .seconds(6))
            world[2].send(100)
            try world.end(.stop) {
                await world.simulation.sleep(for: .milliseconds(500))
                world.servers.heal()
            }
            try world.simulation.advance(by: .seconds(5))
            #expect(world.tally["handled"] == 100)
            return
        }
        Issue.record("server 3 leads with none of the seeds")
    }

    @Test("a named actor finishes its backlog", .proves("unique-14"), arguments: [RestartType.temporary, .permanent])
    func namedBacklog(restart: RestartType) throws {
        let world = try World(1) { cluster, tally in
            let named = try cluster.system.spawn(options: SpawnOptions(restart: restart)) {
                Worker(tally: tally, hook: .seconds(3))
            }
            try await cluster.register(named, as: "named")
            return World.Program(workers: [named])
        }
        let cluster = try world.cluster(1)
        world[1].send(400)
        try world.simulation.run { await cluster.stop() }
        #expect(world.tally["handled"] == 400 && world.tally["saved"] == 1)
    }
}
