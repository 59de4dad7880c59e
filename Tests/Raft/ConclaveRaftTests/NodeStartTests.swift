import Conclave
import ConclaveTestSupport
import Foundation
import RaftCore
import RaftTestSupport
import SocketTestSupport
import Testing

@testable import ConclaveRaft

/// Cannot read the snapshots of `CountingMachine`.
private struct ForgetfulMachine: StateMachine {
    struct Forgot: Error {}

    mutating func apply(_ command: ArraySlice<UInt8>, wantsResponse: Bool) -> Int { 0 }
    static func encode(_ response: Int) -> [UInt8] { [] }
    static func decode(response: [UInt8]) -> Int { 0 }
    func writeSnapshot(_ write: (UnsafeRawBufferPointer) throws -> Void) {}
    mutating func restoreSnapshot(_ read: ((UnsafeRawBufferPointer) throws -> Void) throws -> Void) throws {
        throw Forgot()
    }
    func answer(_ query: UInt8) -> Int { 0 }
}

@Suite("Nodes that do not start, or do not talk", .admitted(.realTime), .timeLimit(.minutes(1))) struct NodeStartTests {
    private let one = NodeID(1)

    private func options(_ id: NodeID, of members: Set<NodeID>) -> RaftNodeOptions {
        var options = RaftNodeOptions(cluster: "start", id: id, members: members)
        options.isNewCluster = members.count == 1
        return options
    }

    @Test("P28: an only member starts without data only if its cluster is new")
    func onlyMember() async throws {
        let storage = RaftStorage.memory()
        let network = RaftNetwork()
        func start(isNew: Bool, in system: ActorSystem) throws -> RaftNode<CountingMachine> {
            var options = options(one, of: [one])
            options.isNewCluster = isNew
            return try RaftNode(
                options,
                machine: CountingMachine(),
                storage: storage,
                transport: .inMemory(network),
                in: system
            )
        }
        let first = ActorSystem.pauseless("first")
        let second = ActorSystem.pauseless("second")
        let error = #expect(throws: RaftNodeError.self) { try start(isNew: false, in: first) }
        #expect(error?.reason == .storage && error?.cause is UnconfirmedFounder)
        #expect(try await RaftClient([try start(isNew: true, in: first)], in: first).submit([1]) == 1)
        await first.shutdown()
        #expect(try await RaftClient([try start(isNew: false, in: second)], in: second).submit([1]) == 2)
        await second.shutdown()
    }

    #if os(Linux)
        /// The number of descriptors of this process that watch others.
        private var watcherCount: Int {
            let names = (try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd")) ?? []
            return names.count {
                (try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/fd/\($0)"))?
                    .contains("eventpoll") == true
            }
        }

        @Test("a node in an occupied system fails, and leaves its storage and port free")
        func nothingIsLeft() async throws {
            let system = ActorSystem.pauseless("start")
            let storage = RaftStorage.memory()
            let port = try RaftPort()
            _ = try RaftNode(
                options(one, of: [one]),
                machine: CountingMachine(),
                storage: .memory(),
                transport: .inMemory(RaftNetwork()),
                in: system
            )
            let before = watcherCount
            for _ in 0..<20 {
                let error = #expect(throws: RaftNodeError.self) {
                    try RaftNode(
                        options(one, of: [one]),
                        machine: CountingMachine(),
                        storage: storage,
                        transport: .tcp(port, peers: [one: port.number]),
                        in: system
                    )
                }
                #expect(error?.reason == .system && error?.cause is SpawnError)
            }
            #expect(watcherCount < before + 5)
            let other = ActorSystem.pauseless("other")
            let node = try RaftNode(
                options(one, of: [one]),
                machine: CountingMachine(),
                storage: storage,
                transport: .tcp(port, peers: [one: port.number]),
                in: other
            )
            #expect(try await RaftClient([node], in: other).submit([1]) == 1)
            await system.shutdown()
            await other.shutdown()
        }
    #endif

    @Test("a machine that cannot read its snapshot fails the start with its own error")
    func machine() async throws {
        let storage = RaftStorage.memory()
        let network = RaftNetwork()
        let first = ActorSystem.pauseless("first")
        var options = options(one, of: [one])
        options.snapshotAfterEntries = 5
        func start(in system: ActorSystem) throws -> RaftNode<CountingMachine> {
            try RaftNode(
                options,
                machine: CountingMachine(),
                storage: storage,
                transport: .inMemory(network),
                in: system
            )
        }
        let node = try start(in: first)
        let client = try RaftClient([node], in: first)
        for _ in 0..<20 { _ = try await client.submit([1]) }
        while node.status.snapshotIndex == .zero { await Task.yield() }
        await first.shutdown()

        let second = ActorSystem.pauseless("second")
        let error = #expect(throws: RaftNodeError.self) {
            try RaftNode(
                options,
                machine: ForgetfulMachine(),
                storage: storage,
                transport: .inMemory(network),
                in: second
            )
        }
        #expect(error?.reason == .machine && error?.cause is ForgetfulMachine.Forgot)
        let again = try RaftClient([try start(in: second)], in: second)
        #expect(try await again.query(1) == 20)
        await second.shutdown()
    }

    @Test("invalid times are refused with a message")
    func times() async throws {
        let result = try await #require(processExitsWith: .failure, observing: [\.standardErrorContent]) {
            var options = RaftNodeOptions(cluster: "start", id: NodeID(1), members: [NodeID(1)])
            options.heartbeat = .zero
            _ = try RaftNode(
                options,
                machine: CountingMachine(),
                storage: .memory(),
                transport: .inMemory(RaftNetwork()),
                in: ActorSystem.pauseless("start")
            )
        }
        let said = String(decoding: result.standardErrorContent, as: UTF8.self)
        #expect(said.contains("a heartbeat takes at least 5 ms"), "\(said)")
    }

    @Test(
        "over TCP, nodes with leases refuse each other if their times differ",
        arguments: [(5, 5, 100), (5, 6, 100), (5, nil, 100), (5, 5, 200)] as [(Int?, Int?, Int)]
    )
    func leases(drift: Int?, otherDrift: Int?, otherHeartbeat: Int) async throws {
        let ids = [one, NodeID(2)]
        let ports = try Dictionary(uniqueKeysWithValues: ids.map { ($0, try RaftPort()) })
        let systems = ids.map { ActorSystem.pauseless("lease-\($0)") }
        let nodes = try zip(ids, systems).map { id, system in
            var options = options(id, of: Set(ids))
            options.leaseReadDriftPercent = id == one ? drift : otherDrift
            options.heartbeat = .milliseconds(id == one ? 100 : otherHeartbeat)
            return try RaftNode(
                options,
                machine: CountingMachine(),
                storage: .memory(),
                transport: .tcp(try #require(ports[id]), peers: ports.mapValues(\.number)),
                in: system
            )
        }
        let client = try RaftClient(nodes, in: systems[0])
        if drift == otherDrift, otherHeartbeat == 100 {
            #expect(try await client.submit([1], timeout: .seconds(20)) == 1)
        } else {
            for (node, other) in zip(nodes, ids.reversed()) {
                for await event in node.events.events() where event == .timingDiffers(from: other) { break }
            }
            await #expect(throws: NotDone.self) { try await client.submit([1], timeout: .milliseconds(100)) }
        }
        for system in systems { await system.shutdown() }
    }
}
