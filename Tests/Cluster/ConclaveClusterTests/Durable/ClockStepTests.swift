import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// The clocks of all servers step together.
@Suite(.admitted(.computing)) struct ClockStepTests {
    private func step(_ world: DurableWorld, to seconds: Int, thenWait wait: Int) throws {
        for server in world.servers.servers { world.servers.setClockShift(of: server, seconds: seconds) }
        try world.simulation.advance(by: .seconds(wait))
    }

    @Test("timers with a delay follow the elapsed time", .proves("durable-23"), arguments: [1, 3])
    func delays(servers: Int) throws {
        let world = try DurableWorld(servers: servers)
        try world.ask("once", .start("t", milliseconds: 22_000, repeats: false, [.append(1)]))
        try world.ask("ticks", .start("t", milliseconds: 500, repeats: true, [.append(1)]))
        for (round, seconds) in [3600, 0, -3600, 7 * 86_400].enumerated() {
            try step(world, to: seconds, thenWait: 5)
            #expect(abs(try world.ask("ticks").count - 10 * (round + 1)) <= 1, "after a step to \(seconds) s")
            #expect(try world.ask("once") == [])
        }
        try world.simulation.advance(by: .seconds(3))
        #expect(try world.ask("once") == [1])
    }

    @Test("a delay continues after a step and a restart of all servers", .proves("durable-23"), arguments: [-1, 1])
    func restart(hours: Int) throws {
        let world = try DurableWorld()
        let start = world.simulation.time
        try world.ask("a", .start("t", milliseconds: 25_000, repeats: false, [.append(1)]))
        try step(world, to: hours * 3600, thenWait: 4)
        for server in world.running { world.servers.kill(server) }
        try world.simulation.advance(by: .seconds(8))
        for server in world.servers.servers { try world.servers.restart(server) }
        try world.simulation.advance(by: start + .seconds(24) - world.simulation.time)
        #expect(try world.ask("a") == [])
        try world.simulation.advance(by: .seconds(2))
        #expect(try world.ask("a") == [1])
    }

    @Test("a step back while all servers are down stops no timer", .proves("durable-23"))
    func stepWhileDown() throws {
        let world = try DurableWorld()
        try world.ask("a", .start("t", milliseconds: 10_000, repeats: false, [.append(1)]))
        for server in world.running { world.servers.kill(server) }
        try step(world, to: -3600, thenWait: 1)
        for server in world.servers.servers { try world.servers.restart(server) }
        try world.simulation.advance(by: .seconds(8))
        #expect(try world.ask("a") == [])
        try world.simulation.advance(by: .seconds(10))
        #expect(try world.ask("a") == [1])
    }

    @Test("clocks that drift in an idle cluster make no step")
    func drift() throws {
        let world = try DurableWorld()
        try world.ask("a", .append(1))
        for seconds in 1...6 { try step(world, to: seconds, thenWait: 2) }
        let directory = try world.cluster(NodeID(1)).durableActors
        #expect(try world.simulation.run { try await directory.read(.seconds(5)) { $0.time.shift } } == 0)
    }

    @Test("a step ahead ends no request id", .proves("durable-23"))
    func requestID() throws {
        let world = try DurableWorld()
        try world.ask("till", .send([.append(1)], to: "a"), .delete, id: "1")
        try step(world, to: 86_400, thenWait: 5)
        try world.ask("other", .append(1))
        try world.ask("till", .send([.append(1)], to: "a"), .delete, id: "1")
        try world.simulation.advance(by: .seconds(1))
        #expect(try world.ask("a") == [1])
    }

    @Test("a step moves many timers in several commands, also across a snapshot")
    func inParts() throws {
        var log = try JobMachine()
        let name = try ClusterName("t")
        let date: Microseconds = 9_000_000_000
        let steps: [CommitStep] = [.startTimer(name, delay: 1, interval: 0, []), .moveTimer(name, due: date)]
        for key in 0..<10_200 { try log.commit("\(key)", steps) }
        func dues() -> Set<Microseconds?> {
            Set(log.machine.durable.shards.values.flatMap(\.inboxes.values).map(\.nextDue))
        }
        try log.upkeep(timeOfDay: log.now + 60_000_000)
        #expect(dues() == [date, date - 60_000_000] && log.machine.durable.upkeepAt == 0)
        try log.restore(log.snapshot)
        try log.upkeep(timeOfDay: log.now + 60_000_000)
        #expect(dues() == [date - 60_000_000] && log.machine.durable.upkeepAt == nil)
    }

    @Test("of the timers of table version 1, only the single ones follow the time of day")
    func oldTimers() throws {
        var log = try JobMachine(hasJobRecords: false)
        let name = try ClusterName("t")
        try log.commit("single", [.startTimer(name, delay: 100_000_000, interval: 0, [])])
        try log.commit("repeating", [.startTimer(name, delay: 100_000_000, interval: 100_000_000, [])])
        try log.apply(.upkeep())
        try log.commit("new", [.startTimer(name, delay: 100_000_000, interval: 0, [])])
        try log.upkeep(timeOfDay: log.now + 60_000_000)
        let dues = try ["single", "repeating", "new"].map {
            try log.machine.durable.inbox(of: ActorKey(kind: "k", key: $0))?.nextDue
        }
        #expect(dues == [41_000_000, 101_000_000, 101_000_000])
    }
}
