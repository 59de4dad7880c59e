import ConclaveCluster
import ConclaveRemote
import ConclaveSimulation
import Synchronization
import Testing

@Suite struct SingletonLoadTests {
    /// How many of `count` messages the router takes without a pause.
    private func offer(_ count: Int, to router: CounterCluster.Counter) -> Int {
        (0..<count).count { router.offer(.add($0)) == nil }
    }

    @Test("a running singleton gets a whole burst, in order", arguments: [false, true])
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

    @Test("a router holds 10,000 messages while its instance is gone or out of room", arguments: [false, true])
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
}
