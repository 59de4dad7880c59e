import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

private struct OldDoor: DurableBehavior {
    static let kind = "door"

    enum Message: Codable { case enter }

    var visitors = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) { visitors += 1 }
}

private struct Door: DurableBehavior {
    static let kind = "door"

    enum Message: Codable { case enter, lock }

    var visitors = 0
    var isLocked = false

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        if case .lock = message { isLocked = true } else if !isLocked { visitors += 1 }
    }
}

private struct Porter: DurableBehavior {
    static let kind = "porter"

    mutating func receive(_ message: consuming Reply<Done>, _ turn: inout Turn<Self>) throws {
        try turn.send(.lock, to: Door.self, key: "front")
        try turn.send(.enter, to: Door.self, key: "front")
        message()
    }
}

@Suite(.admitted(.computing)) struct StuckInboxTests {
    private func publish(_ number: Int, _ steps: [Journal.Step], in world: DurableWorld, timeout: Duration) throws {
        try world.ask("topic", .send(steps, to: "stuck"), .send([.append(number)], to: "healthy"), timeout: timeout)
    }

    @Test("a key whose sends fail holds up no sender, and loses no message", .proves("durable-10"), arguments: [1, 3])
    func failingReceiver(servers: Int) throws {
        let world = try DurableWorld(servers: servers) { $0.durable.inboxLimit = 4 }
        for number in 0..<30 {
            try publish(number, [.failUnlessItHas(-1), .append(number)], in: world, timeout: .seconds(1))
        }
        #expect(try world.ask("healthy") == Array(0..<30))
        try world.ask("stuck", .append(-1), .start("own", milliseconds: 900_000, repeats: false, []))
        try world.simulation.advance(by: .seconds(10))
        #expect(try world.ask("stuck") == Array(-1..<30))
    }

    @Test("messages that are set aside take no room in an inbox", .proves("durable-10"))
    func manySetAside() throws {
        let world = try DurableWorld(servers: 1) { $0.durable.inboxLimit = 2 }
        for number in 0..<6 { try publish(number, [.failUnlessItHas(-1)], in: world, timeout: .seconds(1)) }
        try world.simulation.advance(by: .seconds(30))
        #expect(try world.directory { try await $0.setAsideMessages() }.count == 6)
        for number in 6..<12 { try publish(number, [.append(number)], in: world, timeout: .seconds(1)) }
        #expect(try world.ask("stuck") == Array(6..<12))
    }

    @Test("a hung key holds up its senders once, for 30 s", .proves("durable-10"))
    func hungReceiver() throws {
        let world = try DurableWorld(servers: 1) {
            $0.durable.inboxLimit = 2
            $0.durable.delayTurns { _, key in key == "stuck" ? .seconds(600) : nil }
        }
        for number in 0..<10 { try publish(number, [], in: world, timeout: .seconds(number == 2 ? 35 : 1)) }
        #expect(try world.ask("healthy") == Array(0..<10))
    }

    @Test("a kind that no server hosts holds up no sender", .proves("durable-10"))
    func unhostedReceiver() throws {
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: 1, options: { $0.durable.inboxLimit = 2 }) {
            try $0.host(Porter.self)
        }
        try simulation.advance(by: .seconds(3))
        let porters = try #require(servers.program(on: NodeID(1)))
        for _ in 0..<10 { _ = try simulation.run { try await porters.ask("p") { $0 } } }
    }

    @Test("a backlog from a stuck time does not count, but the limit holds again", .proves("durable-10"))
    func recovery() throws {
        var log = try JobMachine()
        try log.apply(.upkeep(version: .v5))
        let receiver = try ActorKey(kind: "k", key: "r")
        let applied = ClusterAnswer.committed([CommitResult.applied.rawValue])
        func first() throws -> UInt64 { try #require(log.machine.durable.inbox(of: receiver)?.mail.first).id }
        try log.commit("s", [.send(receiver, [0])])
        try log.commit("r", [.postpone(first(), failures: 1, pause: 1)])
        for _ in 0..<20 { #expect(try log.commit("s", [.send(receiver, [1])]) == applied) }
        try log.restore(log.snapshot)
        try log.commit("r", [.consume(first())])
        #expect(try log.commit("s", [.send(receiver, [2])]) == applied)
        #expect(try log.commit("s", [.send(receiver, [3])]) == .committed([CommitResult.noCapacity.rawValue]))
    }

    @Test(
        "an unreadable send keeps its place until an upgrade or an operator's discard",
        .proves("durable-16"),
        arguments: [false, true]
    )
    func unreadableSend(discards: Bool) throws {
        let simulation = Simulation(seed: 1)
        simulation.allowFailures { path, error in path == "door/front" && "\(error)".contains("other types") }
        let isUpgraded = SharedValue(false)
        let servers = try SimulatedActorCluster(simulation, servers: 1) { cluster in
            cluster.system.onLog { _ in }
            if isUpgraded.value { try cluster.host(Door.self) } else { try cluster.host(OldDoor.self) }
            return try cluster.host(Porter.self)
        }
        try simulation.advance(by: .seconds(3))
        let porters = try #require(servers.program(on: NodeID(1)))
        let directory = try #require(servers.cluster(on: NodeID(1))).durableActors
        func listed() throws -> [DurableDirectory.SetAsideMessage] {
            try simulation.run { try await directory.setAsideMessages() }
        }
        _ = try simulation.run { try await porters.ask("p") { $0 } }
        try simulation.skip(by: .seconds(600))
        #expect(try listed().isEmpty)
        try simulation.skip(by: .seconds(3000))
        let message = try #require(try listed().first)
        #expect(message.keepsPlace && message.reason.contains("Later stored messages wait behind it"))
        try simulation.run { try await directory.retry(message) }
        try simulation.advance(by: .seconds(1))
        #expect(try listed() == [message] && servers.state(of: OldDoor.self, key: "front")?.visitors == 0)
        let inbox = try simulation.run { try await directory.actor("front", of: Door.kind).inbox }
        #expect(inbox.map { $0.setAsideReason != nil } == [true, false])
        if discards {
            try simulation.run { try await directory.discard(message) }
            try simulation.advance(by: .seconds(1))
            #expect(try listed().isEmpty && servers.state(of: OldDoor.self, key: "front")?.visitors == 1)
        } else {
            isUpgraded.value = true
            try simulation.run { await servers.stop(NodeID(1)) }
            try servers.restart(NodeID(1))
            try simulation.advance(by: .seconds(70))
            let door = try #require(try servers.state(of: Door.self, key: "front"))
            #expect(door.isLocked && door.visitors == 0)
        }
    }
}
