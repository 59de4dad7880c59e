import Conclave
import ConclaveCluster
import ConclaveRemote
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@Suite(.admitted(.computing)) struct SingletonLoadTests {
    /// How many of `count` messages the router takes without a pause.
    private func offer(_ count: Int, to router: CounterCluster.Counter) -> Int {
        (0..<count).count { router.offer(.add($0)) == nil }
    }

    @Test("a running singleton gets a whole burst, in order", .proves("unique-16"), arguments: [false, true])
    func burst(isRemote: Bool) throws {
        let world = try CounterCluster(servers: 2)
        let server = isRemote ? world.others(than: world.host)[0] : world.host
        _ = try world.askToken(through: server)
        let router = try world.router(server)
        for number in 0..<10_500 { router.send(.add(number)) }
        _ = try world.askToken(through: server)
        let hasAll = world.ledger.now.numbers == Array(0..<10_500)
        #expect(hasAll, "\(world.ledger.now.numbers.count) arrived")
    }

    @Test(
        "a router holds 10,000 messages while its instance is gone or out of room",
        .proves("unique-16"),
        arguments: [false, true]
    )
    func limit(isGone: Bool) throws {
        let world = try CounterCluster(servers: 2) { $0.remote.queueLimitBytes = 1000 }
        let server = world.others(than: world.host)[0]
        _ = try world.askToken(through: server)
        let router = try world.router(server)
        if isGone { world.servers.kill(world.host) } else { world.servers.pause(world.host, for: .seconds(1)) }
        try world.simulation.advance(by: .milliseconds(20))
        // These use up the credit of the connection, and then its queue.
        for _ in 0..<30 { router.send(.measure(Array(repeating: 0, count: 60_000))) }
        try world.simulation.advance(by: .milliseconds(20))
        #expect((9970...10_000).contains(offer(10_100, to: router)))
    }

    @Test("sendWhenRoom keeps a router's mailbox short, although it takes bursts")
    func stream() throws {
        let world = try CounterCluster(servers: 1)
        _ = try world.askToken(through: world.host)
        let router = try world.router(world.host)
        let growth = try world.simulation.run {
            for number in 0..<12_000 { router.send(.add(number)) }
            let before = ActorHandle(router).waitingCount
            try await router.sendWhenRoom(.add(0))
            return ActorHandle(router).waitingCount - before
        }
        #expect(growth <= 0)
    }

    @Test("a sender cannot outrun a slow remote singleton")
    func backPressure() throws {
        let pair = try ServerPair()
        let ledger = CounterLedger()
        let options = SpawnOptions(mailbox: .bounded(100, overflow: .suspendSender))
        _ = try pair.home.singleton("slow", options: options) { _ in Sleeper(ledger: ledger) }
        let router = try pair.away.singleton("slow", of: Int.self)
        try pair.simulation.advance(by: .milliseconds(200))
        for _ in 0..<11_000 { router.send(1) }
        try pair.simulation.advance(by: .milliseconds(100))
        try pair.simulation.run {
            await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask {
                    try await router.sendWhenRoom(1)
                    Issue.record("the router took a message beyond its limit")
                }
                await pair.simulation.sleep(for: .seconds(3))
                group.cancelAll()
            }
        }
    }

    /// Takes as many seconds as each message says.
    private struct Sleeper: AsyncBehavior {
        let ledger: CounterLedger

        func receive(_ seconds: consuming Int, _ context: borrowing Context<Int>) async throws {
            try await context.sleep(for: .seconds(copy seconds))
            ledger.content.withLock { $0.numbers.append(1) }
        }
    }

    /// Stops the host of a singleton with this backlog. Returns the handled messages, and the stop's seconds.
    private func stopHost(backlog: [Int], _ options: SpawnOptions, withSystem: Bool = false) throws -> [Int] {
        let pair = try ServerPair()
        let ledger = CounterLedger()
        _ = try pair.home.singleton("slow", options: options) { _ in Sleeper(ledger: ledger) }
        let router = try pair.away.singleton("slow", of: Int.self)
        return try pair.simulation.run {
            for seconds in backlog { router.send(seconds) }
            await pair.simulation.sleep(for: .milliseconds(200))
            let start = pair.simulation.time
            if withSystem { await pair.home.system.shutdown() } else { await pair.home.stop() }
            return [ledger.now.numbers.count, Int((pair.simulation.time - start).components.seconds)]
        }
    }

    @Test(
        "a graceful stop waits for a singleton's whole backlog",
        .proves("unique-13"),
        arguments: testSize(
            quick: [(false, true), (true, false)],
            full: [(false, false), (false, true), (true, false), (true, true)]
        )
    )
    func backlog(isBounded: Bool, withSystem: Bool) throws {
        let options = SpawnOptions(
            restart: .permanent,
            mailbox: isBounded ? .bounded(3, overflow: .rejectNewest) : .unbounded
        )
        #expect(try stopHost(backlog: [4, 4, 1, 1, 4, 1], options, withSystem: withSystem)[0] == 6)
    }

    @Test("a graceful stop gives each handler of a singleton its shutdown time", .proves("unique-13"))
    func stuck() throws {
        #expect(try stopHost(backlog: [1000, 1], .permanent) == [0, 5])
        let options = SpawnOptions(restart: .permanent, shutdown: .timeout(.seconds(3)))
        #expect(try stopHost(backlog: [2, 2, 2], options) == [3, 5])
        #expect(try stopHost(backlog: [4, 2], options) == [0, 3])
    }
}
