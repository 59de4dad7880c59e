import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

private struct Account: DurableBehavior {
    static let kind = "account"
    enum Message: Codable {
        case credit(Int)
        case pay(Int, to: String, Reply<Bool>)
    }
    var balance = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .credit(let amount): balance += amount
        case .pay(let amount, let other, let reply):
            guard amount <= balance else { return reply(false) }
            balance -= amount
            try turn.send(.credit(amount), to: Account.self, key: other)
            reply(true)
        }
    }
}

private struct Smuggler: DurableBehavior {
    static let kind = Journal.kind + "-smuggler"
    enum Message: Codable {
        case reference(ActorRef<Int>, Reply<Done>)
        case keep(Reply<Done>)
        case forward(Reply<Done>)
        case drop(Reply<Done>)
    }
    var kept: Reply<Done>?

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .reference, .drop: break
        case .keep(let reply): kept = reply
        case .forward(let reply): try turn.send(.drop(reply), to: Self.self, key: "other")
        }
    }
}

@Suite(.admitted(.computing)) struct DurableTurnTests {
    @Test("accounts pay each other on one server and on three", .proves("durable-3"), arguments: [1, 3])
    func accounts(count: Int) throws {
        let simulation = Simulation(seed: 1)
        let bank = try SimulatedActorCluster(simulation, servers: count) { try $0.host(Account.self) }
        try simulation.settle()
        let accounts = try #require(bank.program(on: NodeID(1)))
        let paid = try simulation.run {
            accounts.send(.credit(7), to: "ann")
            let first = try await accounts.ask("ann") { .pay(5, to: "bob", $0) }
            let second = try await accounts.ask("ann") { .pay(5, to: "bob", $0) }
            await simulation.sleep(for: .milliseconds(200))
            return [first, second, try await accounts.ask("bob") { .pay(5, to: "cy", $0) }]
        }
        #expect(paid == [true, false, true])
        #expect(try simulation.run { try await accounts.keys() } == ["ann", "bob", "cy"])
    }

    @Test("a handler that throws changes nothing, and the turns around it count", .proves("durable-3"))
    func throwing() throws {
        let world = try DurableWorld(servers: 1)
        let doomed: [Journal.Step] = [
            .append(9), .send([.append(9)], to: "b"), .start("t", milliseconds: 1, repeats: false, [.append(9)]),
            .delete, .failUnlessItHas(0),
        ]
        let journals = try world.journals()
        let error = #expect(throws: RemoteError.self) {
            try world.simulation.run {
                journals.send(.init(steps: [.append(1)]), to: "a")
                journals.send(.init(steps: doomed), to: "a")
                journals.send(.init(steps: [.append(2)]), to: "a")
                return try await journals.ask("a") { .init(steps: doomed, reply: $0) }
            }
        }
        #expect(error?.typeName == "Refusal")
        try world.simulation.advance(by: .seconds(1))
        #expect(try world.ask("a") == [1, 2])
        #expect(try world.ask("b") == [])
    }

    @Test("a retry with a request id gets the first answer, or learns that it was done", .proves("durable-4"))
    func requestIDs() throws {
        let world = try DurableWorld()
        let key = try world.key(on: NodeID(1))
        #expect(try world.ask(key, .append(1), id: "first") == [1])
        try world.ask(key, .append(2))
        world.servers.kill(NodeID(1))
        try world.settle()
        #expect(try world.ask(key, .append(1), id: "first") == [1])

        let journals = try world.journals()
        try world.simulation.run {
            for number in 0..<140 { journals.send(.to(key, .init(steps: [.append(3)]), requestID: "\(number / 2)")) }
        }
        #expect(try world.ask(key).count == 72)
        #expect(try world.ask(key, .append(1), id: "first") == [1])
        try world.ask(key, .delete, id: "last")
        try world.ask(key, .append(4))
        try world.ask(key, .delete, id: "last")
        #expect(try world.ask(key) == [4])
    }

    @Test("keyed actors that are not durable refuse a request id", .proves("durable-4"))
    func requestIDsNeedDurability() throws {
        let simulation = Simulation(seed: 1)
        let keyed = try simulation.machine("one") { _ in }.system.spawn {
            KeyedActors(idleTime: .seconds(1)) { (_: String) in LedgerCounter() }
        }
        let error = #expect(throws: (any Error).self) {
            try simulation.run { try await keyed.ask("a", requestID: "1") { .token($0) } }
        }
        #expect("\(String(describing: error))".contains("only durable actors"))
    }

    @Test("a timer fires once and not early, and can be replaced or cancelled", .proves("durable-8"))
    func timers() throws {
        let world = try DurableWorld(servers: 1)
        func timer(_ name: String, _ time: Int, _ steps: Journal.Step...) -> Journal.Step {
            .start(name, milliseconds: time, repeats: false, steps)
        }
        try world.ask("a", timer("x", 100, .append(9)), timer("y", 250, .append(1), .cancel("z")))
        try world.ask("b", timer("y", 250, .append(1), .cancel("z")), timer("z", 250, .append(9)))
        try world.ask("a", timer("x", 400, .append(2)))
        try world.simulation.advance(by: .milliseconds(150))
        #expect(try world.ask("a") == [])
        try world.simulation.advance(by: .milliseconds(300))
        #expect(try world.ask("a") == [1, 2])
        #expect(try world.ask("b") == [1])
    }

    @Test("a deleted actor loses its state and timers, and a read stores nothing", .proves("durable-15"))
    func deletion() throws {
        let world = try DurableWorld(servers: 1)
        try world.ask("a", .append(1), .start("t", milliseconds: 500, repeats: true, [.append(2)]))
        try world.ask("b", .append(1))
        try world.ask("only-read")
        #expect(try world.ask("a", .delete) == [1])
        try world.simulation.advance(by: .seconds(1))
        #expect(try world.directory { try await $0.keys(of: "journal") } == ["b"])
        #expect(try world.ask("a") == [])
    }

    @Test("an idle durable actor is no running actor", .proves("durable-15"))
    func passivation() throws {
        let world = try DurableWorld(servers: 1)
        let system = try world.cluster(NodeID(1)).system
        func treeLines() throws -> Int {
            try "\(world.simulation.run { await system.snapshot() })".split(separator: "\n").count { $0.contains("─") }
        }
        let before = try treeLines()
        for key in 0..<10 { try world.ask("\(key)", .append(1)) }
        try world.simulation.advance(by: .milliseconds(300))
        #expect(try treeLines() == before)
    }

    @Test("a message that keeps failing is set aside, and an operator can retry it", .proves("durable-16"))
    func setAside() throws {
        let world = try DurableWorld(servers: 1)
        try world.ask("a", .send([.failUnlessItHas(7), .append(1)], to: "b"), .send([.append(2)], to: "b"))
        try world.ask("c", .start("t", milliseconds: 1, repeats: false, [.failUnlessItHas(7)]))
        try world.simulation.advance(by: .seconds(14))
        #expect(try world.ask("b") == [])
        try world.simulation.advance(by: .seconds(2))
        #expect(try world.ask("b", .append(7)) == [2, 7])
        #expect(world.ledger.now.lines.count { $0.contains("has set a message aside: Refusal") } == 2)

        let messages = try world.directory { try await $0.setAsideMessages() }
        try #require(messages.map(\.key) == ["b", "c"])
        #expect(messages[0].messageJSON == #"{"steps":[{"failUnlessItHas":{"_0":7}},{"append":{"_0":1}}]}"#)
        try world.directory { directory in
            for _ in 0..<2 { try await directory.retry(messages[0]) }
            try await directory.discard(messages[1])
        }
        try world.simulation.advance(by: .milliseconds(200))
        #expect(try world.ask("b") == [2, 7, 1])
        #expect(try world.directory { try await $0.setAsideMessages() } == [])
    }

    @Test("operators see kinds, owners, keys and state", .proves("durable-21"))
    func directory() throws {
        let world = try DurableWorld()
        try world.ask("user/1", .append(-1), .start("later", milliseconds: 9999, repeats: false, []))
        try world.ask("other", .append(1))
        let actor = try world.directory { try await $0.actor("user/1", of: "journal") }
        #expect(actor.stateJSON == #"{"entries":[-1]}"#)
        #expect(actor.timers == ["later"])
        #expect(try actor.owner == world.owner(of: "user/1"))
        #expect(try world.directory { try await $0.keys(of: "journal", prefix: "user/") } == ["user/1"])
        let kind = try #require(try world.directory { try await $0.kinds() }.first)
        #expect(kind.actorCount == 2)
        #expect(kind.shards.count == 3)
        #expect(kind.shards.values.allSatisfy { (70...100).contains($0) })
        world.servers.partition([NodeID(1)])
        #expect(clusterFailure { try world.directory { try await $0.kinds(timeout: .seconds(3)) } } == .noMajority)
    }

    @Test("a turn beyond a limit is refused alone and changes nothing", .proves("durable-22"))
    func limits() throws {
        let world = try DurableWorld(servers: 1)
        #expect(clusterFailure { try world.ask("a", .append(9), .pad(bytes: 256 << 10)) } == .limit)
        #expect(clusterFailure { try world.ask("a", .hook(String(repeating: "x", count: 1 << 20))) } == .limit)
        #expect(clusterFailure { try world.ask("") } == .invalid)
        #expect(clusterFailure { try world.ask("a", .send([], to: String(repeating: "x", count: 256))) } == .invalid)
        #expect(clusterFailure { try world.ask("a", .start("t", milliseconds: 0, repeats: true, [])) } == .invalid)

        let journals = try world.journals()
        let flood = Array(repeating: Journal.Step.send([], to: "b"), count: 10_001)
        let reason = clusterFailure {
            try world.simulation.run {
                for number in 1...3 { journals.send(.init(steps: [.append(number)]), to: "a") }
                return try await journals.ask("a") {
                    defer { journals.send(.init(steps: [.append(4)]), to: "a") }
                    return .init(steps: [.append(9)] + flood, reply: $0)
                }
            }
        }
        #expect(reason == .limit)
        #expect(try world.ask("a") == [1, 2, 3, 4])
    }

    @Test("at the memory limit, turns that add data are refused, and deletions make room", .proves("durable-22"))
    func memoryLimit() throws {
        let world = try DurableWorld(servers: 1) { $0.memoryLimitBytes = 64 << 20 }
        var count = 0
        while count < 200, clusterFailure({ try world.ask("\(count)", .pad(bytes: 250_000)) }) == nil { count += 1 }
        #expect((100...140).contains(count))
        #expect(clusterFailure { try world.ask("new", .pad(bytes: 250_000)) } == .limit)
        for key in 0..<10 { try world.ask("\(key)", .delete) }
        #expect(try world.ask("new", .append(1), .pad(bytes: 250_000)) == [1])
    }

    @Test("references and stored replies are refused, and a dropped reply fails its ask", .proves("durable-22"))
    func smuggling() throws {
        let world = try DurableWorld(servers: 1)
        let cluster = try world.cluster(NodeID(1))
        let smugglers = try cluster.host(Smuggler.self)
        #expect(try cluster.host(Smuggler.self) == smugglers)
        let actor = try cluster.system.spawn { Sink() }
        func ask(_ message: @escaping @Sendable (Reply<Done>) -> Smuggler.Message) throws {
            _ = try world.simulation.run { try await smugglers.ask("a") { message($0) } }
        }
        #expect(clusterFailure { try ask { .reference(actor, $0) } } == .invalid)
        #expect(clusterFailure { try ask { .keep($0) } } == .invalid)
        #expect(clusterFailure { try ask { .forward($0) } } == .invalid)
        #expect(throws: AskError.self) { try ask { .drop($0) } }
        #expect(world.simulation.time < .seconds(4))
    }

    @Test("a turn reaches names, groups and singletons only after its commit", .proves("durable-2"))
    func notices() throws {
        let world = try DurableWorld(servers: 1)
        let cluster = try world.cluster(NodeID(1))
        let ledger = world.ledger
        let counter = try cluster.system.spawn { LedgerCounter(token: 0, on: NodeID(1), ledger) }
        try cluster.group("n", of: LedgerCounter.Message.self).join(counter)
        _ = try cluster.singleton("n") { LedgerCounter(token: $0, on: NodeID(1), ledger) }
        try world.simulation.run { _ = try await cluster.register(counter, as: "n") }
        #expect(throws: RemoteError.self) { try world.ask("a", .notify("n"), .failUnlessItHas(1)) }
        world.servers.machine(of: NodeID(1)).hangDisk(for: .milliseconds(500))
        try world.send("a", .append(1), .notify("n"))
        try world.simulation.advance(by: .milliseconds(400))
        #expect(ledger.now.numbers == [])
        try world.simulation.advance(by: .seconds(1))
        #expect(ledger.now.numbers.sorted() == [1, 2, 3])
    }

    @Test("the simulator reports a handler that sends directly", .proves("durable-2"))
    func directSend() throws {
        let world = try DurableWorld(servers: 1)
        let actor = try world.cluster(NodeID(1)).system.spawn { Sink() }
        Journal.hooks.withLock { $0["direct"] = { actor.send(1) } }
        defer { Journal.hooks.withLock { $0["direct"] = nil } }
        let error = #expect(throws: (any Error).self) { try world.ask("a", .hook("direct")) }
        #expect("\(String(describing: error))".contains("sent a message directly"))
    }
}

private struct Sink: Behavior {
    func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {}
}
