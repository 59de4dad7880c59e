import ConclaveRaft
import ConclaveRaftLog
import ConclaveTestSupport
import Foundation
import RaftCore
import SocketTestSupport
import Synchronization
import Testing

@Suite(.admitted(.realTime), .timeLimit(.minutes(1))) struct HostedNodeTests {
    private struct Sum: CodableStateMachine {
        enum Command: Codable { case add(Double), broken(Unreadable) }
        var sum = 0.0

        mutating func apply(_ command: Command) -> Double {
            if case .add(let number) = command { sum += number }
            return sum
        }
        func answer(_ factor: Double) -> Double { sum * factor }
    }

    private struct Unreadable: Codable, Error {
        init() {}
        init(from decoder: any Decoder) throws { throw Unreadable() }
    }

    private func start(in system: ActorSystem, _ storage: RaftStorage = .memory()) throws -> RaftNode<Sum> {
        var options = RaftNodeOptions(cluster: "sum", id: NodeID(1), members: [NodeID(1)])
        options.isNewCluster = true
        return try RaftNode(options, machine: Sum(), storage: storage, transport: .inMemory(RaftNetwork()), in: system)
    }

    @Test("a Codable machine encodes its state, responses and queries, and refuses garbage")
    func coding() throws {
        var bytes: [UInt8] = []
        try Sum(sum: .infinity).writeSnapshot { bytes += $0 }
        var restored = Sum()
        try restored.restoreSnapshot { take in for byte in bytes { try withUnsafeBytes(of: byte, take) } }
        #expect(restored.sum == .infinity)
        #expect(try Sum.decode(response: Sum.encode(.nan)).isNaN)
        #expect(try Sum.decode(query: #require(Sum.encode(query: 2))) == 2)
        #expect(try Sum.canApply(Sum.encode(command: .add(1))[...]))
        #expect(!Sum.canApply([0xFF]))
    }

    @Test("a command that cannot be decoded is not submitted")
    func unreadable() async throws {
        let system = ActorSystem.pauseless("unreadable")
        let client = try RaftClient([start(in: system)], in: system)
        await #expect(throws: Unreadable.self) { try await client.submit(.broken(Unreadable())) }
        await #expect(throws: NotDone(.unreadable)) { try await client.submit([0xFF]) }
        #expect(try await client.submit(.add(2), timeout: .seconds(30)) == 2)
        await system.shutdown()
    }

    @Test("a cancelled task stops waiting for a node's end")
    func cancelled() async throws {
        let system = ActorSystem.pauseless("cancelled")
        let node = try start(in: system)
        let cancelled = Task { try await node.terminated() }
        let patient = Task { try await node.terminated() }
        cancelled.cancel()
        await #expect(throws: CancellationError.self) { try await cancelled.value }
        await system.shutdown()
        #expect(try await patient.value.isNormal)
    }

    @Test("the options for the log tail reach the server")
    func logTail() {
        var options = RaftNodeOptions(joining: "sum", id: NodeID(1))
        options.logTailEntries = 3
        options.logTailBytes = 4
        #expect(options.consensus.logTail == LogTail(entries: 3, bytes: 4))
    }

    @Test("a node logs an error when its peer has another secret", .timeLimit(.minutes(2)))
    func wrongSecret() async throws {
        let ports = [NodeID(1): try RaftPort(), NodeID(2): try RaftPort()]
        let (errors, logged) = AsyncStream.makeStream(of: String.self)
        var systems: [ActorSystem] = []
        for (id, port) in ports {
            let system = ActorSystem.pauseless("\(id)")
            systems.append(system)
            system.onLog { if $0.level == .error { logged.yield("\($0)") } }
            let options = RaftNodeOptions(cluster: "sum", id: id, members: Set(ports.keys))
            let transport = RaftTransport.tcp(port, peers: ports.mapValues(\.number), secret: Secret("\(id)".utf8))
            _ = try RaftNode(options, machine: Sum(), storage: .memory(), transport: transport, in: system)
        }
        let first = await errors.first { $0.contains("the cluster secrets differ") }
        #expect(first != nil)
        for system in systems { await system.shutdown() }
    }

    @Test("onLog receives a node's events and the problems in its storage")
    func log() async throws {
        let temporary = TemporaryDirectory()
        let directory = temporary.url
        let lines = Mutex<[LogLine]>([])
        let first = ActorSystem.pauseless("first")
        let second = ActorSystem.pauseless("second")
        for system in [first, second] { system.onLog { line in lines.withLock { $0.append(line) } } }
        let client = try RaftClient([start(in: first, .directory(directory.path))], in: first)
        _ = try await client.submit(.add(1), timeout: .seconds(30))
        await first.shutdown()
        #expect(lines.withLock { $0 }.contains { $0.text.hasPrefix("n1: the node is leader in term") })

        // Damages the last batch, as a crash during a write does. A crash does not mark the log's end.
        let names = try FileManager.default.contentsOfDirectory(atPath: directory.path)
        let mark = try #require(names.first { $0.hasPrefix("END-") })
        try FileManager.default.removeItem(at: directory.appending(path: mark))
        let segment = try #require(names.filter { $0.hasPrefix("segment-") }.min())
        let file = try FileHandle(forUpdating: directory.appending(path: segment))
        let bytes = try #require(try file.read(upToCount: 1 << 17))
        let last = try #require(bytes.lastIndex { $0 != 0 })
        try file.seek(toOffset: UInt64(last))
        try file.write(contentsOf: [~bytes[last]])
        try file.close()
        let note = try #require(try start(in: second, .directory(directory.path)).recoveryNotes.first)
        let line = lines.withLock { $0 }.first { $0.text == "n1: \(note)" }
        #expect(line?.level == .warning)
        #expect(line?.fields["node"] == "n1")
        await second.shutdown()
    }

    @Test("a node refuses a directory in use without LOCK, and one without its last segment")
    func lostFiles() async throws {
        let files = FileManager.default
        let temporary = TemporaryDirectory()
        let path = temporary.path
        let first = ActorSystem.pauseless("first")
        let second = ActorSystem.pauseless("second")
        func refusal() -> String {
            #expect(throws: RaftNodeError.self) { try start(in: second, .directory(path)) }?.description ?? ""
        }
        _ = try start(in: first, .directory(path))
        try files.removeItem(atPath: path + "/LOCK")
        #expect(refusal().contains("is in use"))
        await first.shutdown()

        let disk = try PosixDisk(directory: path, createIfMissing: false)
        let (log, _) = try WriteAheadLog.openServer(NodeID(1), of: ClusterID(name: "sum"), on: disk)
        try log.startFittedSegment()
        log.close()
        let newest = "segment-0000000000000002.wal"
        try disk.remove(newest)
        #expect(refusal().contains("\(newest), the newest file of the log, is missing"))
        await second.shutdown()
    }
}
