import ConclaveSimulation
import Synchronization
import Testing

@testable import ConclaveCluster

private struct Fragile: DurableBehavior {
    static let kind = "fragile"
    enum Message: Codable { case add(Int, Reply<Int>) }
    var total = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        guard case .add(let amount, let reply) = message else { return }
        total += amount
        reply(total)
    }
}

private struct Deck: DurableBehavior {
    static let kind = "deck"
    var cards = Array(0..<52).shuffled()

    mutating func receive(_ message: consuming Int, _ turn: inout Turn<Self>) {}
}

@Suite struct DurableOwnerTests {
    @Test("a default that differs only in its order is stored")
    func shuffledDefault() throws {
        var state = try OpenedState<Deck>(nil, of: ActorKey(kind: Deck.kind, key: "a"))
        let stored = try state.save()
        #expect(stored != nil)
    }

    @Test("turns with a large state stop running while their commit waits")
    func heldBytes() throws {
        final class Count: Sendable { let turns = Atomic(0) }
        let (world, count) = (try DurableWorld(servers: 1), Count())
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
        let (cluster, start) = (try world.cluster(NodeID(1)), world.simulation.time)
        let releasedAt = cluster.parts.now
        try world.simulation.advance(by: .milliseconds(1))
        world.servers.partition([NodeID(1)])
        try world.simulation.run {
            var lookups = NameLookups()
            for _ in 0..<10 { _ = try? await lookups.find("x", of: Int.self, since: releasedAt, in: cluster) }
        }
        let waited = world.simulation.time - start
        #expect(waited < .seconds(4))
    }

    #if os(Linux)
        // Real threads and sockets. The lease is long, so that a busy machine changes nothing.
        @Test("with trap isolation, a handler that traps fails only its own turn")
        func trap() async {
            await #expect(processExitsWith: .success) {
                var options = ActorClusterOptions(directory: "", isNewCluster: true)
                (options.storage, options.lease) = (.memory(), .seconds(20))
                let system = ActorSystem("traps", workers: 2, trapIsolation: .upTo(2))
                let actors = try await ActorCluster(options, in: system).host(Fragile.self)
                var answers: [String] = []
                for amount in [1, .max, 2] {
                    do {
                        answers.append("\(try await actors.ask("a", timeout: .seconds(120)) { .add(amount, $0) })")
                    } catch let error as RemoteError { answers.append(error.typeName) }
                }
                precondition(answers == ["1", "ActorTrap", "3"], "\(answers)")
            }
        }
    #endif
}
