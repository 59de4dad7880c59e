import ConclaveFaultSites
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// Sends and timers arrive in order, and only a message that is at fault is set aside.
@Suite(.admitted(.computing)) struct DurableInboxTests {
    private static let first = NodeID(1)
    private static let second = NodeID(2)

    private func timer(_ name: String, _ time: Int, repeats: Bool = false, _ steps: Journal.Step...) -> Journal.Step {
        .start(name, milliseconds: time, repeats: repeats, steps)
    }

    private func setAsideKeys(_ world: DurableWorld) throws -> [String] {
        try world.directory { try await $0.setAsideMessages() }.map(\.key)
    }

    @Test(
        "after a crash, sends and timers keep their order",
        .proves("durable-7"),
        arguments: [nil, PlantedBug.timerFirst]
    )
    func orderAfterCrash(bug: PlantedBug?) throws {
        try PlantedBug.planting(bug) {
            let world = try DurableWorld()
            let leader = try #require(world.cluster(Self.first).status.leader)
            let victim = world.others(than: leader)[0]
            let order = try world.key(on: victim)
            let till = try world.key(on: leader)
            try world.ask(order, timer("early", 300, .append(1)), timer("deadline", 2000, .append(3)))
            world.servers.kill(victim)
            try world.simulation.advance(by: .milliseconds(600))
            try world.ask(till, .send([.append(2)], to: order))
            try world.simulation.advance(by: .seconds(8))
            #expect(try world.ask(order) == (bug == nil ? [1, 2, 3] : [1, 3, 2]))
        }
    }

    @Test("a timer waits for an earlier send whose turn has failed")
    func timerBehindFailedSend() throws {
        let world = try DurableWorld(servers: 1)
        try world.ask("a", timer("deadline", 500, .append(2)), .send([.failUnlessItHas(0), .append(1)], to: "a"))
        try world.simulation.advance(by: .milliseconds(800))
        try world.ask("a", .append(0))
        try world.simulation.advance(by: .seconds(1))
        #expect(try world.ask("a") == [0, 1, 2])
    }

    @Test("partitions set no healthy send aside", .proves("durable-10", "durable-16"))
    func flaps() throws {
        let hangs = Guarded(true)
        let world = try DurableWorld {
            $0.durable.delayTurns { _, key in key.hasPrefix("sink") && hangs.withLock { $0 } ? .seconds(500) : nil }
        }
        let sink = try world.key(on: Self.first, prefix: "sink")
        let source = try world.key(on: Self.second)
        try world.ask(source, .send([.append(1)], to: sink), .send([.append(2)], to: sink), through: Self.second)
        // The long cuts let a substitute try too.
        for seconds in [2, 8, 2, 8, 2] {
            world.servers.partition([Self.first])
            try world.simulation.advance(by: .seconds(seconds))
            world.servers.heal()
            try world.wait(.seconds(15)) { try world.owner(of: sink, seenBy: Self.second) == Self.first }
            if seconds == 8 { continue }
            try world.simulation.advance(by: .seconds(1))
        }
        hangs.withLock { $0 = false }
        world.servers.kill(Self.first)
        try world.simulation.advance(by: .seconds(8))
        #expect(try world.ask(sink) == [1, 2])
        #expect(try setAsideKeys(world) == [])
    }

    @Test("a repeating timer keeps its rhythm after failed turns", .proves("durable-8"))
    func rhythm() throws {
        let world = try DurableWorld(servers: 1)
        try world.ask("a", timer("tick", 10_000, repeats: true, .failUnlessItHas(0), .append(1)))
        try world.simulation.advance(by: .seconds(14))
        try world.ask("a", .append(0))
        try world.simulation.advance(by: .milliseconds(6300))
        #expect(try world.ask("a") == [0, 1, 1])
    }

    @Test("deleting, cancelling or replacing removes a timer that is set aside", .proves("durable-8"))
    func setAsideTimers() throws {
        let world = try DurableWorld(servers: 1)
        for key in ["deleted", "cancelled", "replaced", "kept"] {
            try world.ask(key, timer("t", 1, .failUnlessItHas(0)))
        }
        try world.simulation.advance(by: .seconds(16))
        #expect(try setAsideKeys(world).count == 4)
        try world.ask("deleted", .delete)
        try world.ask("cancelled", .cancel("t"))
        try world.ask("replaced", timer("t", 60_000))
        try world.ask("kept", .cancel("other"))
        #expect(try setAsideKeys(world) == ["kept"])
    }

    @Test("failing sends share one wait, and a later one gets its own")
    func sharedWait() throws {
        let world = try DurableWorld(servers: 1)
        let journals = try world.journals()
        let pairs = (1...20).flatMap {
            [Journal.Step.send([.failUnlessItHas(0)], to: "b"), .send([.append($0)], to: "b")]
        }
        _ = try world.simulation.run { try await journals.ask("a") { .init(steps: pairs, reply: $0) } }
        try world.simulation.advance(by: .seconds(18))
        #expect(try world.ask("b") == Array(1...20))
        try world.ask("a", .send([.failUnlessItHas(0), .append(21)], to: "b"))
        try world.simulation.advance(by: .seconds(10))
        try world.ask("b", .append(0))
        try world.simulation.advance(by: .seconds(6))
        #expect(try world.ask("b").last == 21)
        #expect(try setAsideKeys(world).count == 20)
    }

    // MARK: Full inboxes

    @Test("timers wait for room in a slow collector's inbox, and none is set aside", .proves("durable-10"))
    func fanIn() throws {
        let world = try DurableWorld {
            $0.durable.inboxLimit = 5
            $0.durable.delayTurns { _, key in key == "sum" ? .seconds(5) : nil }
        }
        for number in 0..<40 { try world.ask("\(number)", timer("t", 2000, .send([.append(number)], to: "sum"))) }
        var most = 0
        try world.wait(.seconds(120)) {
            let sum = try world.directory { try await $0.actor("sum", of: Journal.kind) }
            most = max(most, sum.waitingMessages)
            return sum.stateJSON?.count { $0 == "," } == 39
        }
        #expect(most == 5)
        #expect(try world.ask("sum", timeout: .seconds(10)).sorted() == Array(0..<40))
        #expect(try setAsideKeys(world) == [])
    }

    @Test("a caller's send waits for room, and an ask learns why it cannot")
    func callerWaits() throws {
        let world = try DurableWorld(servers: 1) {
            $0.durable.inboxLimit = 2
            $0.durable.delayTurns { _, key in key == "b" ? .seconds(35) : nil }
        }
        for number in 1...2 { try world.ask("a", .send([.append(number)], to: "b")) }
        #expect(clusterFailure { try world.ask("a", .append(9), .send([.append(9)], to: "b")) } == .limit)
        try world.send("a", .append(3), .send([.append(3)], to: "b"))
        #expect(try world.ask("a", timeout: .seconds(100)) == [3])
        #expect(try world.ask("b", timeout: .seconds(200)) == [1, 2, 3])
        #expect(world.ledger.now.lines.contains { $0.contains(#""b" has a full inbox"#) })
    }

    @Test("a cycle of full inboxes is reported, and continues", .proves("durable-10"), arguments: [2, 3])
    func cycle(length: Int) throws {
        let world = try DurableWorld { $0.durable.inboxLimit = 4 }
        let journals = try world.journals()
        let sends = (0..<4 * length).map {
            Journal.Step.send([.send([.append($0 / length)], to: "\(($0 + 1) % length)")], to: "\($0 % length)")
        }
        _ = try world.simulation.run { try await journals.ask("start") { .init(steps: sends, reply: $0) } }
        try world.simulation.advance(by: .seconds(3))
        for key in 0..<length { #expect(try world.ask("\(key)") == [0, 1, 2, 3]) }
        #expect(world.ledger.now.lines.contains { $0.contains("is in a cycle of full inboxes") })
    }

    @Test("an actor with a full inbox can still send to itself and start a timer")
    func ownRoom() throws {
        let world = try DurableWorld(servers: 1) { $0.durable.inboxLimit = 2 }
        let own: [Journal.Step] = [
            .send([.append(1)], to: "b"), .send([.append(2)], to: "b"), timer("t", 50, .append(3)),
        ]
        try world.ask("a", .send(own, to: "b"), .send([.append(0)], to: "b"))
        try world.simulation.advance(by: .milliseconds(500))
        #expect(try world.ask("b") == [0, 1, 2, 3])
        #expect(clusterFailure { try world.ask("b", timer("x", 900), timer("y", 900), timer("z", 900)) } == .limit)
    }

    @Test("an inbox that is full of timers holds back no sender")
    func fullOfTimers() throws {
        let world = try DurableWorld(servers: 1) { $0.durable.inboxLimit = 2 }
        try world.ask("a", timer("x", 900_000), timer("y", 900_000))
        try world.ask("a", .send([.append(1)], to: "a"))
        try world.ask("b", .send([.append(2)], to: "a"))
        try world.simulation.advance(by: .milliseconds(300))
        #expect(try world.ask("a") == [1, 2])
    }

    @Test("a turn that also sends to itself continues as soon as its receiver has room")
    func waitsOnlyForOthers() throws {
        let world = try DurableWorld(servers: 1) {
            $0.durable.inboxLimit = 1
            $0.durable.delayTurns { _, key in key == "slow" ? .milliseconds(50) : nil }
        }
        let relay = Journal.Step.send([.send([.append(1)], to: "b"), .send([], to: "slow")], to: "b")
        try world.ask("a", .send([], to: "slow"), relay)
        try world.simulation.advance(by: .seconds(1))
        #expect(try world.ask("b") == [1])
    }

    @Test("room goes to the turns that have waited longest")
    func waitingOrder() throws {
        var waits = WaitingTurns()
        let receiver = try ActorKey(kind: "k", key: "sum")
        for (key, count) in [("a", 1), ("b", 3), ("c", 1)] {
            let id = GateID(actor: try ActorKey(kind: "k", key: key), epoch: 1)
            waits.add(.init(id, isItem: true, receivers: Array(repeating: receiver, count: count), retriesAt: 100))
        }
        func ended(free: Int, at now: Nanoseconds = 0) -> [String] {
            waits.takeEnded([receiver: .init(free: free, isDraining: true)], at: now).map(\.id.actor.key.text)
        }
        #expect(
            [ended(free: 0), ended(free: 3), ended(free: 3), ended(free: 0, at: 100)] == [[], ["a"], ["b"], ["c"]]
        )
    }
}
