import Conclave
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState
@testable import ConclaveRaft

private struct Sack: DurableBehavior {
    static let kind = "sack"
    enum Message: Codable { case fill(Int, Reply<Done>) }
    var content = ""

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
        guard case .fill(let bytes, let reply) = message else { return }
        content = String(repeating: "x", count: bytes)
        if bytes == 0 { turn.delete() }
        reply()
    }
}

/// Sizes and their warnings, on a simulated server.
@Suite(.admitted(.computing)) struct ClusterSizeTests {
    private final class World: Sendable {
        let simulation = Simulation(seed: 2)
        let servers: SimulatedActorCluster<DurableRef<Sack>>
        private let lines = Lines()

        private final class Lines: Sendable { let texts = Mutex<[String]>([]) }

        /// - Parameter scale: how many times each byte counts toward the memory limit.
        init(scale: Int = 1) throws {
            servers = try SimulatedActorCluster(simulation, servers: 1) { options in
                options.memoryLimitBytes = 64 << 20
                options.durable.changeHooks { $0.countedBytes = { $0 * scale } }
            } setUp: { [lines] cluster in
                cluster.system.onLog(from: .warning) { line in lines.texts.withLock { $0.append(line.text) } }
                return try cluster.host(Sack.self)
            }
            try simulation.advance(by: .seconds(1))
        }

        var sizes: ClusterStatus.Sizes { get throws { try #require(servers.cluster(on: NodeID(1))).status.sizes } }

        /// Returns the new warnings of limits.
        func fill(_ key: String, _ bytes: Int) throws -> [String] {
            let sacks = try #require(servers.program(on: NodeID(1)))
            _ = try simulation.run { try await sacks.ask(key) { .fill(bytes, $0) } }
            return try warnings(within: .milliseconds(300))
        }

        func restart() throws -> [String] {
            servers.kill(NodeID(1))
            try servers.restart(NodeID(1))
            return try warnings(within: .seconds(5))
        }

        func warnings(within time: Duration) throws -> [String] {
            try simulation.advance(by: time)
            return lines.texts.withLock { exchange(&$0, with: []) }.filter { $0.contains("of its limit") }
        }
    }

    /// A server that runs alone never waits, because no renewal of a lease would end the wait.
    @Test(
        "turns wait only once a copy keeps too much, and no lease ends",
        arguments: [(1, false), (3, false), (1, true)]
    )
    func turnsWaitForCopy(count: Int, runsAlone: Bool) throws {
        let simulation = Simulation(seed: 2)
        let addedBytes = Mutex(0)
        let servers = try SimulatedActorCluster(simulation, servers: count) { options in
            options.memoryLimitBytes = 64 << 20
            options.durable.changeHooks { $0.countedBytes = { bytes in addedBytes.withLock { $0 + bytes } } }
        } setUp: {
            try $0.host(Sack.self)
        }
        try simulation.advance(by: .seconds(5))
        if runsAlone {
            try simulation.run { await servers.stop(NodeID(1)) }
            servers.setRunsAlone(NodeID(1), true)
            try servers.restart(NodeID(1))
            try simulation.advance(by: .seconds(5))
        }
        let sacks = try #require(servers.program(on: NodeID(1)))
        let replicas = servers.servers.compactMap(servers.cluster).map(\.replica)
        var bytes = 10_000
        func waits(_ keys: some Sequence<Int>) throws -> Bool {
            let start = simulation.time
            for key in keys {
                bytes -= 1
                _ = try simulation.run { [bytes] in try await sacks.ask("\(key)") { .fill(bytes, $0) } }
            }
            return simulation.time - start > .seconds(1)
        }
        #expect(try !waits(0..<24))
        let memberships = replicas[0].view.ownership.memberships
        // The state and its copies may take 48 MiB, which leaves space for five old states.
        addedBytes.withLock { $0 = 48 << 20 - replicas[0].raft.status.stateBytes - 55_000 }
        // A hash begins the count. The test's copy continues it, like a snapshot on a slow disk.
        var copies = try replicas.map { replica in
            let applier = try #require(replica.raft.applier.simulatedState(as: Applier<ClusterMachine>.self))
            var machine = applier.state.machine
            replica.raft.hashState(StateHashCompletion { _ in })
            return applier.copies?.track(machine, of: &machine)
        }
        #expect(try !waits(repeatElement(0, count: 24)))
        #expect(try waits(0..<24) == !runsAlone)
        copies.removeAll()
        #expect(try !waits(0..<24))
        #expect(replicas[0].view.ownership.memberships == memberships)
    }

    @Test("a growing key is named once, and after a restart only if it is still large", .proves("size-1", "size-2"))
    func key() throws {
        let world = try World()
        #expect(try world.fill("small", 10) + world.fill("ann", 190_000) == [])
        #expect(try world.fill("ann", 200_000).map { $0.contains(#""sack" "ann""#) } == [true])
        #expect(try world.fill("ann", 190_000) + world.fill("ann", 210_000) == [])
        #expect(try world.restart().map { $0.contains(#""sack" "ann""#) } == [true])
        #expect(try world.sizes.largestKeys["sack"]?.key == "ann" && world.sizes.warnings.count == 1)
        #expect(try world.fill("ann", 0) + world.restart() == [])
        #expect(try world.sizes.largestKeys["sack"]?.key == "small" && world.sizes.warnings == [])
        #expect(try world.sizes.processBytes == nil, "a simulation reads nothing from the machine")
    }

    @Test("an idle server that runs alone logs a postponed warning after an hour", .proves("size-2"))
    func postponed() throws {
        let world = try World()
        world.servers.setRunsAlone(NodeID(1), true)
        _ = try world.restart()
        #expect(try (1...6).map { try world.fill("\($0)", 200_000).count } == [1, 1, 1, 1, 1, 0])
        #expect(try world.warnings(within: .seconds(3700)).map { $0.contains(#""sack" "6""#) } == [true])
    }

    @Test("all state warns at three quarters of its limit, also after a restart", .proves("size-1", "size-2"))
    func allState() throws {
        let world = try World(scale: 1024)
        #expect(try world.fill("a", 20_000) == [])
        #expect(try world.fill("b", 5000).map { $0.contains("Raise memoryLimitBytes") } == [true])
        #expect(try world.fill("c", 100) == [])
        #expect(try world.sizes.stateBytes > 25_100 * 1024 && world.sizes.stateLimitBytes == 32 << 20)
        #expect(try world.restart().count == 1)
    }

    @Test("a snapshot brings its largest key and its warning", .proves("size-1"))
    func snapshot() throws {
        let world = try World()
        _ = try world.fill("ann", 200_000)
        var bytes: [UInt8] = []
        let replica = try #require(world.servers.cluster(on: NodeID(1))?.replica.raft.simulatedReplica)
        try replica.machine.writeSnapshot { bytes += $0 }
        var restored = ClusterMachine()
        try restored.restoreSnapshot { take in try bytes.withUnsafeBytes(take) }
        let ledger = restored.replicaView.sizes.current
        #expect(ledger.largest.values.map(\.key.text) == ["ann"] && ledger.hasDue)
        #expect(restored.replicaView.sizes.revision == restored.replicaView.revision)
    }
}
