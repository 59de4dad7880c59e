import ConclaveNet
import ConclaveRaftLog
import ConclaveTestSupport
import Foundation
import RaftCore
import SocketTestSupport
import Testing

@testable import ConclaveLauncher
@testable import ConclaveProgram
@testable import ConclaveStoreNode

@Suite("Restoring beside a cluster", .admitted(.realTime), .timeLimit(.minutes(2))) final class RestoreServerTests {
    private struct Crash: Error {}

    private let temporary = TemporaryDirectory()

    private func members(at addresses: [String]) -> Configuration {
        let records = zip(UInt64(1)..., addresses).map { MemberRecord(NodeID($0), clientAddress: $1) }
        return Configuration(voters: records.map(\.id), records: records)
    }

    private func makeBackup(of members: Configuration) throws -> String {
        let disk = try PosixDisk(directory: temporary.path, createIfMissing: true)
        let position = LogPosition(index: LogIndex(9), term: Term(2))
        let writer = try SnapshotFiles(disk: disk, cluster: .unnamed).write(at: position)
        _ = try writer.finish(configuration: members.encoded(), sessions: [])
        return temporary[try disk.list()[0]]
    }

    /// Restores server 1 into the directory `data`, and returns the output.
    private func restore(_ file: String, isForced: Bool = false, onStep: @escaping () throws -> Void = {}) async throws
        -> String
    {
        try FileManager.default.createDirectory(atPath: temporary["data"], withIntermediateDirectories: true)
        var options = RecoverOptions(dataDirectory: temporary["data"], isConfirmed: true, isForced: isForced)
        options.restore = RestoreServer(file: file, id: NodeID(1))
        var text = ""
        _ = try await recoverCluster(options, ask: { _ in false }, write: { text += $0 }, onStep: onStep)
        return text
    }

    private func identity(in name: String) throws -> LogIdentity? {
        try WriteAheadLog.identity(on: PosixDisk(directory: temporary[name], createIfMissing: false))
    }

    struct Situation: CustomTestStringConvertible {
        let testDescription: String
        var id: UInt64 = 1
        /// The addresses that answer. The backup has servers 1 to 3 at `a`, `b` and `c`.
        var running: Set<String>
        var hasLeader = false
        var present: [UInt64: String]? = [1: "a", 2: "b", 3: "c"]
        var isRefused: Bool
    }

    static let situations = [
        Situation(testDescription: "a replaced disk", running: ["b", "c"], isRefused: true),
        Situation(testDescription: "one server and its leader", running: ["b"], hasLeader: true, isRefused: true),
        Situation(testDescription: "already removed", running: ["b", "c"], present: [2: "b"], isRefused: true),
        Situation(testDescription: "added later", id: 4, running: ["a", "b"], present: [4: "d"], isRefused: true),
        Situation(testDescription: "unknown members", id: 4, running: ["a", "b"], present: nil, isRefused: true),
        Situation(testDescription: "a new id for a replacement", id: 4, running: ["a", "c"], isRefused: true),
        Situation(testDescription: "a rehearsal", running: ["a", "b", "c"], hasLeader: true, isRefused: false),
        Situation(testDescription: "a rehearsal with a new id", id: 9, running: ["a", "b", "c"], isRefused: false),
        Situation(testDescription: "moved", running: ["b", "c", "d"], present: [1: "d"], isRefused: false),
        Situation(testDescription: "a lost majority", running: ["c"], isRefused: false),
        Situation(testDescription: "all stopped", running: [], isRefused: false),
    ]

    @Test("a restore is refused if the cluster runs without that server", arguments: situations)
    func rule(_ situation: Situation) {
        let present = situation.present.map { Dictionary(uniqueKeysWithValues: $0.map { (NodeID($0), $1) }) }
        let original = OriginalCluster(members(at: ["a", "b", "c"])) { _, address in
            situation.running.contains(address)
                ? OriginalCluster.Sighting(place: address, hasLeader: situation.hasLeader, members: present) : nil
        }
        let isAllowed = (try? original.refuseSplit(at: NodeID(situation.id), remedy: "")) != nil
        #expect(isAllowed != situation.isRefused)
    }

    @Test("a launcher does not take the address of a missing server added since the backup")
    func laterMember() throws {
        let present = [NodeID(1): "127.0.0.1:1", NodeID(2): "127.0.0.1:2"]
        let original = OriginalCluster(members(at: ["127.0.0.1:1"])) { id, address in
            id == NodeID(1) ? OriginalCluster.Sighting(place: address, hasLeader: true, members: present) : nil
        }
        #expect(throws: CommandFailure.self) { try original.refuseSplit(taking: [.loopback(port: 2)], remedy: "") }
        try original.refuseSplit(taking: [.loopback(port: 3)], remedy: "")
    }

    @Test("both commands ask the backup's members, and name the repair")
    func split() async throws {
        let others = try (2...3).map {
            try OddServer(answering: "%2\r\n$7\r\nnode_id\r\n:\($0)\r\n$10\r\nlast_index\r\n:12\r\n")
        }
        defer { for server in others { server.stop() } }
        let closed = try Socket.reservePort()
        let file = try makeBackup(of: members(at: ["127.0.0.1:\(closed.port)"] + others.map(\.address)))
        let refusal = await #expect(throws: CommandFailure.self) { try await self.restore(file) }
        #expect(refusal?.code == .usage && refusal?.message.contains("'conclave remove 1'") == true)
        #expect(try identity(in: "data") == nil)
        _ = try await restore(file, isForced: true)

        var options = ClusterOptions()
        options.dataDirectory = temporary["cluster"]
        options.nodes = 1
        options.basePort = Int(closed.port)
        let failure = #expect(throws: CommandFailure.self) { try ClusterDirectory.restore(file, options) }
        #expect(failure?.message.contains("another --port") == true)
        #expect(!FileManager.default.fileExists(atPath: options.dataDirectory))
        options.basePort = 1
        #expect(try ClusterDirectory.restore(file, options) == LogIndex(9))
        withExtendedLifetime(closed) {}
    }

    @Test("a repeated restore says where the first data is", arguments: [false, true])
    func repeated(isInterrupted: Bool) async throws {
        let file = try makeBackup(of: members(at: [""]))
        _ = try await restore(file)
        let first = try identity(in: "data")
        var steps = 0
        _ = try? await restore(file) {
            steps += 1
            if isInterrupted, steps == 2 { throw Crash() }
        }
        let text = try await restore(file)
        #expect(try identity(in: "data.old") == first)
        let old = temporary["data.old"]
        #expect(text.contains(isInterrupted ? "The old data is in \(old);" : "earlier attempts is in \(old)."))
        #expect(text.contains("\(old)-2"))
    }
}
