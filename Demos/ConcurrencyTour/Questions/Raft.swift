// A cluster of three Raft servers in this process: its actors, its speed, and the loss of a leader.

import Conclave
import ConclaveRaft
import Foundation
import RaftCore

extension Question {
    static let raft = Question(
        name: "raft",
        text: "How fast is a Raft cluster of actors, and what if its leader stops?",
        heading: "Actors",
        measure: { size in
            var cluster = try Cluster()
            do {
                let finding = try await cluster.measure(commands: size.conversations < 1_000 ? 10 : 500)
                await cluster.end()
                return finding
            } catch {
                await cluster.end()
                throw error
            }
        },
        file: #filePath
    )
}

/// Three servers that are connected by TCP and write to disk. Each has an actor system of its own.
private struct Cluster {
    let directory = FileManager.default.temporaryDirectory.appending(path: "tour-raft-\(UUID())")
    let ports: [NodeID: RaftPort]
    var servers: [NodeID: (system: ActorSystem, node: RaftNode<Counter>)] = [:]
    var commandCount = 0

    init() throws {
        ports = try Dictionary(uniqueKeysWithValues: (1...3).map { (NodeID($0), try RaftPort()) })
        for id in ports.keys { try start(id) }
    }

    private mutating func start(_ id: NodeID) throws {
        guard let port = ports[id] else { return }
        let system = ActorSystem("server-\(id)", failureOutput: .none)
        let node = try RaftNode(
            RaftNodeOptions(cluster: "tour", id: id, members: Set(ports.keys)),
            machine: Counter(),
            storage: .directory(directory.appending(path: "\(id)").path),
            transport: .tcp(port, peers: ports.mapValues(\.number)),
            in: system
        )
        servers[id] = (system, node)
    }

    func end() async {
        for server in servers.values { await server.system.shutdown() }
        try? FileManager.default.removeItem(at: directory)
    }

    mutating func measure(commands: Int) async throws -> Finding {
        _ = try await submit(1)  // waits for the first leader
        let times = try await submit(commands)
        let tree = await servers[try await leader()]!.system.snapshot()
        var gaps: [Double] = []
        for _ in 0..<3 { gaps.append(try await replaceLeader()) }
        let command = percentile(50, of: times)
        let gap = percentile(50, of: gaps)
        return Finding(
            columns: ["Three servers", "Median"],
            rows: [
                Finding.Row(name: "A command is applied", values: [Finding.Value(amount: command, unit: "ms")]),
                Finding.Row(
                    name: "The next one after a leader stops",
                    values: [Finding.Value(amount: gap, unit: "ms")]
                ),
            ],
            answer: """
                Each server is a tree of \(tree.actors.count - 1) actors. The leader's is shown here. A command was on \
                the disks of a majority and applied after \(number(command)) ms. The leader was stopped \(gaps.count) \
                times without transferring its leadership. The others elected a new leader, and applied the next \
                command \(number(gap)) ms after the stop began. All \(commandCount) commands were applied exactly \
                once.
                """,
            listing: "\(tree)"
        )
    }

    /// The leader. On a busy machine an election may be under way, and then the next command waits for its end.
    private mutating func leader() async throws -> NodeID {
        for _ in 0..<10 {
            if let leader = servers.first(where: { $0.value.node.status.role == .leader })?.key { return leader }
            _ = try await submit(1)
        }
        throw WrongResult(description: "the cluster applies commands, but no server is its leader")
    }

    /// Submits commands one after another. Returns the milliseconds that each took.
    private mutating func submit(_ count: Int) async throws -> [Double] {
        let client = try RaftClient(servers.values.map(\.node), in: servers.values.first!.system)
        var times: [Double] = []
        for _ in 0..<count {
            let start = ContinuousClock.now
            let total = try await client.submit([1], timeout: .seconds(30))
            times.append(seconds(since: start) * 1_000)
            commandCount += 1
            guard total == commandCount else {
                throw WrongResult(description: "\(total) commands were applied instead of \(commandCount)")
            }
        }
        await client.stop()
        return times
    }

    /// Stops the leader, and returns the milliseconds from then until the others have applied a command. Then starts it
    /// again.
    private mutating func replaceLeader() async throws -> Double {
        let old = try await leader()
        let start = ContinuousClock.now
        await servers.removeValue(forKey: old)?.system.shutdown()
        _ = try await submit(1)
        let gap = seconds(since: start) * 1_000
        try self.start(old)
        return gap
    }
}

/// The replicated state: the number of commands.
private struct Counter: StateMachine {
    var count = 0

    mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) -> Int {
        count += 1
        return count
    }

    func answer(_ query: Void) -> Int { count }

    static func encode(_ response: Int) -> [UInt8] { Array("\(response)".utf8) }

    static func decode(response: [UInt8]) throws -> Int {
        guard let count = Int(String(decoding: response, as: UTF8.self)) else {
            throw WrongResult(description: "a response is not a number")
        }
        return count
    }

    func prepareSnapshot() -> Self { self }

    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) throws {
        try Self.encode(count).withUnsafeBytes(write)
    }

    mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
        var bytes: [UInt8] = []
        try read { bytes += $0 }
        count = try Self.decode(response: bytes)
    }
}
