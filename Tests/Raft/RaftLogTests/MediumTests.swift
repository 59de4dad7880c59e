import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore
import Testing

@Suite("Physical sectors, and file systems that copy on write", .admitted(.computing)) struct MediumTests {
    private let options = small(segmentSizeBytes: 64 << 10, zeroAheadBytes: 8 << 10)

    private func write(_ indexes: ClosedRange<Int>, to log: WriteAheadLog, acknowledged: inout Int) throws {
        for index in indexes {
            try log.append(hardState: vote(1), entries: [entry(index)])
            if try log.startSync() { try log.finishSync() } else { try log.sync() }
            acknowledged = index
        }
    }

    /// A log whose entries share sectors, as in unpadded segments.
    private func oldLog(on medium: DiskMedium, entries count: Int = 3) throws -> MemoryDisk {
        let old = MemoryDisk()
        let disk = MemoryDisk(medium: medium)
        var acknowledged = 0
        try write(1...count, to: open(old, options: options).log, acknowledged: &acknowledged)
        for name in try old.list() {
            let sizeBytes = name.hasSuffix(".wal") ? options.segmentSizeBytes : nil
            disk.install(name, old.contents(of: name) ?? [], sizeBytes: sizeBytes)
        }
        return disk
    }

    @Test("P33: a power failure that destroys sectors loses no acknowledged entry", arguments: [false, true])
    func destroyedSectors(isInBackground: Bool) throws {
        let start = try oldLog(on: DiskMedium(sectorBytes: 4096))
        var operation = start.operationCount
        var acknowledged = 3
        while acknowledged < 8 {
            let disk = start.copy()
            disk.cutPower(atOperation: operation)
            operation += 1
            acknowledged = 3
            // With a restart in between, which must not rewrite the last batch.
            for indexes in [4...6, 7...8] {
                guard let log = try? open(disk, options: options).log else { break }
                if isInBackground { log.use(DeferredWriter(disk)) }
                try? write(indexes, to: log, acknowledged: &acknowledged)
                log.close()
            }
            disk.crash { _ in false }
            let found = try recover(disk, options: options).entries
            #expect(found.starts(with: entries(1...acknowledged)), "operation \(operation)")
        }
    }

    @Test("an old log continues on a full disk without a spare segment", arguments: [false, true], [false, true])
    func oldLogOnFullDisk(isTorn: Bool, isInBackground: Bool) throws {
        let disk = try oldLog(on: DiskMedium(sectorBytes: 4096))
        if isTorn { try #require(try LogDamage.tornTail.inflict(on: disk)) }
        disk.setFaults { operation, _, _ in operation == .reserve ? .noSpace : nil }
        let (log, recovered) = try open(disk, options: options)
        #expect((recovered.tornTail != nil) == isTorn)
        if isInBackground { log.use(DeferredWriter(disk)) }
        var acknowledged = 0
        if !isInBackground {
            try log.append(hardState: vote(1))
            #expect(try log.syncHardState())
        }
        try write(4...5, to: log, acknowledged: &acknowledged)

        // Only the first batch has shared a sector, so destroying the next one loses nothing.
        disk.cutPower(atOperation: disk.operationCount + 1)
        try? write(6...6, to: log, acknowledged: &acknowledged)
        log.close()
        disk.crash { _ in false }
        #expect(try recover(disk, options: options).entries == entries(1...5))
    }

    @Test("an old log that reaches into the reserve for votes takes entries on a full disk")
    func oldLogNearItsEnd() throws {
        let (probe, _) = try open(MemoryDisk(), options: options)
        var count = 0
        while probe.sizeBytes < 50 << 10 { try write(count + 1...count + 1, to: probe, acknowledged: &count) }
        let disk = try oldLog(on: DiskMedium(sectorBytes: 4096), entries: count)
        disk.setFaults { operation, _, _ in operation == .reserve ? .noSpace : nil }
        let (log, _) = try open(disk, options: options)
        try write(count + 1...count + 2, to: log, acknowledged: &count)
        #expect(log.segmentCount == 1)
        log.close()
        #expect(try recover(disk, options: options).entries == entries(1...count))
    }

    @Test("after a torn batch, a full disk that copies on write needs a new segment")
    func tornBatchWithoutSpare() throws {
        let disk = try oldLog(on: DiskMedium(sectorBytes: 4096, copiesOnWrite: true))
        try #require(try LogDamage.tornTail.inflict(on: disk))
        disk.setCapacity(0)
        let (log, _) = try open(disk, options: options)
        try log.append(entries: [entry(4)])
        #expect(throws: LogError.self) { try log.sync() }
        disk.setCapacity(nil)
        try log.sync()
        log.close()
        #expect(try recover(disk, options: options).entries == entries(1...4))
    }

    @Test("P32: a batch whose sync has failed is written again at the next start")
    func failedSync() throws {
        let disk = MemoryDisk(medium: DiskMedium(sectorBytes: 4096))
        let (log, _) = try open(disk, options: options)
        try log.append(hardState: vote(1), entries: [entry(1)])
        disk.setFaults { operation, _, _ in operation == .sync ? .system(code: 5, message: "I/O error") : nil }
        #expect(throws: LogError.self) { try log.sync() }
        log.close()
        disk.setFaults(nil)
        #expect(try recover(disk, options: options).entries == [entry(1)])
        disk.crash { _ in false }
        #expect(try recover(disk, options: options).entries == [entry(1)])
    }

    @Test("on a full disk that copies on write, a log opens and fills its reserved space", arguments: [false, true])
    func copyOnWrite(isTorn: Bool) throws {
        let disk = MemoryDisk(medium: DiskMedium(sectorBytes: 4096, copiesOnWrite: true))
        var acknowledged = 0
        var (log, _) = try open(disk, options: options)
        try write(1...2, to: log, acknowledged: &acknowledged)
        try log.allocateSpareSegment()
        log.close()
        if isTorn { try #require(try LogDamage.tornTail.inflict(on: disk)) }
        disk.setCapacity(0)
        (log, _) = try open(disk, options: options)
        try write(3...10, to: log, acknowledged: &acknowledged)
        log.close()
        #expect(try recover(disk, options: options).entries == entries(1...10))
    }

    @Test("a power failure while the last segment is shortened or extended loses nothing")
    func shortenedSegment() throws {
        var offset = 0
        var isComplete = false
        while !isComplete {
            let disk = MemoryDisk(medium: DiskMedium(sectorBytes: 4096))
            let (log, _) = try open(disk, options: options)
            var count = 0
            while log.segmentCount == 1 { try write(count + 1...count + 1, to: log, acknowledged: &count) }
            disk.setFaults { operation, _, _ in operation == .create ? .noSpace : nil }
            #expect(try !log.freeSpace(forSnapshotBytes: options.segmentSizeBytes / 2))
            disk.cutPower(atOperation: disk.operationCount + offset)
            offset += 1
            do {
                let hasFreed = try log.freeSpace(forSnapshotBytes: 1)
                while !log.isNearItsEnd { try write(count + 1...count + 1, to: log, acknowledged: &count) }
                let hasExtended = try log.extendAhead()
                try write(count + 1...count + 2, to: log, acknowledged: &count)
                #expect(hasFreed && hasExtended && log.segmentCount == 2)
                isComplete = true
            } catch {
                try #require(offset < 200, "\(error)")
            }
            log.close()
            disk.setFaults(nil)
            disk.crash { _ in false }
            #expect(try recover(disk, options: options).entries.starts(with: entries(1...count)), "\(offset)")
        }
    }
}
