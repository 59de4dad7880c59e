// Uses only the public API.

import Conclave
import ConclaveRaft
import ConclaveTestSupport
import Foundation
import RaftTestSupport
import SocketTestSupport
import Testing

@Suite("Operating embedded nodes", .admitted(.realTime), .timeLimit(.minutes(2))) final class EmbeddedOperationTests {
    private typealias Node = RaftNode<CountingMachine>

    private let one = NodeID(1)
    private let two = NodeID(2)
    private let patience = Duration.seconds(60)
    private let temporary: TemporaryDirectory
    private var folder: String { temporary.path }
    private let network = RaftNetwork()
    private var systems: [ActorSystem] = []
    private var electionTimeout = Duration.milliseconds(200)

    init() throws { temporary = try .created() }

    private func start(
        _ id: NodeID,
        of members: Set<NodeID>,
        cluster: String = "old",
        _ storage: RaftStorage = .memory(),
        _ transport: RaftTransport? = nil
    ) throws(RaftNodeError) -> Node {
        var options = RaftNodeOptions(joining: cluster, id: id)
        options.members = members
        options.isNewCluster = cluster == "old" && members.count == 1
        options.heartbeat = .milliseconds(20)
        options.electionTimeout = electionTimeout
        options.requestTimeout = electionTimeout * 2.5
        let system = ActorSystem.pauseless("node-\(systems.count)")
        systems.append(system)
        let transport = transport ?? .inMemory(network)
        return try Node(options, machine: CountingMachine(), storage: storage, transport: transport, in: system)
    }

    private func client(_ node: Node) throws -> RaftClient<CountingMachine> { try RaftClient([node], in: systems[0]) }

    private func stopAll() async {
        for system in systems { await system.shutdown() }
        systems = []
    }

    private func address(_ port: RaftPort) throws -> HostAddress { try HostAddress("localhost:\(port.number)") }

    private func refusal(_ body: () throws -> Void) -> String {
        do { try body() } catch { return "\(error)" }
        return "accepted"
    }

    @Test("a node is added by its address, while the secret is being changed")
    func addByAddress() async throws {
        let first = try RaftPort()
        let second = try RaftPort(on: HostAddress("127.0.0.1:0"))
        let old = Secret("old".utf8)
        let new = Secret("new".utf8)
        let founder = try start(one, of: [one], .memory(), .tcp(first, addresses: [one: address(first)], secret: old))
        let joining = try start(two, of: [], .memory(), .tcp(second, addresses: [:], secret: new, oldSecret: old))
        #expect(try await client(founder).submit([7], timeout: patience) == 1)
        try await client(founder).add(two, at: address(second), timeout: patience)
        #expect(try await client(joining).submit([7], timeout: patience) == 2)
        // The status is published at each tick.
        while founder.status.addresses[two] == nil { _ = try await client(founder).query(7, timeout: patience) }
        #expect(try founder.status.addresses[two] == address(second))
        await stopAll()
    }

    @Test("a node with unusable addresses, or without a secret off loopback, does not start")
    func unusableAddresses() async throws {
        let cases: [([String], Secret?, String)] = [
            (["localhost:1", "b.test:1"], nil, "Pass a secret"),
            (["localhost:1", "127.0.0.2:1"], nil, "Pass a secret"),
            (["localhost:1"], nil, "has no address"), (["localhost:1", "localhost:0"], nil, "no node can connect"),
            (["0.0.0.0:1", "localhost:1"], Secret([1]), "no node can connect"),
            (["localhost:1", "127.0.0.1:1"], nil, "both have the address"),
        ]
        for (texts, secret, expected) in cases {
            let addresses = Dictionary(uniqueKeysWithValues: zip([one, two], try texts.map { try HostAddress($0) }))
            let transport = RaftTransport.tcp(try RaftPort(), addresses: addresses, secret: secret)
            let text = refusal { _ = try start(one, of: [one, two], .directory("\(folder)/data"), transport) }
            #expect(text.contains(expected), "\(texts)")
        }
        #expect(try FileManager.default.contentsOfDirectory(atPath: folder) == [])
        await stopAll()
    }

    @Test("a cluster without a secret refuses to add another host, and says why")
    func addWithoutSecret() async throws {
        let node = try start(one, of: [one], .memory(), .tcp(RaftPort(), peers: [:]))
        for (text, expected) in [("b.test:1", "a secret"), ("localhost:0", "no node can connect")] {
            let error = await #expect(throws: ChangeRefused.self) {
                try await self.client(node).add(self.two, at: HostAddress(text), timeout: self.patience)
            }
            #expect(error?.description.contains(expected) == true)
        }
        await stopAll()
    }

    @Test("a node is healthy only while it is part of a running cluster")
    func health() async throws {
        let first = try start(one, of: [one, two])
        let waiting = await first.checkHealth()
        #expect(!waiting.isHealthy)
        #expect(waiting.description != "healthy")
        let second = try start(two, of: [one, two])
        // An election can come between a command and a check.
        repeat {
            _ = try await client(second).submit([7], timeout: patience)
        } while await !first.checkHealth().isHealthy
        await stopAll()
        #expect(await !first.checkHealth().isHealthy)
    }

    @Test("a backup has all acknowledged commands, and starts a cluster that can grow")
    func backup() async throws {
        let nodes = try [one, two].map { try start($0, of: [one, two]) }
        let file = "\(folder)/backup"
        for (count, node) in nodes.enumerated() {
            #expect(try await client(nodes[1 - count]).submit([7], timeout: patience) == count + 1)
            try await node.saveBackup(to: file, timeout: patience)
        }
        await #expect(throws: RaftNodeError.self) { try await nodes[0].saveBackup(to: self.folder) }
        await stopAll()
        await #expect(throws: NotDone.self) { try await nodes[0].saveBackup(to: file) }
        #expect(try FileManager.default.contentsOfDirectory(atPath: folder) == ["backup"])
        let mode = try FileManager.default.attributesOfItem(atPath: file)[.posixPermissions] as? Int
        #expect(mode == 0o600)

        let storage = RaftStorage.memory()
        #expect(refusal { try storage.restore(backup: file, cluster: "old", id: one) }.contains("Choose a new name"))
        try storage.restore(backup: file, cluster: "new", id: one)
        #expect(refusal { try storage.restore(backup: file, cluster: "new", id: one) }.contains("is not empty"))
        try await grow(storage, expecting: 3)

        try Data(contentsOf: URL(filePath: file)).dropLast().write(to: URL(filePath: file))
        #expect(throws: RaftNodeError.self) { try RaftStorage.memory().restore(backup: file, cluster: "new", id: one) }
    }

    @Test("one survivor starts a new cluster with its data", arguments: [false, true])
    func recovery(hasSnapshot: Bool) async throws {
        let survivor = RaftStorage.memory()
        let nodes = [try start(one, of: [one, two]), try start(two, of: [one, two], survivor)]
        #expect(try await client(nodes[1]).submit([7], timeout: patience) == 1)
        if hasSnapshot { try await nodes[1].takeSnapshot() }
        #expect(try await client(nodes[1]).submit([7], timeout: patience) == 2)
        let storage = RaftStorage.directory(folder)
        #expect(refusal { try storage.recover(from: survivor, cluster: "new", id: one) }.contains("in use"))
        await stopAll()
        #expect(refusal { try storage.recover(from: survivor, cluster: "old", id: one) }.contains("a new name"))
        #expect(refusal { try storage.recover(from: .memory(), cluster: "new", id: one) }.contains("has no data"))
        try storage.recover(from: survivor, cluster: "other", id: one)

        // An interrupted attempt leaves this mark.
        try Data().write(to: URL(filePath: "\(folder)/INCOMPLETE"))
        #expect(refusal { _ = try start(one, of: [one], cluster: "other", storage) }.contains("incomplete"))
        try storage.recover(from: survivor, cluster: "new", id: one)
        try await grow(storage, expecting: 3)
    }

    @Test("the advice for lost storage depends on the members, and keeps all commands", arguments: [1, 2, 3])
    func advice(count: UInt64) async throws {
        let ids = Set((1...count).map { NodeID($0) })
        let storages = (1...count).map { RaftStorage.directory("\(folder)/node \($0)") }
        var nodes = try ids.sorted().map { try start($0, of: ids, storages[Int($0.rawValue) - 1]) }
        #expect(try await client(nodes[0]).submit([7], timeout: patience) == 1)
        await stopAll()
        for name in try FileManager.default.contentsOfDirectory(atPath: "\(folder)/node 1") where name.hasSuffix(".wal")
        {
            try FileManager.default.removeItem(atPath: "\(folder)/node 1/\(name)")
        }
        let text = refusal { _ = try start(one, of: ids, storages[0]) }
        #expect(text.contains("segment-") && text.contains("restore a backup") == (count == 1), "\(text)")
        switch count {
        case 1: #expect(text.contains("loses all writes after that backup"))
        case 2:
            #expect(text.contains("The only other voter, n2,") && text.contains("RaftStorage.recover"))
            let storage = RaftStorage.memory()
            try storage.recover(from: storages[1], cluster: "new", id: one)
            try await grow(storage, expecting: 2)
        default:
            #expect(text.contains("remove(NodeID(1))") && !text.contains("recover"))
            nodes = try [2, 3].map { try start(NodeID(UInt64($0)), of: ids, storages[$0 - 1]) }
            let member = try client(nodes[0])
            try await member.remove(one, timeout: patience)
            try FileManager.default.removeItem(atPath: "\(folder)/node 1")
            let node = try start(one, of: [], storages[0])
            try await member.add(one, timeout: patience)
            #expect(try await client(node).submit([7], timeout: patience) == 2)
        }
        await stopAll()
    }

    // The log of a server that is still alone can look the same, and that server would wait for a leader forever.
    @Test("a founder whose damage hides its peers is advised to rejoin")
    func damagedFounder() async throws {
        // The founder must stay the leader.
        electionTimeout = .seconds(2)
        let storage = RaftStorage.directory("\(folder)/founder")
        let founder = try start(one, of: [one], storage)
        let others = try [two, NodeID(3)].map { try start($0, of: []) }
        let first = Array("the first command".utf8)
        let second = Array("the second command".utf8)
        _ = try await client(founder).submit(first, timeout: patience)
        // Requests delay the leader's record of its own directory. That configuration must not follow the damage.
        while founder.status.configuration.listing(of: one) == .founder {
            _ = try await client(founder).query(7, timeout: patience)
        }
        // After an automatic promotion, the leader writes one more configuration, which could follow the damage.
        for id in [two, NodeID(3)] {
            try await client(founder).add(id, as: .learner, timeout: patience)
            try await client(founder).promote(id, timeout: patience)
        }
        // The status is published at each tick.
        while others.contains(where: { $0.status.voters.count < 3 }) {
            _ = try await client(founder).query(7, timeout: patience)
        }
        // The other two would otherwise commit these entries before they are in the founder's file.
        network.isolate(NodeID(3))
        for command in [second, [7], [7]] { _ = try await client(founder).submit(command, timeout: patience) }
        // A vote for a successor would show the peers.
        network.isolate(one)
        await systems.removeFirst().shutdown()
        network.heal()

        let file = URL(filePath: "\(folder)/founder/segment-0000000000000001.wal")
        var log = try Data(contentsOf: file)
        let begin = try #require(log.range(of: Data(first))).lowerBound
        let end = try #require(log.range(of: Data(second))).upperBound
        log.resetBytes(in: begin..<end)
        try log.write(to: file)
        let text = refusal { _ = try start(one, of: [one], storage) }
        #expect(text.contains("remove(NodeID(1))"), "\(text)")

        let member = try client(others[0])
        try await member.remove(one, timeout: patience)
        try FileManager.default.removeItem(atPath: "\(folder)/founder")
        let node = try start(one, of: [], storage)
        try await member.add(one, timeout: patience)
        #expect(try await client(node).submit([7], timeout: patience) == 3)
        await stopAll()
    }

    /// Starts the only member of the new cluster, adds a second one, and submits a command there.
    private func grow(_ storage: RaftStorage, expecting count: Int) async throws {
        let first = try RaftPort()
        let second = try RaftPort()
        let node = try start(one, of: [one], cluster: "new", storage, .tcp(first, addresses: [:], secret: nil))
        let joining = try start(two, of: [], cluster: "new", .memory(), .tcp(second, addresses: [:], secret: nil))
        try await client(node).add(two, at: address(second), timeout: patience)
        #expect(try await client(joining).submit([7], timeout: patience) == count)
        await stopAll()
    }
}
