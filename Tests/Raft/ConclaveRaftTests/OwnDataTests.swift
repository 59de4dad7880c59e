// Uses only the public API.

import Conclave
import ConclaveRaft
import ConclaveTestSupport
import Foundation
import SocketTestSupport
import Testing

@Suite("A cluster and its own data", .admitted(.realTime), .timeLimit(.minutes(2))) final class OwnDataTests {
    private struct Text: Codable {
        var value: String

        func encode(to encoder: any Encoder) throws {
            if value == "unwritable" { throw CancellationError() }
            var container = encoder.container(keyedBy: CodingKeys.self)
            try container.encode(value, forKey: .value)
        }
    }

    private struct Tokens: IndexedCodableStateMachine {
        var given: [UInt64] = []
        var last = Text(value: "")

        mutating func apply(_ text: String, at index: LogIndex) -> [UInt64] {
            last.value = text
            given.append(index.rawValue)
            return given
        }

        func answer(_ query: Int) -> [UInt64] { given }
    }

    private struct Server {
        let system: ActorSystem
        let node: RaftNode<Tokens>
        let client: RaftClient<Tokens>
        let problems: AsyncStream<String>

        @discardableResult
        func submit(_ text: String = "") async throws -> [UInt64] {
            try await client.submit(text, timeout: .seconds(60))
        }
    }

    private let temporary: TemporaryDirectory
    private var folder: String { temporary.path }
    private let network = RaftNetwork()
    /// The ports of nodes 1 and 2. Without them, the nodes use `network`.
    private var ports: [RaftPort] = []

    init() throws { temporary = try .created() }

    private func storage(_ name: String) -> RaftStorage { .directory("\(folder)/\(name)") }

    private func start(_ number: UInt64, in name: String, cluster: String = "shop", joins: Bool = false) throws
        -> Server
    {
        var options = RaftNodeOptions(joining: cluster, id: NodeID(number))
        if !joins { options.members = [options.id] }
        options.isNewCluster = !joins
        let system = ActorSystem.pauseless(name)
        let (problems, continuation) = AsyncStream<String>.makeStream()
        system.onLog { if $0.level >= .warning { continuation.yield("\($0)") } }
        let node = try RaftNode(
            options,
            machine: Tokens(),
            storage: storage(name),
            transport: ports.isEmpty ? .inMemory(network) : .tcp(ports[Int(number) - 1], peers: [:]),
            in: system
        )
        return Server(system: system, node: node, client: try RaftClient([node], in: system), problems: problems)
    }

    @Test("P28: a node that was tried alone is refused, and keeps its data", arguments: [false, true])
    func triedAlone(lacksIdentity: Bool) async throws {
        ports = [try RaftPort(), try RaftPort()]
        let address = try HostAddress("127.0.0.1:\(ports[1].number)")
        var stranger = try start(2, in: "trial")
        let own = try await stranger.submit()
        await stranger.system.shutdown()
        let names = try FileManager.default.contentsOfDirectory(atPath: "\(folder)/trial")
        let mark = try #require(names.first { $0.hasPrefix("CLUSTER-1-") })
        if lacksIdentity { try FileManager.default.removeItem(atPath: "\(folder)/trial/\(mark)") }

        stranger = try start(2, in: "trial")
        let founder = try start(1, in: "real")
        for _ in 0..<5 { try await founder.submit() }
        async let added: Void = founder.client.add(NodeID(2), at: address, timeout: .seconds(100))
        #expect(await stranger.problems.contains { $0.contains("move its data directory away") })
        #expect(await founder.problems.contains { $0.contains("server 2 has the data of another cluster") })
        #expect(try await stranger.client.query(0, timeout: .seconds(60)) == own)
        #expect(founder.node.status.voters == [NodeID(1)])

        await stranger.system.shutdown()
        let joining = try start(2, in: "empty", joins: true)
        try await added
        #expect(try await joining.submit().count == 6)
        for server in [joining, founder] { await server.system.shutdown() }
    }

    @Test("indexes rise after a restore and after a recovery, and earlier ones stay")
    func risingIndexes() async throws {
        let old = try start(1, in: "old")
        let saved = try await old.submit()
        try await old.node.saveBackup(to: "\(folder)/backup")
        var all: [UInt64] = []
        for _ in 0..<20 { all = try await old.submit() }
        await old.system.shutdown()

        var highest = try #require(all.last)
        for (name, kept) in [("restored", saved), ("again", saved), ("recovered", all)] {
            if name == "recovered" {
                try storage(name).recover(from: storage("old"), cluster: name, id: NodeID(1))
            } else {
                try storage(name).restore(backup: "\(folder)/backup", cluster: name, id: NodeID(1))
            }
            var first = try start(1, in: name, cluster: name)
            let given = try await first.submit()
            #expect(given.dropLast() == kept[...])
            #expect(given[kept.count] > highest)
            await first.system.shutdown()

            first = try start(1, in: name, cluster: name)
            let second = try start(2, in: "\(name)-2", cluster: name, joins: true)
            try await first.client.add(NodeID(2), timeout: .seconds(60))
            let later = try await second.submit()
            #expect(later.dropLast() == given[...])
            highest = later[given.count]
            for server in [first, second] { await server.system.shutdown() }
        }
    }

    @Test("indexes rise after a restore on a machine whose clock is behind them")
    func clockBehind() async throws {
        let first = try start(1, in: "first")
        try await first.submit()
        await first.system.shutdown()
        try storage("old").recover(from: storage("first"), cluster: "old", id: NodeID(1))
        // Moves that recovery into the year 4253.
        let names = try FileManager.default.contentsOfDirectory(atPath: "\(folder)/old")
        let mark = try #require(names.first { $0.hasPrefix("RESTORED-") })
        let later = "\(folder)/old/RESTORED-0100000000000000"
        try FileManager.default.moveItem(atPath: "\(folder)/old/\(mark)", toPath: later)
        let old = try start(1, in: "old", cluster: "old")
        var given = try await old.submit()
        try await old.node.saveBackup(to: "\(folder)/backup")
        for _ in 0..<20 { given = try await old.submit() }
        await old.system.shutdown()

        try storage("new").restore(backup: "\(folder)/backup", cluster: "new", id: NodeID(1))
        let new = try start(1, in: "new", cluster: "new")
        let next = try await new.submit()
        #expect(next[next.count - 1] > given[given.count - 1])
        await new.system.shutdown()
    }

    @Test("a recovered node whose snapshot fails starts, and logs that indexes may repeat")
    func failingSnapshot() async throws {
        let old = try start(1, in: "old")
        let kept = try await old.submit("unwritable")
        await old.system.shutdown()
        try storage("new").recover(from: storage("old"), cluster: "new", id: NodeID(1))
        let new = try start(1, in: "new", cluster: "new")
        #expect(await new.problems.contains { $0.contains("may be used again") })
        #expect(try await new.submit().dropLast() == kept[...])
        await new.system.shutdown()
    }
}
