import ConclaveNet
import ConclaveRaftLog
import ConclaveTestSupport
import Foundation
import RaftCore
import RaftTestSupport
import Testing

@testable import ConclaveAdmin
@testable import ConclaveCommand
@testable import ConclaveLauncher
@testable import ConclaveProgram
@testable import ConclaveRaft
@testable import ConclaveStoreNode

@Suite("Backups", .admitted(.realTime), .timeLimit(.minutes(2))) final class BackupTests {
    private struct Crash: Error {}

    private let temporary = TemporaryDirectory()
    private var path: String { temporary.path }
    private let file: String
    private var options = ClusterOptions()

    init() throws {
        let disk = try PosixDisk(directory: temporary.path, createIfMissing: true)
        let position = LogPosition(index: LogIndex(9), term: Term(2))
        let writer = try SnapshotFiles(disk: disk, cluster: .unnamed).write(at: position)
        try writer.write([1, 2, 3])
        _ = try writer.finish(configuration: [], sessions: [4])
        file = temporary[try disk.list()[0]]
        options.dataDirectory = "\(path)/data"
    }

    private func failure(_ body: () throws -> Any) -> CommandFailure? {
        do { _ = try body() } catch { return error as? CommandFailure }
        return nil
    }

    @Test("an interrupted restore starts no cluster, and can be repeated", arguments: [1, 4])
    func interrupted(last: Int) throws {
        var steps = 0
        _ = try? ClusterDirectory.restore(file, options) {
            steps += 1
            if steps == last { throw Crash() }
        }
        let refusal = failure { try ClusterDirectory(path: options.dataDirectory, nodes: 3) }
        #expect(refusal?.message.contains("incomplete restore") == true)

        options.nodes = 2
        #expect(try ClusterDirectory.restore(file, options) == LogIndex(9))
        // The old cluster has used the next indexes as the ids of sessions.
        let restored = try Survivor(.directory(options.dataDirectory + "/node-1"))
        #expect(restored.last.index > LogIndex(1 << 32))
        restored.close()
        let directory = try ClusterDirectory(path: options.dataDirectory, nodes: 2)
        #expect(directory.isFounded && directory.serversWithoutData.isEmpty && directory.clusterID != .unnamed)
        let scan = ServerScan(path: directory.path, names: try ClusterDirectory.list(directory.path))
        #expect(scan.servers == [directory.clusterID: [1, 2]])
        #expect(failure { try ClusterDirectory.restore(file, options) }?.message.contains("never replaces") == true)
    }

    @Test("snapshot status describes a backup without a server")
    func status() {
        let outcome = SubcommandOutcome.run(["snapshot", "status", file, "--json"])
        #expect(outcome.code == .success && outcome.output.contains(#""index":9,"term":2"#))
        #expect(SubcommandOutcome.run(["snapshot", "status", "\(path)/missing"]).code == .ioError)
    }

    @Test("any changed byte and any truncation is refused, and leaves no directory")
    func damage() throws {
        let intact = try Data(contentsOf: URL(filePath: file))
        for place in intact.indices {
            var changed = intact
            changed[place] ^= 1
            for content in [changed, intact.prefix(place)] {
                try FileManager.default.removeItem(atPath: file)
                try content.write(to: URL(filePath: file))
                #expect(failure { try ClusterDirectory.restore(file, options) }?.code == .dataError)
                #expect(SubcommandOutcome.run(["snapshot", "status", file]).code == .dataError)
            }
        }
        #expect(!FileManager.default.fileExists(atPath: options.dataDirectory))
    }

    @Test("a server closes downloads that are complete, idle, invalid or too many")
    func downloads() throws {
        var exports = SnapshotExports()
        let ids = try (0...SnapshotExports.limit).map { _ in exports.open(try openBackup(file)).id }
        let survived = [ids[1], ids[1], ids[4]].map { exports.survivesIdleCheck($0) }
        #expect(survived == [true, false, true])
        let reads: [(Int, Int)] = [(0, 0), (1, 0), (2, -1), (3, .max), (4, 0), (4, 0)]
        let answered = reads.map { exports.read(ids[$0.0], at: $0.1) != nil }
        #expect(answered == [false, false, false, false, true, false])
    }

    @Test("a download ends with its connection, and others continue")
    func clientLeaves() async throws {
        let cluster = try TestCluster.ofStore(1)
        let address = cluster.clientAddress(await cluster.settledLeader())
        let replies = try await onOwnThread {
            let clients = [try RawClient(address), try RawClient(address)]
            for client in clients { _ = try client.ask("RAFT.SNAPSHOT OPEN") }
            clients[0].endInput()
            _ = clients[0].read()
            defer { withExtendedLifetime(clients) {} }
            return try [1, 2].map { try RawClient(address).ask("RAFT.SNAPSHOT READ \($0) 0") }
        }
        #expect(replies[0].contains("snapshot is closed") && replies[1].hasPrefix("$"))
        await cluster.shutdown()
    }

    @Test(
        "a download moves to disk before short commands copy all its values",
        arguments: testSize(quick: [3], full: [1, 3])
    )
    func copiedValues(count: Int) async throws {
        let limits = (1...UInt64(count)).map { (NodeID($0), MemoryLimit(totalBytes: 64 << 20)) }
        let cluster = try TestCluster.ofStore(count, memoryLimits: Dictionary(uniqueKeysWithValues: limits))
        let leader = await cluster.settledLeader()
        let source = cluster.ids.first { $0 != leader } ?? leader
        let disk = try #require(cluster.disks[source])
        let client = try RawClient(cluster.clientAddress(source))
        let megabytes = try await onOwnThread {
            for key in 0..<20 { _ = try client.ask("SETRANGE \(key) \(1 << 20) x") }
            let download = try RawClient(cluster.clientAddress(source))
            _ = try download.ask("RAFT.SNAPSHOT OPEN")
            defer { withExtendedLifetime(download) {} }
            // One value that changes often is copied only once.
            let megabytes = try [Array(repeating: 0, count: 20), Array(0..<20)].map { keys in
                let before = disk.traffic.writtenBytes
                for key in keys { _ = try client.ask("EXPIRE \(key) 9999") }
                return (disk.traffic.writtenBytes - before) >> 20
            }
            return try client.ask("RAFT.SNAPSHOT READ 1 0").hasPrefix("$") ? megabytes : []
        }
        #expect(megabytes == [0, 20])
        await cluster.shutdown()
    }

    @Test("a source that stops answering is given up for the next one")
    func silentSource() async throws {
        let cluster = try TestCluster.ofStore(1)
        let leader = await cluster.settledLeader()
        // Answers the greeting of one client, and nothing else.
        let silent = try OddServer(answering: "")
        defer { silent.stop() }
        let addresses = try [silent.address, cluster.clientAddress(leader)].map {
            try HostAddress($0)
        }
        var options = AdminOptions(action: .saveBackup(path: file))
        options.endpoints = addresses
        options.isForced = true
        options.timeouts.secondsByServer = [addresses[0]: 1, addresses[1]: 3600]
        let code = try await onOwnThread { [options, file] in try saveBackup(to: file, options) { _ in } }
        #expect(code == .success)
        #expect(try ClusterDirectory.list(path).count == 1)
        await cluster.shutdown()
    }

    @Test("the backup of another cluster is replaced only by force")
    func otherCluster() async throws {
        let cluster = try TestCluster.ofStore(1)
        let endpoints = [cluster.clientAddress(await cluster.settledLeader())]
        let old = try openBackup(file).info
        let refused = await cluster.conclave("snapshot", "save", file, endpoints: endpoints)
        #expect(try refused.error.contains("another cluster") && openBackup(file).info == old)
        #expect(await cluster.conclave("snapshot", "save", file, "--force", endpoints: endpoints).error.isEmpty)
        #expect(await cluster.conclave("snapshot", "save", file, endpoints: endpoints).error.isEmpty)
        #expect(try openBackup(file).info != old && ClusterDirectory.list(path).count == 1)
        await cluster.shutdown()
    }

    @Test("a server without a majority makes no backup, and the old file stays")
    func minority() async throws {
        let cluster = try TestCluster.ofStore(2)
        let leader = await cluster.settledLeader()
        for id in cluster.ids where id != leader { await cluster.stop(id) }
        let outcome = await cluster.conclave("snapshot", "save", file, endpoints: [cluster.clientAddress(leader)])
        #expect(outcome.error.hasPrefix("no backup was saved"))
        #expect(try openBackup(file).info.position.index == LogIndex(9))
        #expect(try ClusterDirectory.list(path).count == 1)
        await cluster.shutdown()
    }
}
