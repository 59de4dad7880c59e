// The examples of doc comments that no page has. They are only compiled. `Scripts/rules/examples` compares them.

import ConclaveRaft

private enum CommentSnippets {
    struct Scores: CodableStateMachine {
        struct Command: Codable { let player: String, points: Int }
        var points: [String: Int] = [:]

        mutating func apply(_ command: Command) -> Int {
            points[command.player, default: 0] += command.points
            return answer(command.player)
        }

        func answer(_ player: String) -> Int { points[player, default: 0] }
    }

    static func requests(_ node: RaftNode<Scores>, _ system: ActorSystem, _ command: Scores.Command) async throws {
        let client = try RaftClient([node], in: system)
        let total = try await client.submit(Scores.Command(player: "ada", points: 3))

        let points = try await client.query("ada", timeout: .seconds(2))

        _ = (total, points)

        do {
            print(try await client.submit(command))
        } catch is NotDone {
            print("not applied, so it is safe to submit the command again")
        } catch is OutcomeUnknown {
            print("perhaps applied, so a second submit could apply it twice")
        } catch is AnswerLost {
            print("applied")
        }
    }

    static func bytes(_ client: RaftClient<some StateMachine>) async throws {
        print(try await client.submit(Array("add 3".utf8)))
    }

    static func members(_ client: RaftClient<Scores>, _ port: RaftPort) async throws -> RaftNodeOptions {
        let options = RaftNodeOptions(joining: "scores", id: NodeID(4))

        try await client.add(NodeID(4), port: port.number)

        try await client.add(NodeID(4), at: HostAddress("scores-4:7101"))

        try await client.change([.promote(NodeID(4)), .remove(NodeID(1))])

        try await client.remove(NodeID(1))

        return options
    }

    static func observing(_ node: RaftNode<Scores>) async throws {
        let status = node.status
        if status.role == .leader { print("leads in term \(status.term)") }

        for (member, index) in await node.followerProgress() ?? [:] {
            print("\(member) has \(index.rawValue) of \(node.status.lastIndex.rawValue) entries")
        }

        print(await node.checkReadiness() ? "200 OK" : "503 Service Unavailable")

        if let content = await node.contentHash() { print("hash \(content.hash) at \(content.index)") }

        let answer = try await node.readLocally("ada")
        print("\(answer.response) points at \(answer.index)")

        do {
            for try await answer in node.watch("ada") { print(answer.response) }
        } catch let error as WatchError {
            print("watch on another node: \(error)")
        }

        if case .failed(let error) = try await node.terminated() { throw error }
    }

    static func backups(_ node: RaftNode<Scores>) async throws {
        try await node.saveBackup(to: "scores.backup")

        let storage = RaftStorage.directory("restored")
        try storage.restore(backup: "scores.backup", cluster: "scores-2", id: NodeID(1))

        let recovered = RaftStorage.directory("recovered")
        try recovered.recover(from: .directory("data-3"), cluster: "scores-2", id: NodeID(1))
    }

    static func inMemory(_ options: RaftNodeOptions, _ system: ActorSystem) throws {
        let network = RaftNetwork()  // one for all nodes
        let transport = RaftTransport.inMemory(network)
        let node = try RaftNode(options, machine: Scores(), storage: .memory(), transport: transport, in: system)

        network.isolate(node.status.id)
        network.cut(from: NodeID(2), to: NodeID(3))
        network.heal()  // ends both faults
    }

    static func onThisMachine() throws -> RaftTransport {
        let port = try RaftPort(7101)
        let transport = RaftTransport.tcp(port, peers: [NodeID(2): 7102, NodeID(3): 7103])

        return transport
    }

    struct Sum: StateMachine {
        var total: UInt8 = 0
        var pending: [UInt8] = []

        static func canApply(_ command: ArraySlice<UInt8>) -> Bool { command.count == 1 }

        static let machineVersion = 1
        static func requiredVersion(of command: ArraySlice<UInt8>) -> Int { command.first == 255 ? 1 : 0 }

        mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) { pending += command }

        mutating func batchEnded() {
            total = pending.reduce(total, &+)
            pending = []
        }

        func answer(_ query: Void) {}
        static func encode(_ response: Void) -> [UInt8] { [] }
        static func decode(response: [UInt8]) {}
        func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) {}
        func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) {}
    }
}
