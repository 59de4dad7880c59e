import ConclaveRemote
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster

/// What the end of a server means for waiting messages and for named actors.
@Suite(.admitted(.computing)) struct ClusterStopTests {
    /// Records a 1 when its slow `stopping` is over.
    private struct SlowToStop: AsyncBehavior {
        let ledger: CounterLedger
        let time: Duration

        func receive(_ message: consuming Int, _ context: borrowing Context<Int>) async {}

        func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) async throws {
            try await context.system.clock.sleep(for: time)
            ledger.content.withLock { $0.numbers.append(1) }
        }
    }

    private static func stop(_ cluster: ActorCluster, withSystem: Bool) async {
        if withSystem { await cluster.system.shutdown() } else { await cluster.stop() }
    }

    @Test(
        "a graceful stop passes on what waits in the server's own routers",
        .proves("unique-17"),
        arguments: [1, 3],
        [false, true]
    )
    func ownMessages(servers: Int, withSystem: Bool) throws {
        // With a short queue, the messages must wait in the router.
        let world = try CounterCluster(servers: servers) { $0.remote.queueLimitBytes = 1000 }
        let server = world.others(than: world.host).first ?? world.host
        let cluster = try world.cluster(server)
        let router = try world.router(server)
        try world.simulation.run {
            for number in 0..<1500 { router.send(.add(number)) }
            await Self.stop(cluster, withSystem: withSystem)
        }
        try world.simulation.advance(by: .milliseconds(50))
        let hasAll = world.ledger.now.numbers == Array(0..<1500)
        #expect(hasAll, "\(world.ledger.now.numbers.count) arrived")
    }

    @Test("what a stopping host sends while its instance ends reaches the new instance")
    func duringMove() throws {
        let world = try StopWorld(3)
        let router = world[1].workers[0]
        try world.end(.stop) {
            await world.simulation.sleep(for: .milliseconds(100))
            let own = try world.cluster(1).status.members[0]
            #expect(!own.isActive && world.tally["saved"] == 0)
            router.send(7)
        }
        try world.simulation.advance(by: .milliseconds(50))
        #expect(world.tally["handled"] == 1)
    }

    @Test("each message that a stop cannot pass on is a dead letter", .proves("unique-17"), arguments: [false, true])
    func deadLetters(withSystem: Bool) throws {
        let world = try CounterCluster(servers: 1)
        let cluster = try world.cluster(world.host)
        let letters = CounterLedger()
        cluster.system.onLog { line in
            if line.text.contains("dropped") {
                letters.content.withLock { $0.lines.append(line.fields["count"] ?? "") }
            }
        }
        let router = try cluster.singleton("not offered", of: Int.self)
        try world.simulation.run {
            for number in 0..<3 { router.send(number) }
            await Self.stop(cluster, withSystem: withSystem)
        }
        try world.simulation.advance(by: .milliseconds(50))
        #expect(letters.now.lines == ["3"])
    }

    @Test("a clean stop under traffic reports no dropped messages", arguments: [false, true])
    func quiet(withSystem: Bool) throws {
        let world = try CounterCluster()
        for server in world.servers.servers {
            let cluster = try world.cluster(server)
            try world.simulation.run { await Self.stop(cluster, withSystem: withSystem) }
        }
        let dropped = world.ledger.now.lines.filter { $0.contains("dropped") }
        #expect(dropped == [])
    }

    @Test(
        "a graceful stop frees a name only after its actor has stopped",
        .proves("unique-14"),
        arguments: [false, true]
    )
    func slowNamedActor(isPermanent: Bool) throws {
        let world = try CounterCluster()
        let first = try world.cluster(NodeID(1))
        let second = try world.cluster(NodeID(2))
        let ledger = CounterLedger()
        let actor = try first.system.spawn(options: isPermanent ? .permanent : SpawnOptions()) {
            SlowToStop(ledger: ledger, time: .milliseconds(300))
        }
        let (stops, time) = try world.simulation.run {
            try await first.register(actor, as: "a")
            let start = world.simulation.time
            async let stopped: Void = first.stop()
            while second.status.nameCount == 0 { await world.simulation.sleep(for: .milliseconds(1)) }
            while second.status.nameCount == 1 { await world.simulation.sleep(for: .milliseconds(1)) }
            let stops = ledger.now.numbers
            await stopped
            return (stops, world.simulation.time - start)
        }
        #expect(stops == [1])
        #expect(time < .seconds(1))
    }

    @Test("a graceful stop kills a named actor whose hook exceeds its shutdown time", .proves("unique-14"))
    func stuckNamedActor() throws {
        let world = try CounterCluster()
        let first = try world.cluster(NodeID(1))
        let second = try world.cluster(NodeID(2))
        let actor = try first.system.spawn { SlowToStop(ledger: CounterLedger(), time: .seconds(60)) }
        let reason = try world.simulation.run {
            try await first.register(actor, as: "a")
            async let reason = actor.terminated()
            await first.stop()
            return try await reason
        }
        #expect("\(reason)" == "\(ExitReason.killed)")
        try world.wait(.milliseconds(200)) { second.status.nameCount == 0 }
    }

    @Test("if the cluster's own actors fail on a server, its singletons move")
    func failedMembershipActor() throws {
        let world = try CounterCluster()
        let host = try world.cluster(world.host)
        let token = world.token
        try world.simulation.run { host.actors.membershipActor.kill() }
        try world.wait(.seconds(5)) { world.token > token }
        world.expectOneAtATime()
    }
}
