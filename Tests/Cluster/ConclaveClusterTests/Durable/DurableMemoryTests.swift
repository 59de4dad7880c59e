import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// Answers how many turns its decoded value has had.
private struct Forgetful: DurableBehavior {
    final class Witness {
        /// The path of each actor that has destroyed a witness with turns.
        static let destroyers = Mutex<[String]>([])
        var turns = 0

        deinit { if turns > 0 { Self.destroyers.withLock { $0.append(ActorHandle.current?.path ?? "none") } } }
    }

    static let kind = "forgetful"
    enum Message: Codable { case count(Reply<Int>) }
    static let unstoredProperties: Set<String> = ["witness"]
    enum CodingKeys: CodingKey { case total }
    var total = 0
    let witness = Witness()

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        guard case .count(let reply) = message else { return }
        total += 1
        witness.turns += 1
        reply(witness.turns)
    }
}

@Suite(.admitted(.computing)) struct DurableMemoryTests {
    @Test("an actor stays decoded between its turns, and is passivated within a minute", .proves("durable-15"))
    func passivation() throws {
        let simulation = Simulation(seed: 2)
        let servers = try SimulatedActorCluster(simulation, servers: 1) { try $0.host(Forgetful.self) }
        try simulation.settle()
        let actors = try #require(servers.program(on: NodeID(1)))
        let turns = try [0, 29, 29, 61].map { seconds in
            try simulation.advance(by: .seconds(seconds))
            return try simulation.run { try await actors.ask("a") { .count($0) } }
        }
        #expect(turns == [1, 2, 3, 1])
        let destroyers = Forgetful.Witness.destroyers.withLock { $0 }
        try #require(destroyers.count == 1)
        #expect(destroyers[0].contains("/durable/"), "a child of the owner runs the user's code")
    }

    @Test("only a bounded number of idle actors stays decoded")
    func restingLimit() throws {
        var gates = Gates()
        let state = StoredState(version: 0, bytes: Array(repeating: 0, count: (1 << 20) - 1024))
        func use(_ keys: Range<Int>) throws -> Int {
            for key in keys {
                let slot = gates.open(GateID(actor: try ActorKey(kind: "k", key: "\(key)"), epoch: 1))
                if gates[activation: slot] == nil { gates[activation: slot] = Activation(stored: state) }
            }
            gates.settleIdle()
            #expect(gates.busyCount == 0)
            return exchange(&gates.passivated, with: []).count
        }
        #expect(try use(0..<20) == 4)
        gates.sweep()
        #expect(try use(0..<6) == 0)
        gates.sweep()
        #expect(try use(0..<0) == 10)
        #expect(try use(20..<31) == 1)
    }

    @Test("a state also counts for the copy of its slot during a snapshot")
    func stateBytes() throws {
        var table = try JobMachine().machine.durable
        table.setState(StoredState(version: 0, bytes: [1]), of: try ActorKey(kind: "k", key: "a"))
        #expect(table.sizeBytes > 4 * MemoryLayout<(ClusterName, StoredState)>.stride)
    }

    @Test("a key with a timer takes less than 512 bytes, and the count covers its parts")
    func timerBytes() throws {
        var log = try JobMachine()
        try log.commit("a", [.startTimer(ClusterName("idle"), delay: 1, interval: 0, [1, 2, 3])])
        let parts = [
            MemoryLayout<(ClusterName, Inbox)>.stride, MemoryLayout<InboxItem>.stride + 32, 3 + 32,
            2 * MemoryLayout<Timed<ClusterName>>.stride,
        ]
        #expect((parts.reduce(0, +)..<512).contains(log.machine.memoryBytes))
    }

    @Test("the table gives back the memory of deleted actors")
    func shrinking() throws {
        var table = DurableTable()
        let shard = try ActorKey(kind: "k", key: "a").shard
        let actors = try (0..<1000).map { ActorKey(try ClusterName("\($0)"), in: shard) }
        for actor in actors {
            table.setState(StoredState(version: 0, bytes: []), of: actor)
            var output = DurableTable.Output()
            table.send([1], to: actor, trace: [], at: 1, &output)
        }
        for actor in actors.dropFirst(10) {
            table.setState(nil, of: actor)
            table.changeInbox(of: actor) { $0 = Inbox() }
        }
        let content = try #require(table.shards[shard])
        #expect(content.states.capacity < 40 && content.inboxes.capacity < 40 && content.mailCount == 10)
    }

    @Test("a decoded actor always has the committed state", .proves("durable-3"), arguments: 1...2)
    func model(seed: Int) throws {
        // The log refuses a turn that sends two messages to one inbox.
        let world = try DurableWorld(seed: UInt64(seed), servers: 1) { $0.durable.inboxLimit = 1 }
        var random = TestRandom.seeded()
        var model = [Int]()
        for number in 0..<100 {
            switch random.below(8) {
            case 0:
                try world.send("a", .delete)
                model = []
            case 1: try world.send("a", .append(-1), .failUnlessItHas(-2))
            case 2: try world.send("a", .append(-1), .send([], to: "full"), .send([], to: "full"))
            case 3: try world.simulation.advance(by: .milliseconds(random.below(300)))
            case 4: try #require(try world.ask("a") == model)
            default:
                try world.send("a", .append(number))
                model.append(number)
            }
        }
        #expect(try world.ask("a") == model)
    }

    @Test("a caller does not overtake a committed send while many actors have mail")
    func crowdedDueQueue() throws {
        let world = try DurableWorld(seed: 2, servers: 1)
        // The due queue takes the actors of the last shard last.
        let last = try #require(
            (0...).lazy.map { "k\($0)" }.first { try ActorKey(kind: Journal.kind, key: $0).shard.index == 255 }
        )
        try world.ask(last, .append(1))
        world.servers.machine(of: NodeID(1)).slowDisk(by: .milliseconds(10))
        let sends = (0..<4500).map { Journal.Step.send([], to: "\($0)") } + [.send([.append(2)], to: last)]
        let journals = try world.journals()
        let entries = try world.simulation.run {
            _ = try await journals.ask("sender") { .init(steps: sends, reply: $0) }
            return try await journals.ask(last) { .init(steps: [], reply: $0) }
        }
        #expect(entries == [1, 2])
    }

    @Test("a stop tells a caller that waits for the keys")
    func keysDuringStop() throws {
        let world = try DurableWorld()
        let server = world.running[0]
        let journals = try world.journals()
        world.servers.partition([server])
        let reason = clusterFailure {
            try world.simulation.run {
                async let keys = journals.keys(timeout: .seconds(60))
                await world.simulation.sleep(for: .milliseconds(10))
                await world.servers.stop(server)
                return try await keys
            }
        }
        #expect(reason == .stopped)
    }

    @Test("while commits hang, the reference fills up, and later delivers what it has taken")
    func fullRouter() throws {
        let world = try DurableWorld { $0.durable.routerLimit = 100 }
        let server = world.running[0]
        let journals = try world.journals()
        let key = try world.key(on: server)
        for other in world.running { world.servers.machine(of: other).hangDisk(for: .milliseconds(500)) }
        // 100 keys fill the router.
        for number in 0..<100 { try world.send("other\(number)", .append(1)) }
        var taken = 0
        for round in 100...110 {
            taken += try world.simulation.run {
                (0..<1000).count {
                    let message = Journal.Message(steps: $0 == 0 ? [.append(round)] : [])
                    return journals.offer(.to($0 == 0 ? key : "other\($0 % 90)", message)) == nil
                }
            }
            try world.simulation.advance(by: .milliseconds(1))
        }
        #expect(taken == 10_000)
        #expect(try world.ask(key, timeout: .seconds(30)) == Array(100..<110))
    }
}
