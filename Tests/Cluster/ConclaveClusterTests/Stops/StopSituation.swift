import ConclaveCluster
import ConclaveSimulation
import Synchronization
import Testing

/// A row of `StopTableTests`. Its functions make the rows that differ only in their numbers.
struct StopSituation: Sendable, CustomTestStringConvertible {
    typealias World = StopWorld
    typealias Worker = StopWorld.Worker
    typealias Ledger = StopWorld.Ledger

    let testDescription: String
    let check: @Sendable () throws -> Void
    private(set) var runsInQuickSize = true

    init(_ name: String, _ check: @escaping @Sendable () throws -> Void) {
        testDescription = name
        self.check = check
    }

    /// This row for the full size alone, because the quick size has another of its kind.
    var fullOnly: StopSituation {
        var row = self
        row.runsInQuickSize = false
        return row
    }

    /// An idle server stops within `limit` seconds after a fault.
    static func idle(
        _ name: String,
        _ end: World.End = .stop,
        servers: Int = 3,
        limit: Double,
        fault: @escaping @Sendable (World) -> Void = { _ in }
    ) -> Self {
        Self(name) {
            let world = try World(servers)
            fault(world)
            #expect(try world.end(end) < .seconds(limit))
        }
    }

    static func cutOff(_ name: String, _ end: World.End, for time: Duration) -> Self {
        Self(name) {
            let world = try World(3)
            world.servers.partition([NodeID(1)])
            try world.simulation.advance(by: time)
            world[1].send(50)
            world[1].add(50)
            #expect(try world.end(end) < .milliseconds(3100))
        }
    }

    static func allAtOnce(_ name: String, _ end: World.End) -> Self {
        Self(name) {
            let world = try World(3)
            for id: UInt64 in 1...3 {
                world[id].add(100)
                world[id].send(100)
            }
            #expect(try world.end(end, [1, 2, 3]) < .seconds(2))
            #expect(world.tally["handled"] == 300)
            #expect(try world.stored() == 300)
        }
    }

    /// A singleton books each of 20 messages in a durable actor, and so does its hook.
    static func booking(_ name: String, _ end: World.End, servers: Int, stopping ids: [UInt64] = [1]) -> Self {
        Self(name) {
            let world = try World(servers) { cluster, tally in
                let ledgers = try cluster.host(Ledger.self)
                let book: @Sendable () async -> Void = {
                    if (try? await ledgers.ask("k0") { .book($0) }) == nil { tally.add("errors") }
                }
                let worker = try cluster.singleton("w") { _ in
                    Worker(tally: tally, pace: .milliseconds(10), each: { _ in await book() }, last: book)
                }
                return World.Program(workers: [worker], ledgers: ledgers)
            }
            world[1].send(20)
            try world.end(end, ids)
            let stored = try world.stored()
            #expect(world.tally["handled"] == 20 && world.tally["saved"] == 1)
            #expect(stored == 21 && world.tally["dropped"] == 0)
        }
    }

    /// Each message takes 0.1 s. `handled` counts those of all singletons and instances.
    static func backlog(
        _ name: String,
        _ end: World.End = .shutdown,
        servers: Int = 1,
        singletons: Int = 1,
        mail: Int,
        capacity: Int?,
        timeout: Int? = nil,
        hook: Duration = .milliseconds(200),
        handled: Int,
        savesState: Bool = true
    ) -> Self {
        Self(name) {
            let options = World.options(capacity: capacity, timeout: timeout)
            let world = try World(servers) { cluster, tally in
                World.Program(
                    workers: try (0..<singletons).map {
                        try cluster.singleton("w\($0)", options: options) { _ in Worker(tally: tally, hook: hook) }
                    }
                )
            }
            world[1].send(mail)
            try world.simulation.advance(by: .milliseconds(50))
            try world.end(end)
            #expect(world.tally["saved"] == (savesState ? singletons : 0))
            if servers > 1 { try world.simulation.advance(by: .seconds(100)) }
            #expect(world.tally["handled"] >= handled)
            #expect(world.tally["handled"] + world.tally["dropped"] == mail * singletons)
        }
    }

    static func endless(_ name: String, _ end: World.End, servers: Int, from sender: UInt64) -> Self {
        Self(name) {
            let world = try World(servers, options: World.options(capacity: 10))
            let program = world[sender]
            let time = try world.end(end) {
                for number in 0... {
                    guard world.tally["ended"] == 0 else { return }
                    if (try? await program.workers[0].sendWhenRoom(number)) != nil { world.tally.add("sent") }
                    let booking = KeyedMessage<String, Ledger.Message>.to("k\(number % 12)", .add)
                    if (try? await program.ledgers?.sendWhenRoom(booking)) != nil { world.tally.add("booked") }
                    await world.simulation.sleep(for: .milliseconds(2))
                }
            }
            #expect(time < .seconds(1))
            #expect(try world.stored() == world.tally["booked"])
            // A lone server has no successor for its singleton.
            #expect(world.tally["sent"] - world.tally["handled"] == (servers == 1 ? world.tally["dropped"] : 0))
        }
    }

    /// On a lone server, a singleton passes each of 200 messages on to another actor.
    static func chain(_ name: String, _ end: World.End, capacity: Int?, toSingleton: Bool, arriving: Int) -> Self {
        Self(name) {
            let world = try World(1) { cluster, tally in
                let sink: @Sendable () -> Worker = { Worker(tally: tally, name: "arrived", pace: .zero) }
                let next = try toSingleton ? cluster.singleton("sink") { _ in sink() } : cluster.system.spawn(nil, sink)
                let worker = try cluster.singleton("w", options: World.options(capacity: capacity)) { _ in
                    Worker(tally: tally, pace: .milliseconds(10), each: { next.send($0) })
                }
                return World.Program(workers: [worker])
            }
            world[1].send(200)
            try world.end(end)
            #expect(world.tally["arrived"] >= arriving)
            if toSingleton { #expect(world.tally["arrived"] + world.tally["dropped"] == 200) }
        }
    }

    static func stalledDisk(_ name: String, stopsLeader: Bool, stallsAll: Bool = false) -> Self {
        Self(name) {
            let world = try World(3)
            let id = try stopsLeader ? world.leader : world.leader % 3 + 1
            for server in stallsAll ? [1, 2, 3] : [id] {
                world.servers.machine(of: NodeID(server)).hangDisk(for: .seconds(100))
            }
            #expect(try world.timeToLeave(id) < .milliseconds(2500))
        }
    }

    /// Server 5 sends to a singleton and to durable actors, while the others are restarted in these groups.
    static func rolling(_ name: String, _ groups: [[UInt64]]) -> Self {
        Self(name) {
            let world = try World(5) { cluster, tally in
                let worker = try cluster.singleton("w") { _ in
                    Worker(tally: tally, pace: .zero, hook: .zero, each: { #expect($0 == tally["handled"]) })
                }
                return World.Program(workers: [worker], ledgers: try cluster.host(Ledger.self))
            }
            let sender = world[5]
            for group in groups {
                let time = try world.end(group.count > 1 ? .stop : .shutdown, group) {
                    for step in 0..<100 {
                        sender.workers[0].send(world.tally["sent"])
                        try await sender.ledgers?.sendWhenRoom(.to("k\(step % 12)", .add))
                        world.tally.add("sent")
                        await world.simulation.sleep(for: .milliseconds(step < 50 ? 1 : 30))
                    }
                }
                #expect(time < .milliseconds(500))
                for id in group { try world.servers.restart(NodeID(id)) }
                try world.simulation.advance(by: .seconds(5))
            }
            #expect(try world.stored() == world.tally["sent"])
            #expect(world.tally["handled"] == world.tally["sent"])
        }
    }
}
