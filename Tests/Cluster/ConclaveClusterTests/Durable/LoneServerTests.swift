import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

private let n1 = NodeID(1)

extension SimulatedActorCluster {
    fileprivate func crashFirst(andRunAlone runsAlone: Bool = true) throws {
        setRunsAlone(n1, runsAlone)
        kill(n1)
        try restart(n1)
    }
}

/// Sends to a kind that no test here hosts.
private struct Forwarder: DurableBehavior {
    static let kind = "forwarder"

    func receive(_ key: consuming String, _ turn: inout Turn<Self>) throws {
        try turn.send(.ignore([]), to: DurableSum.self, key: key)
    }
}

/// Rings at a date that is some seconds after it is set.
private struct AlarmClock: DurableBehavior {
    static let kind = "alarm-clock"
    enum Message: Codable {
        case set(Double)
        case ring
    }
    var hasRung = false

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .set(let seconds): try turn.startTimer("t", at: turn.now + seconds, send: .ring)
        case .ring: hasRung = true
        }
    }
}

/// A server that runs alone, and its way to a cluster and back, in simulation.
@Suite(.admitted(.computing)) struct LoneServerTests {
    /// Returns when the server sleeps.
    private func loneWorld(seed: UInt64 = 2) throws -> DurableWorld {
        let world = try DurableWorld(seed: seed, servers: 1)
        try world.servers.crashFirst()
        try world.simulation.advance(by: .seconds(30))
        return world
    }

    /// Sends no message, which would wake the server.
    private func entries(_ world: DurableWorld, after time: Duration) throws -> [Int]? {
        try world.simulation.advance(by: time)
        return try world.servers.state(of: Journal.self, key: "a")?.entries
    }

    @Test("a pause ends no watch, name or singleton", .proves("cluster-12"))
    func pause() throws {
        let world = try CounterCluster(servers: 1)
        try world.servers.crashFirst()
        try world.register("a", on: n1)
        let token = try world.askToken(through: n1)
        let cluster = try world.cluster(n1)
        try world.simulation.run {
            let journals = try cluster.host(Journal.self)
            var states = cluster.states(of: Journal.self, key: "a").makeAsyncIterator()
            _ = try await states.next()
            world.servers.pause(n1, for: .seconds(10))
            try await cluster.system.clock.sleep(for: .seconds(11))
            journals.send(.init(steps: [.append(1)]), to: "a")
            #expect(try await states.next()?.entries == [1])
        }
        #expect(try world.askToken(through: n1) == token)
        #expect(try world.owner(of: "a", from: n1) == 1)
    }

    @Test("after a crash, it waits for no lease and no tick", arguments: 1...4 as ClosedRange<UInt64>)
    func restart(seed: UInt64) throws {
        let world = try CounterCluster(seed: seed, servers: 1) { $0.lease = .seconds(120) }
        for total in 1...3 {
            try world.servers.crashFirst()
            let start = world.simulation.time
            let sums = try world.cluster(n1).host(DurableSum.self)
            #expect(try world.simulation.run { try await sums.ask("a") { .add(1, $0) } } == total)
            try world.register("a", on: n1)
            _ = try world.askToken(through: n1)
            // The election takes a hundredth of the lease, and a tick would take 6 s.
            #expect(world.simulation.time - start < .seconds(2))
        }
        world.expectOneAtATime()
    }

    @Test("it retries a job and restarts a singleton by itself, and then takes no step")
    func idle() throws {
        let world = try JobWorld(seed: 2, servers: 1) { job, attempt, _ in
            guard attempt.number > 1 else { throw JobRetry("later", after: .seconds(42)) }
            return job.name
        }
        try world.servers.crashFirst()
        let ledger = CounterLedger()
        let counter = try world.cluster().singleton("counter") { LedgerCounter(token: $0, ledger) }
        try world.simulation.advance(by: .seconds(30))
        try world.start(["a"])
        try world.simulation.advance(by: .seconds(43))
        #expect(world.attempts.count == 2)
        try world.simulation.advance(by: .seconds(30))
        try world.simulation.run { counter.send(.end) }
        try world.simulation.advance(by: .seconds(90))
        #expect(ledger.now.starts.count == 2)
        let steps = world.simulation.steps
        try world.simulation.advance(by: .seconds(60))
        #expect(world.simulation.steps == steps)
    }

    @Test("a timer wakes it on time, whatever the time of day does", arguments: [0, 3600, -3600])
    func timer(step: Int) throws {
        let world = try loneWorld()
        try world.ask("a", .start("t", milliseconds: 203_000, repeats: false, [.append(1)]))
        try world.simulation.advance(by: .seconds(100))
        world.servers.setClockShift(of: n1, seconds: step)
        try world.simulation.advance(by: .seconds(6))
        try world.servers.crashFirst()
        try world.simulation.advance(by: .seconds(30))
        let steps = world.simulation.steps
        #expect(try entries(world, after: .milliseconds(66_950)) == [])
        #expect(world.simulation.steps - steps < 100)
        #expect(try entries(world, after: .milliseconds(100)) == [1])
    }

    @Test("a date is met if the clock stepped while the server slept", arguments: [3600, -3600], [1.5, 600])
    func dateAfterStep(step: Int, seconds: Double) throws {
        let world = try loneWorld()
        let alarms = try world.cluster(n1).host(AlarmClock.self)
        try world.simulation.advance(by: .seconds(30))
        world.servers.setClockShift(of: n1, seconds: step)
        try world.simulation.advance(by: .seconds(30))
        try world.simulation.run { alarms.send(.set(seconds), to: "a") }
        try world.simulation.advance(by: .seconds(seconds - 0.1))
        #expect(try world.servers.state(of: AlarmClock.self, key: "a")?.hasRung != true)
        try world.simulation.advance(by: .seconds(0.2))
        #expect(try world.servers.state(of: AlarmClock.self, key: "a")?.hasRung == true)
    }

    @Test("a job is retried on time if the clock stepped while the server slept", arguments: [3600, -3600])
    func jobAfterStep(step: Int) throws {
        let world = try JobWorld(seed: 2, servers: 1) { _, _, _ in throw JobRetry("later", after: .seconds(42)) }
        try world.servers.crashFirst()
        try world.simulation.advance(by: .seconds(30))
        world.servers.setClockShift(of: n1, seconds: step)
        try world.start(["a"])
        try world.simulation.advance(by: .seconds(41))
        #expect(world.attempts.count == 1)
        try world.simulation.advance(by: .seconds(2))
        #expect(world.attempts.count == 2)
    }

    @Test("a message for a kind that no server hosts causes one warning", arguments: [false, true])
    func unhosted(isFromTurn: Bool) throws {
        let world = try loneWorld()
        let cluster = try world.cluster(n1)
        try world.simulation.run {
            guard isFromTurn else { return try cluster.reference(to: DurableSum.self).send(.ignore([]), to: "a") }
            try cluster.host(Forwarder.self).send("a", to: "a")
        }
        for _ in 0..<2 {
            try world.simulation.advance(by: .seconds(21))
            #expect(world.ledger.now.lines.count { $0.contains(#"kind "sum" wait, because no server hosts"#) } == 1)
        }
    }

    @Test(
        "it grows to three under faults, and loses nothing",
        .proves("cluster-12"),
        arguments: testSize(quick: [1], full: [1, 2, 3, 4] as [UInt64])
    )
    func growth(seed: UInt64) throws {
        let world = try loneWorld(seed: seed)
        func append(_ number: Int) throws {
            try world.wait(.seconds(60)) {
                guard world.servers.program(on: n1) != nil else { return false }
                return (try? world.ask("a", .append(number), through: n1, id: "\(number)")) != nil
            }
            try world.simulation.advance(by: .seconds(3))
        }
        world.servers.injectFaults(for: .seconds(15))
        for number in 0..<6 { try append(number) }
        try world.servers.crashFirst(andRunAlone: false)
        let others = try (0..<2).map { _ in try world.servers.startJoiningServer() }.map { ($0.id, $0.address) }
        world.servers.injectFaults(for: .seconds(15))
        for (id, address) in others {
            try world.wait(.seconds(60)) {
                guard let first = world.servers.cluster(on: n1) else { return false }
                return (try? world.simulation.run { try await first.add(id, at: address) }) != nil
            }
        }
        for number in 6..<12 { try append(number) }
        try world.wait(.seconds(30)) { world.servers.cluster(on: n1)?.status.members.count(where: \.isVoter) == 3 }
        try world.settle()
        world.servers.kill(n1)
        try world.settle()
        #expect(try world.ask("a") == Array(0..<12))
    }

    @Test("after a cluster has shrunk to one, it waits for the removed server's lease")
    func shrinking() throws {
        let world = try CounterCluster(servers: 2) { $0.lease = .seconds(20) }
        let other = NodeID(2)
        try world.register("a", on: other)
        let first = try world.cluster(n1)
        try world.simulation.run { try await first.remove(other, timeout: .seconds(60)) }
        world.servers.partition([other])
        try world.servers.crashFirst()
        try world.simulation.advance(by: .seconds(20))
        #expect(try world.cluster(n1).status.nameCount == 1)
        try world.wait(.seconds(10)) { try world.cluster(n1).status.nameCount == 0 && world.host == n1 }
        world.expectOneAtATime()
    }

    @Test("adding a member again succeeds only with its address, also without a majority")
    func addingAgain() throws {
        let world = try CounterCluster(servers: 2)
        let first = try world.cluster(n1)
        let address = try world.cluster(NodeID(2)).address
        func add(at address: String) throws { try world.simulation.run { try await first.add(NodeID(2), at: address) } }
        try add(at: address)
        #expect(throws: ChangeRefused.self) { try add(at: first.address) }
        world.servers.kill(NodeID(2))
        try add(at: address)
        #expect(throws: (any Error).self) { try add(at: first.address) }
    }

    @Test("adding a voter again succeeds, in whichever step its time runs out")
    func addingAgainInHaste() throws {
        let world = try CounterCluster()
        let address = try world.cluster(n1).address
        for cluster in try world.servers.servers.map(world.cluster) {
            for time in stride(from: 1000, through: 20_000, by: 250) {
                try world.simulation.run { try await cluster.add(n1, at: address, timeout: .microseconds(time)) }
            }
        }
    }

    @Test("a sleep of the machine ends a lease, unless the server runs alone", arguments: [false, true])
    func machineSleeps(runsAlone: Bool) throws {
        let time = SharedValue<UInt64>(0)
        let world = try CounterCluster(servers: 1) { $0.leaseClock = { Nanoseconds(count: time.value) } }
        try world.servers.crashFirst(andRunAlone: runsAlone)
        try world.register("a", on: n1)
        time.value = 60_000_000_000
        #expect(try (world.cluster(n1).localStatus.epoch != nil) == runsAlone)
    }
}
