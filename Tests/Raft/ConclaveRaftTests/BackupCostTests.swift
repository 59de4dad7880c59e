import ConclaveRaftLog
import ConclaveTestSupport
import Foundation
import RaftCore
import Synchronization
import Testing

@testable import ConclaveRaft

@Suite("The cost of backups and restores", .admitted(.realTime), .timeLimit(.minutes(3))) final class BackupCostTests {
    private struct Unwanted: Error {}

    private static let valueBytes = 256 << 10
    private let temporary: TemporaryDirectory
    private var folder: String { temporary.path }
    private let one = NodeID(1)

    init() throws { temporary = try .created() }

    /// A node with 17 MiB that takes no snapshot by itself.
    private func filled() async throws -> BlobNode {
        let server = try BlobNode { $0.snapshotAfterBytes = 1 << 30 }
        try await server.set(0..<68, toBytes: Self.valueBytes)
        return server
    }

    /// The size of the value 0 in a cluster that starts from this backup.
    private func firstValueBytes(in file: String) async throws -> Int {
        let disk = MemoryDisk()
        try RaftStorage.memory(disk).restore(backup: file, cluster: "restored", id: one)
        let server = try BlobNode(on: disk, cluster: "restored")
        let count = try await server.client.query(0, timeout: BlobNode.patience)
        await server.stop()
        return count
    }

    private func open(on server: BlobNode) async throws -> SnapshotExport {
        try await withCheckedThrowingContinuation { continuation in
            server.node.server.exportSnapshot { continuation.resume(with: $0) }
        }
    }

    private func read(_ export: SnapshotExport, _ range: Range<Int>, on server: BlobNode) async throws -> [UInt8] {
        var bytes: [UInt8] = []
        while bytes.count < range.count {
            let offset = range.lowerBound + bytes.count
            let chunk: [UInt8]? = try await withCheckedThrowingContinuation { continuation in
                server.node.server.readExport(export.id, at: offset, EntryCompletion { continuation.resume(with: $0) })
            }
            bytes += try #require(chunk)
        }
        return Array(bytes[..<range.count])
    }

    @Test("a backup writes only its own file, and has the last command", .proves("machine-10"))
    func local() async throws {
        let server = try await filled()
        try await server.compact()
        try await server.set([0], toBytes: 77)
        let before = server.disk.traffic
        let index = try await server.node.saveBackup(to: "\(folder)/backup", timeout: BlobNode.patience)
        #expect(server.disk.traffic.writtenBytes - before.writtenBytes < 4096)
        #expect(server.disk.traffic.readBytes == before.readBytes)
        #expect(index > server.node.status.snapshotIndex)

        let cancelled = Task { [folder, node = server.node] in
            withUnsafeCurrentTask { $0?.cancel() }
            try await node.saveBackup(to: "\(folder)/cancelled", timeout: BlobNode.patience)
        }
        await #expect(throws: CancellationError.self) { try await cancelled.value }
        await server.stop()
        #expect(try FileManager.default.contentsOfDirectory(atPath: folder) == ["backup"])
        #expect(try await firstValueBytes(in: "\(folder)/backup") == 77)
    }

    /// Runs `body` while the second write of a backup hangs. Returns the backup.
    private func copy(from server: BlobNode, during body: () async throws -> Void) async throws -> [UInt8] {
        let (arrivals, arrival) = AsyncStream.makeStream(of: Void.self)
        let gate = DispatchSemaphore(value: 0)
        let copying = Task { [node = server.node] in
            defer { arrival.finish() }
            let file = Mutex<[UInt8]>([])
            let sizeBytes = try await node.server.copyState { chunk, offset in
                if offset > 0 {
                    arrival.yield()
                    gate.wait()
                    gate.signal()
                }
                file.withLock { $0.replaceSubrange(offset..., with: chunk) }
            }
            return file.withLock { Array($0[..<sizeBytes]) }
        }
        for await _ in arrivals { break }
        do {
            defer { gate.signal() }
            try await body()
        }
        return try await copying.value
    }

    @Test("a destination that hangs delays no snapshot, which it then copies", .proves("machine-10"))
    func slowDestination() async throws {
        let server = try await filled()
        let bytes = try await copy(from: server) {
            try await server.set([0], toBytes: 88)
            try await server.compact()
        }
        await server.stop()
        try Data(bytes).write(to: URL(filePath: "\(folder)/backup"))
        #expect(try await firstValueBytes(in: "\(folder)/backup") == 88)
    }

    @Test("a destination that hangs delays no stop, and its backup fails", .proves("machine-10"))
    func stopDuringBackup() async throws {
        let server = try await filled()
        await #expect(throws: NotDone.self) { _ = try await self.copy(from: server) { await server.stop() } }
    }

    @Test("a backup that fails keeps no snapshot open")
    func failedCopy() async throws {
        let server = try BlobNode { $0.snapshotAfterBytes = 1 << 30 }
        try await server.set(0..<8, toBytes: Self.valueBytes)
        await #expect(throws: RaftNodeError.self) {
            try await server.node.server.copyState { _, _ in throw Unwanted() }
        }
        let chunk: [UInt8]? = try await withCheckedThrowingContinuation { continuation in
            server.node.server.readExport(1, at: 0, EntryCompletion { continuation.resume(with: $0) })
        }
        #expect(chunk?.count == nil)
        await server.stop()
    }

    @Test("a download writes nothing on its server, and may repeat any part", .proves("machine-10"))
    func download() async throws {
        let server = try await filled()
        try await server.set([0], toBytes: 77)
        let before = server.disk.traffic.writtenBytes
        let export = try await open(on: server)
        let start = try await read(export, 0..<3 << 20, on: server)
        try await server.set([0], toBytes: 88)
        for range in [(3 << 20) - 9..<3 << 20, 5..<2 << 20] {
            let isSame = try await read(export, range, on: server) == Array(start[range])
            #expect(isSame)
        }
        let rest = try await read(export, start.count..<export.sizeBytes, on: server)
        #expect(server.disk.traffic.writtenBytes - before < 4096)
        await server.stop()
        try Data(start + rest).write(to: URL(filePath: "\(folder)/backup"))
        #expect(try await firstValueBytes(in: "\(folder)/backup") == 77)
    }

    @Test("a download keeps its state, and continues from a file when another begins")
    func twoDownloads() async throws {
        let server = try await filled()
        try await server.set([0], toBytes: 77)
        let first = try await open(on: server)
        let start = try await read(first, 0..<1 << 20, on: server)
        try await server.set([0], toBytes: 88)
        let second = try await open(on: server)
        #expect(try server.disk.list().count { $0.hasPrefix("snapshot-") } == 1)
        let before = server.disk.traffic.readBytes
        let rest = try await read(first, start.count..<first.sizeBytes, on: server)
        #expect(server.disk.traffic.readBytes - before > rest.count / 2)
        let later = try await read(second, 0..<second.sizeBytes, on: server)
        await server.stop()
        for (bytes, expected) in [(start + rest, 77), (later, 88)] {
            try Data(bytes).write(to: URL(filePath: "\(folder)/backup"))
            #expect(try await firstValueBytes(in: "\(folder)/backup") == expected)
        }
    }

    /// A snapshot of two chunks and a bit, whose state consists of this byte.
    private func snapshot(of byte: UInt8) throws -> (disk: MemoryDisk, name: String, bytes: [UInt8]) {
        let disk = MemoryDisk()
        let position = LogPosition(index: LogIndex(9), term: Term(2))
        let writer = try SnapshotFiles(disk: disk, cluster: ClusterID(name: "blobs")).write(at: position)
        try writer.write([UInt8](repeating: byte, count: 600_000))
        let size = try writer.finish(configuration: [], sessions: [4]).info.sizeBytes
        let name = try disk.list()[0]
        let bytes = try #require(disk.contents(of: name))
        return (disk, name, bytes + [UInt8](repeating: 0, count: size - bytes.count))
    }

    @Test("a restore reads its backup once for all servers", .proves("machine-10"))
    func readsOnce() throws {
        let (source, name, bytes) = try snapshot(of: 1)
        let ids = (1...3).map { NodeID($0) }
        let disks = ids.map { _ in MemoryDisk() }
        var checkedBytes = 0
        try WriteAheadLog.begin(
            zip(ids, disks).map { (LogIdentity(cluster: ClusterID(name: "blobs"), node: $0, incarnation: 1), $1) },
            term: Term(2),
            snapshot: SnapshotReader(copy: name, on: source),
            check: StateCheck(take: { checkedBytes += $0.count }, finish: {}),
            configuration: Configuration(voters: ids),
            options: RaftStorage.memory().logOptions
        )
        #expect(source.traffic.readBytes == bytes.count && checkedBytes == 600_000)
        for disk in disks {
            #expect(disk.traffic.readBytes == 0 && disk.traffic.writtenBytes < bytes.count + 20_000)
            try SnapshotReader(copy: #require(disk.list().first { $0.hasSuffix(".snap") }), on: disk).verify()
        }
    }

    @Test("a damaged or refused backup leaves nothing", .proves("machine-10"), arguments: 0..<3)
    func refused(kind: Int) throws {
        var bytes = try snapshot(of: 1).bytes
        if kind == 0 { bytes[590_000] ^= 1 }
        // The first chunk of another snapshot of the same entry has a right checksum.
        if kind == 1 { bytes[..<262_224] = try snapshot(of: 2).bytes[..<262_224] }
        let file = "\(folder)/backup"
        try Data(bytes).write(to: URL(filePath: file))
        let check = StateCheck(take: { _ in }, finish: { if kind == 2 { throw Unwanted() } })
        func restore(to storage: RaftStorage) {
            #expect(throws: RaftNodeError.self) {
                try storage.restore(backup: file, cluster: "new", id: one, check: check)
            }
        }
        restore(to: .directory("\(folder)/data"))
        #expect(try FileManager.default.contentsOfDirectory(atPath: folder) == ["backup"])

        let whole = MemoryDisk()
        restore(to: .memory(whole))
        #expect(try whole.list().isEmpty)
        for operation in 0..<whole.operationCount {
            for parity in 0..<2 {
                let disk = MemoryDisk()
                disk.cutPower(atOperation: operation)
                restore(to: .memory(disk))
                disk.crash { $0 % 2 == parity }
                let names = try disk.list()
                #expect(names.isEmpty || names.contains(RaftStorage.incompleteName), "\(operation): \(names)")
            }
        }
    }
}
