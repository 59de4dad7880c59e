// Examples of Sources/Manual/Raft/*.md

import ClockTestSupport
import ConclaveRaft
import ConclaveTestSupport
import Foundation
import Testing

private struct Win: Codable { let player: String, points: Int }

private struct Scores: StateMachine {
    var points: [String: Int] = [:]

    mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) throws -> Int {
        let win = try JSONDecoder().decode(Win.self, from: Data(command))
        points[win.player, default: 0] += win.points
        return points[win.player, default: 0]
    }

    func answer(_ player: String) -> Int { points[player, default: 0] }

    static func encode(_ response: Int) -> [UInt8] { Array("\(response)".utf8) }

    static func decode(response: [UInt8]) throws -> Int {
        try JSONDecoder().decode(Int.self, from: Data(response))
    }

    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        try JSONEncoder().encode(points).withUnsafeBytes(write)
    }

    mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
        var data = Data()
        try read { data.append(contentsOf: $0) }
        points = try JSONDecoder().decode([String: Int].self, from: data)
    }
}

private struct Leases: CodableStateMachine {
    struct Command: Codable { let name: String, time: Duration }

    var now = Duration.zero
    var ends: [String: Duration] = [:]

    mutating func apply(_ command: Command) -> Bool {
        now = max(now, command.time)  // commands can overtake each other
        if let end = ends[command.name], end > now { return false }
        ends[command.name] = now + .seconds(30)
        return true
    }

    func answer(_ name: String) -> Bool { ends[name] != nil }
}

private func lease(_ client: RaftClient<Leases>, _ node: RaftNode<Leases>) async throws -> Bool {
    let isGranted = try await client.submit(Leases.Command(name: "printer", time: node.agreedTime()))
    return isGranted
}

private func startNode(
    _ id: NodeID,
    on port: RaftPort,
    addresses: [NodeID: HostAddress],
    secret: Secret,
    directory: String,
    in system: ActorSystem
) throws -> RaftNode<Scores> {
    try RaftNode(
        RaftNodeOptions(cluster: "scores", id: id, members: Set(addresses.keys)),
        machine: Scores(),
        storage: .directory(directory),
        transport: .tcp(port, addresses: addresses, secret: secret),
        in: system
    )
}

@Suite(.admitted(.realTime), .timeLimit(.minutes(1))) struct DocumentationSnippets {
    @Test("a machine with its own encoding runs on three nodes, and a fourth joins")
    func gettingStarted() async throws { try await withPauselessClock(runGettingStarted) }

    private func runGettingStarted() async throws {
        let members = [NodeID(1), NodeID(2), NodeID(3)]
        let network = RaftNetwork()
        let systems = members.map { ActorSystem("scores-\($0)") }
        let nodes = try zip(members, systems).map { id, system in
            try RaftNode(
                RaftNodeOptions(cluster: "scores", id: id, members: Set(members)),
                machine: Scores(),
                storage: .memory(),
                transport: .inMemory(network),
                in: system
            )
        }

        let client = try RaftClient(nodes, in: systems[0])
        // On a busy machine, the first election may take longer than the timeouts below.
        #expect(try await client.query("Ada", timeout: .seconds(30)) == 0)
        let win = try Array(JSONEncoder().encode(Win(player: "Ada", points: 3)))
        print(try await client.submit(win))  // 3
        print(try await client.query("Ada"))  // 3
        #expect(try await client.query("Ada") == 3)

        do {
            print(try await client.submit(win, timeout: .seconds(2)))
        } catch let error as NotDone {
            print("not applied, safe to submit again: \(error)")
        } catch is OutcomeUnknown {
            print("applied once, or not at all")
        } catch is AnswerLost {
            print("applied, but the response was too large to keep")
        }

        let fourth = ActorSystem("scores-4")
        let joining = try RaftNode(
            RaftNodeOptions(joining: "scores", id: NodeID(4)),
            machine: Scores(),
            storage: .memory(),
            transport: .inMemory(network),
            in: fourth
        )
        try await client.add(NodeID(4))
        #expect(nodes[0].status.standing == .voter)
        #expect(joining.status.id == NodeID(4))

        await client.stop()
        for system in systems + [fourth] { await system.shutdown() }
    }

    @Test("a command carries the agreed time")
    func timeInCommands() async throws { try await withPauselessClock(runLeases) }

    private func runLeases() async throws {
        var options = RaftNodeOptions(cluster: "leases", id: NodeID(1), members: [NodeID(1)])
        options.isNewCluster = true
        let system = ActorSystem("leases")
        let transport = RaftTransport.inMemory(RaftNetwork())
        let node = try RaftNode(options, machine: Leases(), storage: .memory(), transport: transport, in: system)
        let client = try RaftClient([node], in: system)
        #expect(try await !client.query("printer", timeout: .seconds(30)))
        #expect(try await lease(client, node))
        #expect(try await !client.submit(Leases.Command(name: "printer", time: .zero)))
        await system.shutdown()
    }

    @Test("a node with a directory and a port resumes with its data")
    func processOfItsOwn() async throws { try await withPauselessClock(runWithDirectories) }

    private func runWithDirectories() async throws {
        let temporary = TemporaryDirectory()
        let members = [NodeID(1), NodeID(2), NodeID(3)]
        let ports = try Dictionary(uniqueKeysWithValues: members.map { ($0, try RaftPort()) })
        let win = try Array(JSONEncoder().encode(Win(player: "Ada", points: 3)))
        for total in [3, 6] {
            let systems = members.map { ActorSystem("scores-\($0)") }
            let nodes = try zip(members, systems).map { id, system in
                try startNode(
                    id,
                    on: try #require(ports[id]),
                    addresses: ports.mapValues { try HostAddress("localhost:\($0.number)") },
                    secret: Secret("the same on all nodes".utf8),
                    directory: temporary["\(id)"],
                    in: system
                )
            }
            let client = try RaftClient(nodes, in: systems[0])
            #expect(try await client.submit(win, timeout: .seconds(30)) == total)
            for system in systems { await system.shutdown() }
        }
    }
}

private struct Shop: CodableStateMachine {
    enum Command: Codable { case add(amount: Int, bonus: Int?), double }

    static let machineVersion = 1

    static func requiredVersion(of command: Command) -> Int {
        switch command {
        case .add(_, bonus: nil): 0
        case .add, .double: 1
        }
    }

    var total = 0

    mutating func apply(_ command: Command) -> Int {
        switch command {
        case .add(let amount, let bonus): total += amount + (bonus ?? 0)
        case .double: total *= 2
        }
        return total
    }

    func answer(_ query: Int) -> Int { total }

    func prepareSnapshot() -> Self { self }
}
