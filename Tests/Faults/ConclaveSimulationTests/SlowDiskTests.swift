import Conclave
import ConclaveActorSimulation
import ConclaveCluster
import ConclaveKeyValue
import ConclaveRaft
import ConclaveTestSupport
import RaftCore
import Synchronization
import Testing

@testable import ConclaveSimulation
@testable import ConclaveSimulator

@Suite("Disks that stay slow", .admitted(.computing)) struct SlowDiskTests {
    private typealias Counter = CounterProgram.Counter

    private struct Sum: CodableStateMachine {
        var total = 0

        mutating func apply(_ number: Int) -> Int {
            total += number
            return total
        }

        func answer(_ query: Int) -> Int { total }
    }

    private struct Idle: Behavior {
        func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {}
    }

    private let one = NodeID(1)

    @Test("P45: a durable program that runs alone answers, and warns of its disk", arguments: [700, 3_000, 10_000])
    func alone(syncMilliseconds: Int) throws {
        let sync = Duration.milliseconds(syncMilliseconds)
        let simulation = Simulation(seed: 1)
        let warnings = Mutex(0)
        let servers = try SimulatedActorCluster(simulation, servers: 1) { cluster in
            cluster.system.onLog { if "\($0)".contains("raise lease") { warnings.withLock { $0 += 1 } } }
            return try cluster.host(Counter.self)
        }
        servers.setRunsAlone(one, true)
        servers.site.setSyncTime(sync, of: one)
        for expected in 1...2 {
            servers.kill(one)
            try servers.restart(one)
            try simulation.advance(by: .milliseconds(1))
            let counters = try #require(servers.program(on: one))
            let count = try simulation.run(deadline: sync * 100) {
                try await counters.ask("ann", timeout: sync * 40) { .add($0) }
            }
            #expect(count == expected)
        }
        let count = warnings.withLock { $0 }
        #expect(count >= 1 && count <= 2 + Int(simulation.time / .seconds(60)))
    }

    @Test("P45: the only node answers although each sync outlasts the request timeout")
    func onlyNode() throws {
        let simulation = Simulation(seed: 1)
        let cluster = try SimulatedCluster(simulation, nodes: 1, options: { $0.requestTimeout = .milliseconds(200) }) {
            _ in Sum()
        }
        cluster.site.setSyncTime(.seconds(1), of: one)
        cluster.kill(one)
        try cluster.restart(one)
        let total = try simulation.run { try await cluster.submit(5, to: one) }
        #expect(total == 5)
    }

    @Test("on a slow disk, the writes that arrive during a sync share the next one", arguments: [1, 3])
    func groupCommit(nodes: Int) throws {
        let simulation = Simulation(seed: 1)
        let cluster = try SimulatedCluster(simulation, nodes: nodes) { _ in Sum() }
        _ = try simulation.run { try await cluster.submit(0, to: one) }
        for id in 1...UInt64(nodes) { cluster.machine(of: NodeID(id)).slowDisk(by: .milliseconds(100)) }
        let start = simulation.time
        try simulation.run {
            try await withThrowingTaskGroup(of: Int.self) { writes in
                for _ in 0..<20 { writes.addTask { try await cluster.submit(1, to: one) } }
                try await writes.waitForAll()
            }
        }
        #expect((.milliseconds(200) ... .milliseconds(220)).contains(simulation.time - start))
    }

    @Test("P45: with the store's options, the request timeout also ends a session's command")
    func onlyStore() throws {
        let simulation = Simulation(seed: 1)
        let configure: @Sendable (inout RaftNodeOptions) -> Void = { options in
            options.configureForStore()
            options.requestTimeout = .milliseconds(200)
        }
        let cluster = try SimulatedCluster(simulation, nodes: 1, options: configure) { _ in Sum() }
        cluster.site.setSyncTime(.seconds(1), of: one)
        cluster.kill(one)
        try cluster.restart(one)
        let total = try simulation.run { try? await cluster.submit(5, to: one) }
        #expect(total == nil)
    }

    @Test(
        "P45: three servers start, keep their leases under load, and survive a power cut",
        arguments: testSize(
            quick: [[400, 400, 400], [0, 1000, 1000]],
            full: [[400, 400, 400], [1000, 1000, 1000], [0, 1000, 1000]]
        )
    )
    func threeServers(syncMilliseconds: [Int]) throws {
        for seed in 0..<UInt64(testSize(quick: 1, full: 5)) {
            let simulation = Simulation(seed: seed)
            let lastToken = Mutex<UInt64>(0)
            let servers = try SimulatedActorCluster(simulation, servers: 3) { cluster in
                _ = try cluster.singleton("idle") { token in
                    lastToken.withLock { $0 = token }
                    return Idle()
                }
                return try cluster.host(Counter.self)
            }
            for (id, sync) in zip(servers.servers, syncMilliseconds) {
                servers.site.setSyncTime(.milliseconds(sync), of: id)
            }
            var tokens: Set<UInt64> = [0]
            for _ in 0..<2 {
                for id in servers.servers { servers.cutPower(id) }
                for id in servers.servers { try servers.restart(id) }
                try simulation.advance(by: .seconds(25))
                for id in servers.servers + servers.servers {
                    let counters = try #require(servers.program(on: id))
                    _ = try simulation.run { try await counters.ask("\(id)") { .add($0) } }
                    tokens.insert(lastToken.withLock { $0 })
                }
            }
            #expect(tokens.count == 3, "seed \(seed)")
        }
    }

    @Test("a life under lasting slowness makes progress, and its scenario replays it")
    func life() throws {
        var options = RaftRunOptions()
        options.profile = .slow
        options.faultPhase = .seconds(10)
        for seed in 0..<UInt64(testSize(quick: 2, full: 8)) {
            let report = try RaftSimulation.run(seed: seed, options)
            let scenario = try ClusterScenario(text: ClusterScenario(seed: seed, options).description)
            #expect(try RaftSimulation.run(seed: seed, scenario.options).signature == report.signature)
        }
    }
}
