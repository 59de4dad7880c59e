import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster

/// A server's own actors get ticks, events and packets until they end. A warning about those would be a false alarm.
@Suite(.admitted(.computing)) struct QuietShutdownTests {
    private final class Warnings: Sendable {
        private let lines = Mutex<[String]>([])
        var texts: [String] { lines.withLock { $0 } }

        func world(_ servers: Int, seed: UInt64) throws -> StopWorld {
            try StopWorld(servers, seed: seed) { cluster, _ in
                cluster.system.onLog(from: .warning) { line in
                    guard line.text.contains("dropped") || line.text.contains("discarded") else { return }
                    self.lines.withLock { $0.append(line.text) }
                }
                try cluster.run(StopWorld.Ledger.job) { _, _ in Done() }
                return StopWorld.Program(ledgers: try cluster.host(StopWorld.Ledger.self))
            }
        }
    }

    @Test("a shutdown after the last answer warns of no lost message", .proves("stop-10"), arguments: [1, 3])
    func afterLastAnswer(servers: Int) throws {
        for seed in 1...UInt64(testSize(quick: 10, full: 100)) {
            let warnings = Warnings()
            let world = try warnings.world(servers, seed: seed)
            let ledgers = try #require(world[1].ledgers)
            try world.simulation.run {
                if seed % 2 == 0 { ledgers.send(.start, to: "k0") }
                _ = try await ledgers.ask("k0") { .book($0) }
            }
            try world.end(.shutdown, seed % 3 == 0 ? Array(1...UInt64(servers)) : [1])
            #expect(warnings.texts == [], "seed \(seed)")
        }
    }

    @Test("a shutdown that is cut short does not count stored work as dropped", .proves("stop-10"), arguments: [1, 3])
    func storedWork(servers: Int) throws {
        for seed in 1...UInt64(testSize(quick: 10, full: 100)) {
            let warnings = Warnings()
            let world = try warnings.world(servers, seed: seed)
            // A shutdown without any time may end Raft before the cluster.
            world.simulation.allowFailures { path, error in path == "/cluster" && error is ClusterError }
            let ledgers = try #require(world[1].ledgers)
            let system = try world.cluster(1).system
            try world.simulation.run {
                for key in ["k0", "k1", "k2"] { ledgers.send(.start, to: key) }
                for key in ["k0", "k1", "k2"] { _ = try await ledgers.ask(key) { .book($0) } }
                await system.shutdown(within: .microseconds(seed % 5 * seed * 200))
            }
            #expect(warnings.texts == [], "seed \(seed)")
        }
    }

    @Test("the program's messages in the mailbox of an ending router are reported", .proves("stop-10"))
    func routersMailbox() throws {
        let warnings = Warnings()
        // The seed decides whether the messages reach the router before it ends.
        for seed in 1...UInt64(8) {
            let world = try warnings.world(1, seed: seed)
            let router = ActorHandle(try world.cluster(1).actors.durable.router)
            try world.simulation.run {
                world[1].add(5)
                router.stopAtOnce()
            }
            try world.simulation.advance(by: .seconds(1))
        }
        let expected = "messages for durable actors are discarded, because the server has stopped"
        #expect(warnings.texts.contains { $0.contains(expected) }, "\(warnings.texts)")
    }
}
