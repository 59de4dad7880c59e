// Examples of Sources/Manual/Raft/*.md
// They must compile without Conclave and RaftCore.

import ClockTestSupport
import ConclaveRaft
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

nonisolated struct Grant: Codable, Equatable { let owner: String, token: Int }

struct Locks: CodableStateMachine {
    enum Command: Codable { case acquire(lock: String, owner: String), release(lock: String, owner: String) }
    var grants: [String: Grant] = [:]
    var lastToken = 0

    /// Returns the lock's grant after the command.
    mutating func apply(_ command: Command) -> Grant? {
        switch command {
        case .acquire(let lock, let owner):
            if grants[lock] == nil {
                lastToken += 1
                grants[lock] = Grant(owner: owner, token: lastToken)
            }
            return grants[lock]
        case .release(let lock, let owner):
            if grants[lock]?.owner == owner { grants[lock] = nil }
            return grants[lock]
        }
    }

    func answer(_ lock: String) -> Grant? { grants[lock] }

    func prepareSnapshot() -> Self { self }
}

@MainActor func serveLocks(_ id: NodeID, over transport: RaftTransport) async throws {
    let system = ActorSystem("locks", failureOutput: .none)
    system.onLog { print("\($0.level): \($0.text)") }
    let node = try RaftNode(
        RaftNodeOptions(cluster: "locks", id: id, members: [NodeID(1), NodeID(2), NodeID(3)]),
        machine: Locks(),
        storage: .directory("locks-\(id)"),
        transport: transport,
        in: system
    )
    let client = try RaftClient([node], in: system)
    while let words = readLine()?.split(separator: " ").map(String.init) {
        if words == ["health"] {
            print(await node.checkHealth())
            continue
        }
        do {
            let grant =
                switch (words.first, words.count) {
                case ("acquire", 3): try await client.submit(.acquire(lock: words[1], owner: words[2]))
                case ("release", 3): try await client.submit(.release(lock: words[1], owner: words[2]))
                default: try await client.query(words.last ?? "")
                }
            print(grant.map { "held by \($0.owner), token \($0.token)" } ?? "free")
        } catch {
            print(error)
        }
    }
    await system.shutdown()
}

@MainActor func serveOnThisMachine() async throws {
    let ports: [NodeID: UInt16] = [NodeID(1): 7101, NodeID(2): 7102, NodeID(3): 7103]
    let id = NodeID(UInt64(CommandLine.arguments.last ?? "") ?? 0)
    guard let port = ports[id] else { return print("usage: locks 1|2|3") }
    try await serveLocks(id, over: .tcp(RaftPort(port), peers: ports))
}

@MainActor func serveOnThreeMachines() async throws {
    let addresses = [
        NodeID(1): try HostAddress("locks-1:7101"),
        NodeID(2): try HostAddress("locks-2:7101"),
        NodeID(3): try HostAddress("locks-3:7101"),
    ]
    let id = NodeID(UInt64(CommandLine.arguments.last ?? "") ?? 0)
    guard addresses[id] != nil else { return print("usage: locks 1|2|3") }
    let secret = Secret(try Data(contentsOf: URL(filePath: "cluster-secret")))
    let port = try RaftPort(on: HostAddress("0.0.0.0:7101"))
    try await serveLocks(id, over: .tcp(port, addresses: addresses, secret: secret))
}

func checkTokens<Machine: CodableStateMachine>(of machine: Machine, seed: UInt64) throws
where Machine.Command == Locks.Command, Machine.Response == Grant? {
    let simulation = Simulation(seed: seed)
    let cluster = try SimulatedCluster(simulation, nodes: 3) { options in
        options.snapshotAfterEntries = 5
        options.logTailEntries = 0
    } machine: { _ in
        machine
    }
    try simulation.run {
        var random = simulation.makeRandom()
        var last = 0
        for number in 1...12 {
            let node = cluster.nodes[Int.random(in: 0..<3, using: &random)]
            if Int.random(in: 0..<8, using: &random) == 0 {
                cluster.cutPower(node)
                try cluster.restart(node)
            }
            do {
                let token = try await cluster.submit(.acquire(lock: "\(number)", owner: "ada"), to: node)?.token ?? 0
                if token <= last { simulation.fail("seed \(seed): token \(token) was granted after token \(last)") }
                last = token
            } catch is NotDone, is OutcomeUnknown {}
        }
    }
}

struct ForgetfulLocks: CodableStateMachine {
    var locks = Locks()

    mutating func apply(_ command: Locks.Command) -> Grant? { locks.apply(command) }
    func answer(_ lock: String) -> Grant? { locks.answer(lock) }
    func encode(to encoder: any Encoder) throws { try ["locks": Locks(grants: locks.grants)].encode(to: encoder) }
}

private func runThreeNodes() async throws {
    let members = [NodeID(1), NodeID(2), NodeID(3)]
    let network = RaftNetwork()
    let systems = members.map { ActorSystem("locks-\($0)") }
    let nodes = try zip(members, systems).map { id, system in
        let options = RaftNodeOptions(cluster: "locks", id: id, members: Set(members))
        return try RaftNode(options, machine: Locks(), storage: .memory(), transport: .inMemory(network), in: system)
    }
    let client = try RaftClient(nodes, in: systems[0])
    let first = try await client.submit(.acquire(lock: "printer", owner: "ada"), timeout: .seconds(30))
    #expect(first == Grant(owner: "ada", token: 1))

    await systems[2].shutdown()  // two nodes are still a majority
    let second = try await client.submit(.acquire(lock: "printer", owner: "bob"), timeout: .seconds(30))
    #expect(second == first)
    for system in systems { await system.shutdown() }
}

@Suite(.admitted(.realTime), .timeLimit(.minutes(2))) struct LockServiceSnippets {
    @Test("three nodes grant a lock once, also after one has stopped")
    func threeNodes() async throws { try await withPauselessClock(runThreeNodes) }

    @Test("a seed finds the planted bug, and the correct machine passes")
    func plantedBug() throws {
        for seed: UInt64 in 1...5 { try checkTokens(of: Locks(), seed: seed) }
        let failure = #expect(throws: SimulationError.self) {
            for seed: UInt64 in 1...100 { try checkTokens(of: ForgetfulLocks(), seed: seed) }
        }
        #expect("\(try #require(failure))".contains("replicated state"))
    }

    @Test("a simulated cluster uses the times in its options")
    func times() throws {
        let simulation = Simulation(seed: 1)
        let cluster = try SimulatedCluster(simulation, nodes: 3, options: { $0.heartbeat = .seconds(10) }) { _ in
            Locks()
        }
        var leaders: [NodeID] { cluster.nodes.filter { cluster.status(of: $0)?.role == .leader } }
        try simulation.advance(by: .seconds(300))
        let leader = try #require(leaders.first)
        cluster.isolate(leader)
        try simulation.advance(by: .seconds(5))
        #expect(leaders == [leader])
    }
}
