import ConclaveFaultSites
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

@Suite(.admitted(.computing)) struct DurableFailureTests {
    private static let first = NodeID(1)

    @Test(
        "no reply leaves before the commit",
        .proves("durable-2"),
        arguments: [nil, PlantedBug.earlyReply]
    )
    func gate(bug: PlantedBug?) throws {
        try PlantedBug.planting(bug) {
            let world = try DurableWorld()
            let key = try world.key(on: Self.first)
            for server in world.running { world.servers.machine(of: server).hangDisk(for: .milliseconds(600)) }
            let start = world.simulation.time
            try world.ask(key, .append(1))
            let hasWaited = world.simulation.time - start > .milliseconds(500)
            #expect(hasWaited == (bug == nil))
        }
    }

    @Test(
        "a stale owner answers no read",
        .proves("durable-1"),
        arguments: [nil, PlantedBug.uncheckedRead]
    )
    func staleRead(bug: PlantedBug?) throws {
        try PlantedBug.planting(bug) {
            let world = try DurableWorld()
            let key = try world.key(on: Self.first)
            world.servers.partition([Self.first])
            try world.wait(.seconds(3)) { try world.owner(of: key, seenBy: NodeID(2)) != Self.first }
            try world.ask(key, .append(1), through: NodeID(2))
            let read = try? world.ask(key, through: Self.first, timeout: .seconds(1))
            #expect(read == (bug == nil ? nil : []))
        }
    }

    @Test(
        "a stale owner's commit is refused",
        .proves("durable-1"),
        arguments: [nil, PlantedBug.noEpochCheck]
    )
    func staleCommit(bug: PlantedBug?) throws {
        try PlantedBug.planting(bug) {
            let world = try DurableWorld()
            let leader = try #require(world.cluster(Self.first).status.leader)
            let stale = world.others(than: leader)[0]
            let key = try world.key(on: stale)
            world.servers.partition([stale])
            try world.send(key, .append(1), through: stale)
            try world.wait(.seconds(3)) { try world.owner(of: key, seenBy: leader) != stale }
            try world.ask(key, .append(2), through: leader)
            world.servers.heal()
            try world.simulation.advance(by: .seconds(3))
            let keepsTheWrite = try world.ask(key, through: leader).first == 2
            #expect(keepsTheWrite == (bug == nil))
        }
    }

    @Test("first messages for one key at all servers at once make one history", .proves("durable-1"))
    func firstMessages() throws {
        let simulation = Simulation(seed: 3)
        let servers = try SimulatedActorCluster(simulation, servers: 3) { cluster in
            let number = Int(cluster.id.rawValue)
            return try await cluster.host(Journal.self).ask("a") { .init(steps: [.append(number)], reply: $0) }
        }
        try simulation.advance(by: .seconds(4))
        let seen = servers.servers.compactMap(servers.program).sorted { $0.count < $1.count }
        try #require(seen.map(\.count) == [1, 2, 3])
        #expect(seen.allSatisfy { seen[2].starts(with: $0) })
    }

    @Test(
        "a dead server's actors answer within 2 s, and no others move",
        .proves("durable-13"),
        arguments: [true, false]
    )
    func failover(ofLeader: Bool) throws {
        let world = try DurableWorld()
        let leader = try #require(world.cluster(Self.first).status.leader)
        let victim = ofLeader ? leader : world.others(than: leader)[0]
        let key = try world.key(on: victim)
        let witness = try world.cluster(world.others(than: victim)[0])
        try world.ask(key, .append(1))
        let before = witness.replica.view.content
        let start = world.simulation.time
        world.servers.cutPower(victim)
        try world.simulation.advance(by: .milliseconds(100))
        var answer = try? world.ask(key, timeout: .milliseconds(1900))
        // A read that was on its way has an unknown outcome.
        if answer == nil { answer = try world.ask(key, timeout: .milliseconds(200)) }
        #expect(answer == [1])
        #expect(world.simulation.time - start <= Duration.seconds(2))
        let dead = before.ownership.membership(of: victim)?.epoch
        let after = witness.replica.view.content.shards.kinds.values.flatMap(\.shards)
        let pairs = zip(before.shards.kinds.values.flatMap(\.shards), after)
        #expect(pairs.allSatisfy { ($0.owner == dead) == ($0.epoch != $1.epoch) })
    }

    @Test(
        "the actors of a server with a full disk work, first there and then elsewhere",
        .proves("durable-14"),
        arguments: [true, false]
    )
    func fullDisk(ofLeader: Bool) throws {
        let world = try DurableWorld()
        let leader = try #require(world.cluster(Self.first).status.leader)
        let victim = ofLeader ? leader : world.others(than: leader)[0]
        let key = try world.key(on: victim)
        let witness = world.others(than: victim)[0]
        let disk = try world.cluster(victim).replica.raft.disk
        func fill(until space: DiskGauge.Space) throws {
            let filler = try world.key(on: witness)
            try world.wait(.seconds(10)) {
                // A leader with a full disk refuses turns until it has passed on its role.
                _ = try? world.ask(filler, .pad(bytes: 60_000), .append(0), through: witness)
                return disk.space == space
            }
        }
        world.servers.setDisk(of: victim, isFull: true)
        try fill(until: .low)
        try world.wait(.seconds(1)) { try world.cluster(witness).status.leader ?? victim != victim }
        try world.ask(key, .append(0), through: witness)
        #expect(try world.owner(of: key, seenBy: witness) == victim)
        try fill(until: .none)
        // Its replica follows the log until the leader has too much in flight to it.
        var count = 1
        while try world.owner(of: key, seenBy: witness) == victim {
            try #require(count < 1000)
            let start = world.simulation.time
            if (try? world.ask(key, .append(count), through: witness, id: "\(count)")) == nil {
                try world.ask(key, .append(count), through: witness, id: "\(count)")
            }
            let waited = world.simulation.time - start
            try #require(waited < .seconds(5))
            count += 1
        }
        world.servers.setDisk(of: victim, isFull: false)
        try world.wait(.seconds(10)) { try world.owner(of: key, seenBy: witness) == victim }
        #expect(try world.ask(key, through: victim) == Array(0..<count))
    }

    @Test("an actor that moves away and back sees what it wrote meanwhile", .proves("durable-1"))
    func awayAndBack() throws {
        let world = try DurableWorld()
        let key = try world.key(on: Self.first)
        try world.ask(key, .append(1))
        world.servers.partition([Self.first])
        try world.wait(.seconds(3)) { try world.owner(of: key, seenBy: NodeID(2)) != Self.first }
        try world.ask(key, .append(2), through: NodeID(2))
        world.servers.heal()
        try world.wait(.seconds(10)) { try world.owner(of: key, seenBy: NodeID(2)) == Self.first }
        #expect(try world.ask(key, .append(3)) == [1, 2, 3])
    }

    /// Sends the numbers below `count` to each key, one each 20 ms, while `change` runs.
    private func load(
        _ world: DurableWorld,
        keys: [String],
        through server: NodeID,
        count: Int,
        while change: @escaping @Sendable () async throws -> Void
    ) throws {
        let journals = try world.journals(server)
        try world.simulation.run {
            async let changed: Void = change()
            for number in 0..<count {
                for key in keys { journals.send(.init(steps: [.append(number)]), to: key) }
                await world.simulation.sleep(for: .milliseconds(20))
            }
            try await changed
        }
    }

    @Test("one server grows to three and stops one under load: nothing is lost or reordered", .proves("durable-12"))
    func plannedMoves() throws {
        let world = try DurableWorld(servers: 1)
        let keys = (0..<8).map { "k\($0)" }
        let founder = try world.cluster(Self.first)
        let joiners = try (0..<2).map { _ in try world.servers.startJoiningServer() }
        // So there are always turns in flight.
        for server in world.running { world.servers.machine(of: server).slowDisk(by: .milliseconds(10)) }
        try load(world, keys: keys, through: Self.first, count: 50) {
            for joiner in joiners { try await founder.add(joiner.id, at: joiner.address) }
        }
        #expect(try Set(keys.map { try world.owner(of: $0) }).count == 3)
        for key in keys { #expect(try world.ask(key, .delete) == Array(0..<50)) }
        try load(world, keys: keys, through: NodeID(2), count: 15) {
            await world.simulation.sleep(for: .milliseconds(50))
            await world.servers.stop(Self.first)
        }
        for key in keys { #expect(try world.ask(key, through: NodeID(2)) == Array(0..<15)) }
    }

    @Test("a graceful stop first commits what its own callers have sent", .proves("durable-12"))
    func stopDrains() throws {
        let world = try DurableWorld(servers: 1)
        let journals = try world.journals()
        try world.simulation.run {
            for number in 0..<20 { journals.send(.init(steps: [.append(number)]), to: "a") }
            await world.servers.stop(Self.first)
        }
        try world.servers.restart(Self.first)
        try world.settle()
        #expect(try world.ask("a") == Array(0..<20))
    }

    @Test(
        "a crash of any party during a move keeps the order, and later moves work",
        .proves("durable-12"),
        arguments: 0..<6
    )
    func crashDuringMove(variant: Int) throws {
        let world = try DurableWorld(seed: UInt64(variant))
        let key = try world.key(on: Self.first)
        let victim = NodeID(UInt64(variant % 3 + 1))
        for server in world.running { world.servers.machine(of: server).slowDisk(by: .milliseconds(10)) }
        let cluster = try world.cluster(Self.first)
        try world.ask(key, .append(-1))
        try load(world, keys: [key], through: NodeID(2), count: 1 + variant) { cluster.actors.supervisor.stop() }
        world.servers.kill(victim)
        try world.simulation.advance(by: .seconds(1))
        world.servers.kill(Self.first)
        for server in world.servers.servers { try world.servers.restart(server) }
        try world.settle()
        #expect(try world.owner(of: key) == Self.first)
        let entries = try world.ask(key, .append(99))
        #expect(entries.first == -1)
        #expect(entries == Set(entries).sorted())
    }

    /// Cuts the power of all servers after each 2 ms of a turn that saves and sends. Returns the outcomes.
    private func crashesDuringSend(bug: PlantedBug?) throws -> Set<[Int]> {
        try PlantedBug.planting(bug) {
            let world = try DurableWorld()
            for server in world.running { world.servers.machine(of: server).slowDisk(by: .milliseconds(4)) }
            // Each pair of keys begins at another time, so one crash hits each at another step.
            for step in 0..<30 {
                try world.send("from\(step)", .append(1), .send([.append(1)], to: "to\(step)"))
                try world.simulation.advance(by: .milliseconds(2))
            }
            for server in world.running { world.servers.cutPower(server) }
            for server in world.servers.servers { try world.servers.restart(server) }
            try world.settle()
            try world.wait(.seconds(10)) { try world.directory { try await $0.kinds() }[0].waitingMessages == 0 }
            return Set(try (0..<30).map { [try world.ask("from\($0)").count, try world.ask("to\($0)").count] })
        }
    }

    @Test("after a crash at every step of a save and a send, the send takes effect once", .proves("durable-3"))
    func saveThenSend() throws {
        #expect(try crashesDuringSend(bug: nil) == [[0, 0], [1, 1]])
        #expect(try crashesDuringSend(bug: .sendOutsideCommit).contains([1, 0]))
    }

    @Test("sends and timers take effect once although the owner misses its commit", arguments: 1...3)
    func repeatedCommits(seed: Int) throws {
        let world = try DurableWorld(seed: UInt64(seed))
        let leader = try #require(world.cluster(Self.first).status.leader)
        let owner = world.others(than: leader)[0]
        let key = try world.key(on: owner)
        let timer = Journal.Step.start("t", milliseconds: 0, repeats: false, [.append(2)])
        // The commit reaches the leader, and its owner hears nothing of it for a while.
        world.servers.cut(from: leader, to: owner)
        try world.send(key, .append(1), timer, .send([.append(3)], to: "other"), through: owner)
        try world.simulation.advance(by: .milliseconds(800 * seed))
        world.servers.heal()
        try world.simulation.advance(by: .seconds(8))
        #expect(try world.ask(key, through: leader) == [1, 2])
        #expect(try world.ask("other", through: leader) == [3])
    }

    @Test("timers continue after a restart of all servers", .proves("durable-8"))
    func timersSurvive() throws {
        let world = try DurableWorld()
        try world.ask("a", .start("tick", milliseconds: 1000, repeats: true, [.append(1)]))
        try world.ask("b", .start("once", milliseconds: 30_000, repeats: false, [.append(1)]))
        try world.simulation.advance(by: .milliseconds(2500))
        for server in world.running { world.servers.cutPower(server) }
        try world.simulation.advance(by: .seconds(60))
        for server in world.servers.servers { try world.servers.restart(server) }
        try world.settle()
        try world.wait(.seconds(6)) { try world.ask("b") == [1] && world.ask("a").count > 2 }
        let count = try world.ask("a").count
        #expect(count < 10)
        try world.simulation.advance(by: .seconds(3))
        #expect(try (2...4).contains(world.ask("a").count - count))
    }

    @Test(
        "a message that ends its process hits one server three times, and is set aside",
        .proves("durable-16", "durable-17")
    )
    func poison() throws {
        final class Crash: Sendable { let server = Mutex<NodeID?>(nil) }
        let world = try DurableWorld()
        world.simulation.allowFailures { _, error in "\(error)".contains("its server failed three times") }
        let crash = Crash()
        let key = try world.key(on: Self.first)
        let bystander = try world.key(on: Self.first, prefix: "other")
        // A handler cannot trap here. So it cuts its server off, and the test kills that.
        Journal.hooks.withLock {
            $0["poison"] = {
                guard let owner = try? world.owner(of: key, seenBy: NodeID(2)) else { return }
                world.servers.partition([owner])
                crash.server.withLock { $0 = owner }
            }
        }
        defer { Journal.hooks.withLock { $0["poison"] = nil } }
        let sends: [Journal.Step] = [
            .send([.append(1)], to: key), .send([.hook("poison")], to: key), .send([.append(2)], to: key),
            .send([.append(3)], to: bystander),
        ]
        try world.send("sender", .start("t", milliseconds: 100, repeats: false, sends))
        var crashed: [NodeID] = []
        try world.wait(.seconds(40)) {
            if let server = crash.server.withLock({ $0.take() }) {
                crashed.append(server)
                world.servers.kill(server)
                world.servers.heal()
                try world.simulation.advance(by: .seconds(2))
                try world.servers.restart(server)
            }
            return world.ledger.now.lines.contains { $0.contains("has set a message aside") }
        }
        #expect(crashed == [Self.first, Self.first, Self.first])
        try world.settle()
        try world.wait(.seconds(2)) { try world.ask(key) == [1, 2] && world.ask(bystander) == [3] }
        #expect(try world.directory { try await $0.setAsideMessages() }.map(\.key) == [key])
    }
}
