import Conclave
import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Testing

/// How long a graceful stop passes on what its server has accepted. All times are virtual.
@Suite(.admitted(.computing)) struct SenderStopTests {
    enum Stop: CaseIterable {
        case cluster, shutdown
    }

    private func send(_ count: Int, bytes: Int = 0, in world: SendWorld) throws {
        let padding = String(repeating: "x", count: bytes)
        try world.simulation.run {
            for number in 0..<count { try await world.target.sendWhenRoom(.init(number: number, padding: padding)) }
        }
    }

    @discardableResult
    private func time(of stop: Stop, in world: SendWorld) throws -> Duration {
        let start = world.simulation.time
        try world.simulation.run {
            switch stop {
            case .cluster: await world.sender.stop()
            case .shutdown: await world.sender.system.shutdown()
            }
        }
        return world.simulation.time - start
    }

    @Test("messages that wait on a peer outlast their sender's stop", .proves("mail-14"), arguments: Stop.allCases)
    func arrivedMessages(stop: Stop) throws {
        let world = try SendWorld(.remote, pace: .seconds(2))
        try send(5, in: world)
        #expect(try time(of: stop, in: world) < .seconds(1))
        try world.simulation.advance(by: .seconds(10))
        #expect(try world.handled() == Array(0..<5))
    }

    @Test("ended connections leave at most 64 mailboxes of messages, and count the rest")
    func repeatedConnections() throws {
        let world = try SendWorld(.remote, pace: .seconds(1000), mailbox: .bounded(1, overflow: .suspendSender))
        try send(2, in: world)
        for _ in 0..<66 {
            try world.simulation.run {
                try await world.sender.find("importer", of: SendWorld.Row.self).sendWhenRoom(.init(number: 2))
            }
            try world.simulation.advance(by: .milliseconds(50))
            world.servers.disconnect(world.sender.id, world.receiver.id)
            try world.simulation.advance(by: .milliseconds(500))
        }
        #expect(world.deadLetters == 2)
    }

    @Test("a stop waits for a thin link that makes progress", .proves("mail-14"), arguments: [15, 60])
    func thinLink(count: Int) throws {
        let world = try SendWorld(.remote, pace: .zero, mailbox: .unbounded)
        world.servers.limitBandwidth(from: world.sender.id, to: world.receiver.id, bitsPerSecond: 2_000_000)
        try send(count, bytes: 50_000, in: world)
        try time(of: .shutdown, in: world)
        try world.simulation.advance(by: .seconds(1))
        #expect(try world.handled().count == count)
    }

    /// The quick size has each reference and each stop.
    private static let slowStops: [(SendWorld.Reference, Stop)] = testSize(
        quick: [(.singleton, .shutdown), (.remoteSingleton, .cluster), (.remoteSingleton, .shutdown)],
        full: [SendWorld.Reference.singleton, .remoteSingleton].flatMap { reference in
            Stop.allCases.map { (reference, $0) }
        }
    )

    @Test(
        "a stop waits for a slow singleton",
        .proves("mail-14", "unique-17"),
        arguments: slowStops
    )
    func slowSingleton(reference: SendWorld.Reference, stop: Stop) throws {
        let world = try SendWorld(reference, pace: .seconds(2))
        try send(10, in: world)
        try time(of: stop, in: world)
        try world.simulation.advance(by: .seconds(10))
        #expect(try world.handled() == Array(0..<10))
    }

    @Test(
        "a stop waits up to its limit for a stuck singleton",
        .proves("unique-17", "unique-20"),
        arguments: Stop.allCases
    )
    func stuckSingleton(stop: Stop) throws {
        let world = try SendWorld(.remoteSingleton, pace: .seconds(1000))
        try send(10, in: world)
        try world.simulation.advance(by: .seconds(5))
        #expect(try time(of: stop, in: world).components.seconds == (stop == .cluster ? 30 : 26))
        try world.simulation.advance(by: .milliseconds(50))
        #expect(world.deadLetters == 5)
    }

    @Test("a router leaves the end of a shutdown's time to the rest of the stop", .proves("unique-17"))
    func timeLimit() throws {
        let world = try SendWorld(.remoteSingleton)
        try send(200, in: world)
        #expect(try time(of: .shutdown, in: world).components.seconds == 26)
        try world.simulation.advance(by: .seconds(2))
        #expect(try world.handled().count + world.deadLetters == 200)
    }

    @Test("a local singleton uses the time of a shutdown, but not its end", .proves("unique-17"))
    func timeForMailbox() throws {
        let world = try SendWorld(.singleton, mailbox: .bounded(32, overflow: .suspendSender))
        try send(300, in: world)
        #expect(try time(of: .shutdown, in: world) < .seconds(27))
        #expect(try world.handled().count >= 130)
    }

    @Test("a producer that outruns a singleton neither holds up a stop nor loses messages", .proves("mail-14"))
    func endlessProducer() throws {
        let world = try SendWorld(.remoteSingleton)
        let accepted = try world.simulation.run {
            async let stopped: Void = {
                await world.simulation.sleep(for: .seconds(2))
                await world.sender.stop()
            }()
            var count = 0
            while (try? await world.target.sendWhenRoom(.init(number: count))) != nil {
                count += 1
                await world.simulation.sleep(for: .milliseconds(100))
            }
            await stopped
            return count
        }
        try world.simulation.advance(by: .seconds(2))
        #expect(try world.handled() == Array(0..<accepted))
    }
}
