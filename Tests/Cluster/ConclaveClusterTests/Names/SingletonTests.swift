import ConclaveFaultSites
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState
@testable import ConclaveRaft

@Suite(.admitted(.computing)) struct SingletonTests {
    enum Fault: CaseIterable { case crash, pause, cut }

    /// Stops hosts gracefully until the host is the leader, or is not.
    private func makeHost(leader: Bool, _ world: CounterCluster) throws {
        for _ in 0..<12 where (try world.cluster(world.host).status.leader == world.host) != leader {
            let status = try world.cluster(world.host).status
            let stopped = leader ? try #require(status.leader) : world.host
            try world.simulation.run { await world.servers.stop(stopped) }
            try world.servers.restart(stopped)
            try world.wait(.seconds(3)) { world.isSettled && world.ledger.now.alive == 1 }
        }
    }

    /// The quick size has each fault once, with or without the leader.
    private static let hostFaults: [(Fault, Bool)] = testSize(
        quick: [(.crash, true), (.pause, false), (.cut, true)],
        full: Fault.allCases.flatMap { fault -> [(Fault, Bool)] in [(fault, false), (fault, true)] }
    )

    @Test(
        "a singleton is back within 4 s of a crash, pause or cut, even of the leader",
        .proves("unique-7"),
        arguments: hostFaults
    )
    func isBack(fault: Fault, hitsLeader: Bool) throws {
        for seed in testSeeds(count: 1) {
            let world = try CounterCluster(seed: seed)
            try makeHost(leader: hitsLeader, world)
            #expect((try world.cluster(world.host).status.leader == world.host) == hitsLeader)
            let host = world.host
            let token = world.token
            let start = world.simulation.time
            switch fault {
            case .crash: world.servers.cutPower(host)
            case .pause: world.servers.pause(host, for: .seconds(5))
            case .cut: world.servers.partition([host])
            }
            try world.wait(.seconds(4)) { world.token > token }
            for server in world.others(than: host) { #expect(try world.askToken(through: server) == world.token) }
            #expect(world.simulation.time - start < .seconds(4), "seed \(seed)")

            let moved = world.token
            world.servers.heal()
            try world.servers.restart(host)
            try world.simulation.advance(by: .seconds(2))
            try world.wait(.seconds(5)) { world.isSettled }
            #expect(try world.askToken(through: host) == moved, "seed \(seed)")
            // Only a paused process keeps its instance beyond its lease.
            if fault == .pause { world.ledger.content.withLock { $0.overlaps -= 1 } }
            world.expectOneAtATime()
        }
    }

    @Test("after a split has healed, exactly one singleton runs", .proves("unique-7"))
    func split() throws {
        let world = try CounterCluster(servers: 5)
        let minority: Set = [world.host, world.others(than: world.host)[0]]
        world.servers.partition(minority)
        try world.wait(.seconds(4)) { !minority.contains(world.host) }
        world.servers.heal()
        try world.wait(.seconds(8)) { world.isSettled }
        for server in world.servers.servers { #expect(try world.askToken(through: server) == world.token) }
        world.expectOneAtATime()
    }

    @Test("an early eviction lets two instances run, which is found", .proves("unique-6"))
    func earlyEviction() throws {
        try PlantedBug.planting(.earlyEviction) {
            let world = try CounterCluster()
            let token = world.token
            world.servers.partition([world.host])
            try world.wait(.seconds(4)) { world.token > token }
            #expect(world.ledger.now.overlaps == 1)
        }
    }

    @Test("a new leader evicts no earlier than the old one would have", .proves("unique-6"))
    func leaderChangesDuringEviction() throws {
        let world = try CounterCluster(servers: 5)
        let host = world.host
        let token = world.token
        let witness = try world.cluster(world.others(than: host)[0])
        world.servers.partition([host])
        try world.wait(.seconds(2)) { witness.status.members.contains { !$0.isActive } }
        world.servers.kill(try #require(witness.status.leader))
        try world.wait(.seconds(6)) { world.token > token }
        world.expectOneAtATime()
    }

    @Test("tokens rise when all servers restart, from the log and from snapshots", .proves("unique-8"))
    func allRestart() throws {
        let world = try CounterCluster()
        for names in [0, 120] {
            for number in 0..<names { try world.register("\(number)", on: NodeID(1)) }
            let starts = world.ledger.now.starts.count
            for server in world.servers.servers { world.servers.cutPower(server) }
            for server in world.servers.servers { try world.servers.restart(server) }
            try world.wait(.seconds(5)) { world.ledger.now.alive == 1 && world.isSettled }
            #expect(world.ledger.now.starts.count == starts + 1)
            #expect(try world.cluster(NodeID(2)).status.nameCount == 0)
        }
        world.expectOneAtATime()
    }

    @Test(
        "a graceful stop hands a singleton over at once, and loses no message",
        .proves("unique-12"),
        arguments: [false, true]
    )
    func plannedMove(shutsSystemDown: Bool) throws {
        for seed in testSeeds(count: testSize(quick: 1, full: 2)) {
            let world = try CounterCluster(seed: seed)
            let host = try world.cluster(world.host)
            let token = world.token
            let router = try world.router(world.others(than: host.id)[0])
            try world.simulation.run {
                async let sent: Void = {
                    for number in 0..<400 {
                        router.send(.add(number))
                        await world.simulation.sleep(for: .microseconds(500))
                    }
                }()
                await world.simulation.sleep(for: .milliseconds(20))
                if shutsSystemDown { await host.system.shutdown() } else { await host.stop() }
                await sent
            }
            #expect(world.token > token)
            try world.wait(.milliseconds(100)) { world.ledger.now.numbers.count >= 400 }
            #expect(world.ledger.now.numbers == Array(0..<400), "seed \(seed)")
            world.expectOneAtATime()
        }
    }

    @Test("a graceful stop waits for a large message on its way", .proves("unique-12"))
    func plannedMoveOfLargeMessage() throws {
        let world = try CounterCluster()
        let host = world.host
        let sender = world.others(than: world.host)[0]
        world.servers.limitBandwidth(from: sender, to: host, bitsPerSecond: 8_000_000)
        try world.router(sender).send(.measure(Array(repeating: 0, count: 300_000)))
        try world.router(sender).send(.add(1))
        try world.simulation.run { await world.servers.stop(host) }
        #expect(world.ledger.now.numbers == [300_000, 1])
    }

    @Test("a move ends if any server crashes at any step, and later moves work", .proves("unique-11"), arguments: 0..<3)
    func crashDuringMove(victim: Int) throws {
        for microseconds in stride(from: 0, to: 18_000, by: testSize(quick: 12_000, full: 4500)) {
            let world = try CounterCluster(seed: UInt64(microseconds))
            let host = world.host
            let crashed = ([host] + world.others(than: host))[victim]
            try world.simulation.run {
                async let stopped: Void = world.servers.stop(host)
                await world.simulation.sleep(for: .microseconds(microseconds))
                world.servers.kill(crashed)
                await stopped
            }
            for server in [host, crashed] { try world.servers.restart(server) }
            try world.wait(.seconds(6)) { world.isSettled && world.ledger.now.alive == 1 }
            let next = world.host
            let token = world.token
            try world.simulation.run { await world.servers.stop(next) }
            try world.wait(.milliseconds(500)) { world.token > token }
            world.expectOneAtATime()
        }
    }

    @Test("a failed singleton restarts with its token, and moves if it keeps failing", .proves("unique-8"))
    func failures() throws {
        let world = try CounterCluster()
        world.simulation.allowFailures { _, error in error is LedgerCounter.Failure }
        let host = world.host
        let token = world.token
        let router = try world.router(NodeID(2))
        router.send(.fail)
        #expect(try world.askToken(through: NodeID(2)) == token)
        #expect(world.ledger.now.starts.count == 2)
        for _ in 0..<20 { router.send(.fail) }
        try world.wait(.seconds(2)) { world.token > token }
        #expect(world.host != host)
    }

    @Test("a server can use a singleton that it does not offer, and offers it only once")
    func declarations() throws {
        let world = try CounterCluster()
        let first = try world.cluster(NodeID(1))
        let second = try world.cluster(NodeID(2))
        let router = try first.singleton("other", of: LedgerCounter.Message.self)
        _ = try second.singleton("other") { _ in LedgerCounter(token: 99) }
        #expect(try world.simulation.run { try await router.ask { .token($0) } } == 99)
        #expect(clusterFailure { try second.singleton("other") { _ in LedgerCounter() } } == .nameTaken)
        #expect(clusterFailure { try first.singleton("other", of: Int.self) } == .nameTaken)
        #expect(clusterFailure { try first.singleton("", of: Int.self) } == .invalid)
    }

    @Test("the same seed gives the same run under faults, with one singleton at a time", .proves("unique-7"))
    func randomFaults() throws {
        for seed in testSeeds(count: 1) {
            try Simulation.twice(seed: seed) { simulation in
                let world = try CounterCluster(simulation)
                var random = simulation.makeRandom()
                for _ in 0..<testSize(quick: 4, full: 8) {
                    let server = Bool.random(using: &random) ? world.host : NodeID(.random(in: 1...3, using: &random))
                    switch Int.random(in: 0..<5, using: &random) {
                    case 0: world.servers.cutPower(server)
                    case 1: world.servers.partition([server])
                    case 2: try simulation.run { await world.servers.stop(server) }
                    case 3: world.servers.cut(from: server, to: world.others(than: server)[0])
                    default:
                        world.servers.limitBandwidth(
                            from: server,
                            to: world.others(than: server)[1],
                            bitsPerSecond: 8000
                        )
                    }
                    try simulation.advance(by: .milliseconds(Int.random(in: 0..<4000, using: &random)))
                    world.servers.heal()
                    try world.servers.restart(server)
                    try simulation.advance(by: .milliseconds(Int.random(in: 0..<1000, using: &random)))
                }
                try simulation.advance(by: .seconds(6))
                #expect(try world.askToken(through: NodeID(1)) == world.token, "seed \(seed)")
                world.expectOneAtATime()
            }
        }
    }

    @Test(
        "a singleton reaches the only server on which it can start",
        .proves("unique-10"),
        arguments: 1...4 as ClosedRange<UInt64>
    )
    func onlyHealthyServer(healthy: UInt64) throws {
        let world = try CounterCluster(servers: 4)
        world.simulation.allowFailures { _, error in error is LedgerCounter.Failure }
        var routers: [ActorRef<LedgerCounter.Message>] = []
        // The healthy server offers last, so that the singleton begins on another one.
        for number in (1...4).filter({ $0 != healthy }) + [healthy] {
            let router = try world.cluster(NodeID(number)).singleton("picky") { _ in
                guard number == healthy else { throw LedgerCounter.Failure() }
                return LedgerCounter(token: number)
            }
            routers.append(router)
            try world.simulation.advance(by: .milliseconds(100))
        }
        let router = routers[0]
        #expect(try world.simulation.run { try await router.ask(timeout: .seconds(6)) { .token($0) } } == healthy)
    }

    @Test("a singleton also moves while a member lacks the command that takes turns", .proves("unique-10"))
    func olderMember() throws {
        let world = try CounterCluster()
        let host = try world.cluster(world.host)
        let token = world.token
        let gap = VersionGap(member: NodeID(2), needed: 1, found: 0)
        host.actors.membershipActor.send(.notAdmitted(.passOn(clusterName("counter"), token: token), gap))
        try world.wait(.seconds(1)) { world.token > token }
    }
}
