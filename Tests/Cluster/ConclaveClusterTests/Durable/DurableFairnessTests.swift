import ConclaveFaultSites
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// Always has mail from itself.
private struct Spinner: DurableBehavior {
    static let kind = "spinner"

    mutating func receive(_ message: consuming Int, _ turn: inout Turn<Self>) throws {
        try turn.send(0, to: Self.self, key: turn.key)
    }
}

/// One key hurts no other.
@Suite(.admitted(.computing)) struct DurableFairnessTests {
    private static let first = NodeID(1)

    /// The keys that start with "hung" take 100 s for each batch. A key's window is 5 messages.
    private func makeWorld(servers: Int = 1, _ change: (inout ActorClusterOptions) -> Void = { _ in }) throws
        -> DurableWorld
    {
        try DurableWorld(servers: servers) {
            $0.durable.routerLimit = 100
            $0.durable.delayTurns { _, key in key.hasPrefix("hung") ? .seconds(100) : nil }
            change(&$0)
        }
    }

    @Test(
        "a hung key stops no other, and is logged",
        .proves("durable-10"),
        arguments: [nil, PlantedBug.sharedRoom]
    )
    func hungKey(bug: PlantedBug?) throws {
        try PlantedBug.planting(bug) {
            let world = try makeWorld()
            for number in 0..<150 { try world.send("hung", .append(number)) }
            try world.simulation.advance(by: .seconds(3))
            #expect((try? world.ask("other", .append(1))) == (bug == nil ? [1] : nil))
            #expect(world.ledger.now.lines.count { $0.contains(#""journal" "hung" has been in one turn"#) } == 1)
        }
    }

    @Test("hung keys that fill the router stop no other key", .proves("durable-10"), arguments: [1, 3])
    func manyHungKeys(servers: Int) throws {
        let world = try makeWorld(servers: servers)
        let journals = try world.journals()
        try world.simulation.run {
            for key in 0..<90 { for _ in 0..<6 { journals.send(.init(steps: []), to: "hung\(key)") } }
        }
        try world.simulation.advance(by: .seconds(2))
        for number in 0..<10 { try world.ask("other\(number)", timeout: .milliseconds(100)) }
    }

    @Test("hung keys that fill the memory for waiting calls stop no other key", .proves("durable-10"))
    func hungKeysFillMemory() throws {
        let world = try makeWorld { $0.durable.keyLimitBytes = 200_000 }
        let text = String(repeating: "x", count: 5000)
        for key in 0..<8 { for _ in 0..<40 { try world.send("hung\(key)", .hook(text)) } }
        try world.simulation.advance(by: .seconds(1))
        #expect(try world.ask("other", .append(1), timeout: .milliseconds(100)) == [1])
    }

    @Test("keys that wait for a hung key's full inbox stop no other key", .proves("durable-10"))
    func hungReceiver() throws {
        let world = try makeWorld { $0.durable.inboxLimit = 2 }
        for key in 0..<30 { for _ in 0..<5 { try world.send("sender\(key)", .send([], to: "hung")) } }
        try world.simulation.advance(by: .seconds(1))
        #expect(try world.ask("other", .append(1), timeout: .milliseconds(100)) == [1])
    }

    @Test("the log names each hung key once, escaped, and at most 100 in 30 s")
    func hungKeysInLog() throws {
        let world = try makeWorld { $0.durable.routerLimit = 200 }
        for key in 0..<120 { try world.send("hung\n\(key)") }
        var lines: [String] { world.ledger.now.lines.filter { $0.contains("has been in one turn") } }
        try world.simulation.advance(by: .seconds(4))
        #expect(lines.count == 100)
        try world.simulation.advance(by: .seconds(30))
        #expect((lines.count, Set(lines).count) == (120, 120))
        #expect(lines.allSatisfy { !$0.utf8.contains(10) })
    }

    @Test("asks beyond a key's limit are refused, and those that time out free their room")
    func keyLimit() throws {
        let world = try makeWorld()
        let journals = try world.journals()
        for _ in 0..<2 {
            let refusals = try world.simulation.run {
                await withTaskGroup { group in
                    for _ in 0..<120 {
                        group.addTask {
                            do { _ = try await journals.ask("hung") { .init(steps: [], reply: $0) } } catch {
                                return (error as? ClusterError)?.reason == .limit ? 1 : 0
                            }
                            return 0
                        }
                    }
                    return await group.reduce(0, +)
                }
            }
            // 100 wait, and up to six fit the window.
            #expect((14...20).contains(refusals))
            try world.simulation.advance(by: .milliseconds(300))
        }
    }

    @Test("sendWhenRoom waits for its own key, and loses nothing")
    func sendWhenRoom() throws {
        let world = try DurableWorld(servers: 1) { $0.durable.routerLimit = 20 }
        let journals = try world.journals()
        world.servers.machine(of: Self.first).slowDisk(by: .milliseconds(5))
        try world.simulation.run {
            for number in 0..<100 { try await journals.sendWhenRoom(.to("a", .init(steps: [.append(number)]))) }
        }
        #expect(try world.ask("a") == Array(0..<100))
    }

    @Test("sendWhenRoom throws if its server stops while it waits for its key", .proves("durable-12"))
    func sendWhenRoomAtStop() throws {
        let world = try makeWorld()
        let cluster = try world.cluster(Self.first)
        let unhosted = try cluster.reference(to: Spinner.self)
        let error = #expect(throws: SendError.self) {
            try world.simulation.run {
                for number in 0..<100 { unhosted.send(number, to: "a") }
                async let sent: Void = unhosted.sendWhenRoom(.to("a", 100))
                await world.simulation.sleep(for: .seconds(1))
                await cluster.stop()
                try await sent
            }
        }
        #expect(error?.description == SendError.ended(.shutdown).description)
    }

    @Test("a kind whose keys fill the router leaves the others their shares")
    func kindShare() throws {
        let world = try makeWorld()
        let sums = try world.cluster(Self.first).host(DurableSum.self)
        for number in 0..<150 { try world.send("hung\(number)", .append(1)) }
        for total in 1...3 { #expect(try world.simulation.run { try await sums.ask("a") { .add(1, $0) } } == total) }
    }

    @Test("actors that keep sending to themselves stop no timer", .proves("durable-10"))
    func selfSends() throws {
        let world = try DurableWorld(servers: 1) { $0.durable.gateLimit = 8 }
        let spinners = try world.cluster(Self.first).host(Spinner.self)
        world.servers.machine(of: Self.first).slowDisk(by: .milliseconds(20))
        try world.simulation.run { for key in 0..<100 { spinners.send(0, to: "\(key)") } }
        try world.ask("a", .start("t", milliseconds: 500, repeats: false, [.append(1)]))
        try world.simulation.advance(by: .seconds(1))
        #expect(try world.directory { try await $0.actor("a", of: Journal.kind) }.timers == [])
    }

    @Test("ready kinds take turns, and their actors keep their order")
    func readyQueue() throws {
        var queue = ReadyQueue()
        for name in ["a1", "a2", "a1", "a3", "b1", "b2"] {
            queue.add(try ActorKey(kind: String(name.prefix(1)), key: name))
        }
        #expect((0..<6).map { _ in queue.take()?.key.text } == ["a1", "b1", "a2", "b2", "a3", nil])
    }
}
