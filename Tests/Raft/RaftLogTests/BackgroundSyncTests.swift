import ConclaveRaftLog
import ConclaveSystem
import ConclaveTestSupport
import Foundation
import RaftCore
import Testing

@Suite("Syncing in the background", .admitted(.realTime)) struct BackgroundSyncTests {
    private final class CountingDisk: ForwardingDisk, @unchecked Sendable {
        var syncs = 0
        var writtenBytes = 0

        override func write(_ file: DiskFile, at offset: Int, _ bytes: UnsafeRawBufferPointer) throws(DiskError) {
            writtenBytes += bytes.count
            try base.write(file, at: offset, bytes)
        }

        override func sync(_ file: DiskFile) throws(DiskError) {
            syncs += 1
            try base.sync(file)
        }
    }

    @Test("each batch takes one sync, and padded frames may follow unpadded ones")
    func oneSync() throws {
        let disk = CountingDisk(MemoryDisk())
        let (log, _) = try open(disk, options: small(segmentSizeBytes: 64 << 10, zeroAheadBytes: 0))
        disk.syncs = 0
        for index in 1...10 {
            if index == 2 { log.use(DeferredWriter(disk)) }
            try log.append(entries: [entry(index)])
            // The second frame starts in the middle of a sector.
            #expect(try log.startSync() == (index > 2))
            if log.isSyncing { try log.finishSync() } else { try log.sync() }
            #expect(disk.syncs == index && !log.hasPending)
        }
        log.close()
        #expect(try recover(disk).entries == entries(1...10))
    }

    @Test("zeros are written ahead for a run of small batches, but not for an isolated one")
    func zeros() throws {
        let disk = MemoryDisk()
        let (log, _) = try open(disk, options: small(segmentSizeBytes: 2 << 20, zeroAheadBytes: 32 << 10))
        log.use(DeferredWriter(disk))
        // Unless the recent batches are tiny, zeros require a blocking write.
        func blocks(payloadBytes: Int) throws -> Bool {
            var next = entry(Int(log.lastIndex.next.rawValue))
            next.payload = Array(repeating: 1, count: payloadBytes)
            try log.append(entries: [next])
            let isStarted = try log.startSync()
            if isStarted { try log.finishSync() } else { try log.sync() }
            return !isStarted
        }
        for _ in 0..<10 { _ = try blocks(payloadBytes: 30_000) }
        #expect(try !blocks(payloadBytes: 100))
        // These are padded to 8 KiB, which must not count as their length.
        #expect(try (0..<30).contains { _ in try blocks(payloadBytes: 5000) })
    }

    @Test("tiny batches take their zeros along in the background, with one sync each")
    func tinyBatches() throws {
        let disk = CountingDisk(MemoryDisk())
        let (log, _) = try open(disk, options: small(segmentSizeBytes: 2 << 20, zeroAheadBytes: 8 << 10))
        log.use(DeferredWriter(disk))
        var writesOfZeros = 0
        for index in 1...40 {
            try log.append(entries: [entry(index)])
            disk.syncs = 0
            disk.writtenBytes = 0
            try #require(try log.startSync())
            try log.finishSync()
            #expect(disk.syncs == 1)
            if disk.writtenBytes > 8 << 10 { writesOfZeros += 1 }
        }
        // 40 sectors of 512 bytes, and 12 KiB in each write of zeros.
        #expect(writesOfZeros == 2)
        log.close()
        #expect(try recover(disk).entries == entries(1...40))
    }

    @Test("P32: a failed sync in the background makes the log unusable")
    func failure() throws {
        let disk = MemoryDisk()
        let (log, _) = try open(disk, options: small(zeroAheadBytes: 0))
        log.use(DeferredWriter(disk))
        try log.append(entries: [entry(1)])
        try #require(try log.startSync())
        disk.setFaults { operation, _, _ in operation == .sync ? .system(code: 5, message: "I/O error") : nil }
        #expect(throws: LogError.self) { try log.finishSync() }
        disk.setFaults(nil)
        #expect(throws: LogError.self) { try log.startSync() }
        #expect(throws: LogError.self) { try log.sync() }
    }

    @Test("a batch that lacked space in the background is written again by sync")
    func noSpace() throws {
        let disk = MemoryDisk()
        let (log, _) = try open(disk, options: small(zeroAheadBytes: 0))
        log.use(DeferredWriter(disk))
        try log.append(entries: [entry(1)])
        try #require(try log.startSync())
        disk.setFaults { operation, _, _ in operation == .write ? .noSpace : nil }
        #expect(throws: LogError.self) { try log.finishSync() }
        disk.setFaults(nil)
        #expect(try !log.startSync())
        try log.sync()
        disk.crash { _ in false }
        #expect(try recover(disk).entries == [entry(1)])
    }

    #if os(Linux)
        private static func withRealLog<Result>(
            _ body: (PosixDisk, WriteAheadLog, DirectWriter?) throws -> Result
        ) throws -> Result {
            let temporary = TemporaryDirectory()
            let signal = try EventCounter()
            defer { signal.descriptor.close() }
            let disk = try PosixDisk(directory: temporary.path, createIfMissing: true)
            let (log, _) = try open(disk, options: small(segmentSizeBytes: 256 << 10, zeroAheadBytes: 32 << 10))
            return try body(disk, log, DirectWriter(for: log, signal: signal))
        }

        @Test(
            "direct and ordinary writes of all sizes are recovered from a real disk",
            .enabled("this file system has no direct writes") { try withRealLog { _, _, writer in writer != nil } }
        )
        func realDisk() throws {
            var random = TestRandom.seeded()
            try Self.withRealLog { disk, log, writer in
                log.use(try #require(writer))
                let all = (1...100).map { entry($0, payloadBytes: .random(in: 1...16_000, using: &random)) }
                var started = 0
                for entry in all {
                    if log.isSyncing { try log.finishSync() }
                    try log.append(entries: [entry])
                    if try log.startSync() { started += 1 } else { try log.sync() }
                }
                #expect(started > 20 && log.segmentCount > 1)
                // Closing waits for the last write.
                log.close()
                #expect(try recover(disk).entries == all)
            }
        }
    #endif
}
