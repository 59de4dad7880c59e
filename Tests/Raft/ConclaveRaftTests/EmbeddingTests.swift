import Conclave
import ConclaveTestSupport
import RaftCore
import RaftTestSupport
import SocketTestSupport
import Synchronization
import Testing

@testable import ConclaveRaft

/// Nodes that are created through the public interface.
private final class Embedded {
    let ids = [NodeID(1), NodeID(2), NodeID(3)]
    let network = RaftNetwork()
    let storages = [RaftStorage.memory(), .memory(), .memory()]
    var systems: [NodeID: ActorSystem] = [:]
    var nodes: [NodeID: RaftNode<CountingMachine>] = [:]

    init() throws { for id in ids { try start(id) } }

    func start(_ id: NodeID) throws {
        let system = ActorSystem.pauseless("embedded-\(id)")
        var options = RaftNodeOptions(cluster: "embedded", id: id, members: Set(ids))
        options.heartbeat = .milliseconds(25)
        options.electionTimeout = .milliseconds(750)
        systems[id] = system
        nodes[id] = try RaftNode(
            options,
            machine: CountingMachine(),
            storage: storages[Int(id.rawValue) - 1],
            transport: .inMemory(network),
            in: system
        )
    }

    func stop(_ id: NodeID) async {
        await systems.removeValue(forKey: id)?.shutdown()
        nodes[id] = nil
    }

    func shutdown() async { for id in ids { await stop(id) } }

    /// A client of all running nodes, in its own actor system.
    func client(in system: ActorSystem) throws -> RaftClient<CountingMachine> {
        try RaftClient(nodes.sorted { $0.key < $1.key }.map(\.value), in: system)
    }

    var leader: NodeID? { nodes.values.first { $0.status.role == .leader }?.status.id }
}

@Suite(.admitted(.realTime), .timeLimit(.minutes(1))) struct EmbeddingTests {
    @Test(
        "commands of a client are applied exactly once while leaders fail and restart",
        .proves("raft-1", "raft-2", "raft-3")
    )
    func exactlyOnce() async throws {
        let cluster = try Embedded()
        let system = ActorSystem.pauseless("client")
        let client = try cluster.client(in: system)
        let rounds = testSize(quick: 2, full: 6)
        for round in 0..<rounds {
            async let answers = withThrowingTaskGroup(of: Int.self) { group in
                for _ in 0..<50 { group.addTask { try await client.submit([1], timeout: .seconds(20)) } }
                return try await group.reduce(into: Set<Int>()) { $0.insert($1) }
            }
            if let leader = cluster.leader { cluster.network.isolate(leader) }
            let answered = try await answers
            #expect(answered == Set(round * 50 + 1...round * 50 + 50), "each answer once")
            cluster.network.heal()
        }
        #expect(try await client.query(1) == rounds * 50)
        let victim = cluster.leader ?? cluster.ids[0]
        await cluster.stop(victim)
        let other = try cluster.client(in: system)
        #expect(try await other.submit([1], timeout: .seconds(20)) == rounds * 50 + 1)
        try cluster.start(victim)
        let third = try RaftClient([cluster.nodes[victim]!], in: system)
        #expect(try await third.query(1, timeout: .seconds(20)) == rounds * 50 + 1)
        await cluster.shutdown()
        await system.shutdown()
    }

    @Test("without a quorum, a command is not done if never proposed, else unknown", .proves("raft-3"))
    func split() async throws {
        let cluster = try Embedded()
        let system = ActorSystem.pauseless("client")
        let client = try cluster.client(in: system)
        _ = try await client.submit([1], timeout: .seconds(20))
        let leader = try #require(cluster.leader)
        // Followers receive the leader's heartbeats and answer them, but get no entries.
        cluster.network.setFilter { message, _, _ in
            guard case .raft(let raft) = message, case .appendEntries(let append) = raft.kind else { return true }
            return append.entries.isEmpty
        }
        let onLeader = try RaftClient([try #require(cluster.nodes[leader])], in: system)
        await #expect(throws: OutcomeUnknown.self) {
            // A command that times out before it is proposed is not done. That is correct, but not the case to test.
            while true {
                do { return try await client.submit([1], timeout: .seconds(1)) } catch is NotDone {
                    try Task.checkCancellation()
                }
            }
        }
        for id in cluster.ids where id != leader { await cluster.stop(id) }
        while cluster.nodes[leader]?.status.leader != nil { await Task.yield() }
        await #expect(throws: NotDone.self) { try await onLeader.query(1, timeout: .milliseconds(100)) }
        let error = await #expect(throws: NotDone.self) { try await onLeader.submit([1], timeout: .milliseconds(100)) }
        #expect(error?.reason == .noLeader)
        await cluster.shutdown()
        await system.shutdown()
    }

    @Test("a cancelled task stops waiting at once")
    func cancellation() async throws {
        let cluster = try Embedded()
        let system = ActorSystem.pauseless("client")
        let client = try cluster.client(in: system)
        _ = try await client.submit([1], timeout: .seconds(20))
        for id in cluster.ids.dropFirst() { await cluster.stop(id) }
        let task = Task { try await client.submit([1], timeout: .seconds(3600)) }
        task.cancel()
        guard case .failure(let error) = await task.result else {
            Issue.record("committed without a quorum")
            return
        }
        #expect(error is NotDone || error is OutcomeUnknown)
        await cluster.shutdown()
        await system.shutdown()
    }

    @Test("when a client is stopped, all its callers get an error")
    func stoppedClient() async throws {
        let cluster = try Embedded()
        let system = ActorSystem.pauseless("client")
        let client = try cluster.client(in: system)
        for id in cluster.ids.dropFirst() { await cluster.stop(id) }
        while cluster.nodes[cluster.ids[0]]?.status.leader != nil { await Task.yield() }
        // Without a leader there is no session, so nothing is proposed.
        let waiting = (0..<3).map { _ in Task { try await client.submit([1], timeout: .seconds(3_600)) } }
        await client.stop()
        for task in waiting { await #expect(throws: NotDone(.cancelled)) { try await task.value } }
        await #expect(throws: NotDone(.cancelled)) { try await client.submit([1]) }
        await #expect(throws: NotDone(.cancelled)) { try await client.query(1) }
        await #expect(throws: NotDone(.cancelled)) { try await client.remove(NodeID(3)) }
        await cluster.shutdown()
        await system.shutdown()
    }

    @Test("over TCP, nodes connect on free ports, and a restarted node catches up")
    func tcp() async throws {
        let ids = [NodeID(1), NodeID(2), NodeID(3)]
        let ports = try Dictionary(uniqueKeysWithValues: ids.map { ($0, try RaftPort()) })
        let storages = Dictionary(uniqueKeysWithValues: ids.map { ($0, RaftStorage.memory()) })
        func start(_ id: NodeID, in system: ActorSystem) throws -> RaftNode<CountingMachine> {
            try RaftNode(
                RaftNodeOptions(cluster: "tcp", id: id, members: Set(ids)),
                machine: CountingMachine(),
                storage: try #require(storages[id]),
                transport: .tcp(try #require(ports[id]), peers: ports.mapValues(\.number)),
                in: system
            )
        }
        var systems = ids.map { ActorSystem.pauseless("tcp-\($0)") }
        let nodes = try zip(ids, systems).map { try start($0, in: $1) }
        let client = try RaftClient(nodes, in: systems[1])
        #expect(try await client.submit([5], timeout: .seconds(20)) == 1)
        await systems[0].shutdown()
        #expect(try await nodes[0].terminated().isNormal)
        #expect(try await client.submit([5], timeout: .seconds(20)) == 2)
        systems[0] = ActorSystem.pauseless("tcp-again")
        let again = try RaftClient([try start(ids[0], in: systems[0])], in: systems[0])
        #expect(try await again.query(5, timeout: .seconds(20)) == 2)
        for system in systems { await system.shutdown() }
    }

    @Test("a storage of another cluster or node is refused, and the error says what to do")
    func wrongStorage() async throws {
        let storage = RaftStorage.memory()
        func start(_ cluster: String, _ id: NodeID, in system: ActorSystem) throws {
            _ = try RaftNode(
                RaftNodeOptions(cluster: cluster, id: id, members: [NodeID(1), NodeID(2)]),
                machine: CountingMachine(),
                storage: storage,
                transport: .inMemory(RaftNetwork()),
                in: system
            )
        }
        let system = ActorSystem.pauseless("first")
        let other = ActorSystem.pauseless("second")
        try start("a", NodeID(1), in: system)
        #expect { try start("a", NodeID(1), in: other) } throws: { "\($0)".contains("in use") }
        await system.shutdown()
        #expect { try start("b", NodeID(1), in: other) } throws: { "\($0)".contains("belongs to cluster") }
        #expect { try start("a", NodeID(2), in: other) } throws: { "\($0)".contains("belongs to server") }
        await other.shutdown()
    }
}
