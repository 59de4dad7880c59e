import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore
import Testing

@Suite("Lost, shortened and outdated files", .admitted(.computing)) struct LostFileTests {
    private let disk = MemoryDisk()

    /// Writes each entry as one batch. Returns a copy of the disk from before every fifth one.
    @discardableResult
    private func write(_ indexes: ClosedRange<Int>, term: Int = 1, to log: WriteAheadLog) throws -> [MemoryDisk] {
        var copies: [MemoryDisk] = []
        for index in indexes {
            if index.isMultiple(of: 5) { copies.append(disk.copy()) }
            try log.append(hardState: vote(term, 2), entries: [entry(index, term: term, payloadBytes: 200)])
            try log.sync()
            try log.allocateSpareSegment()
        }
        return copies
    }

    private func reopen(_ disk: MemoryDisk, _ policy: WriteAheadLog.IfEndIsLost) throws(LogError) -> Recovered {
        try WriteAheadLog.open(
            disk: disk,
            identity: identity,
            ifMissing: .create,
            ifEndIsLost: policy,
            options: small()
        )
        .recovered
    }

    private func content(of name: String, on disk: MemoryDisk) throws -> [UInt8]? {
        guard let bytes = disk.contents(of: name) else { return nil }
        let file = try disk.open(name)
        defer { disk.close(file) }
        return try bytes + [UInt8](repeating: 0, count: disk.size(of: file) - bytes.count)
    }

    private func takeSnapshot(of log: WriteAheadLog) throws {
        let writer = try log.snapshotFiles.write(at: LogPosition(index: log.lastIndex, term: Term(1)))
        try log.adopt(writer.finish(configuration: [], sessions: []), replacingLog: false)
        try log.removeOldSegments(keeping: .none)
    }

    private func newestSegment() throws -> String { try #require(try disk.list().last { $0.hasPrefix("segment-") }) }

    @Test("P34: a fault of any one file loses nothing, or is refused with its name", arguments: [true, false], 0...3)
    func eachFile(isKilled: Bool, rounds: Int) throws {
        let (log, _) = try open(disk)
        var copies = try write(1...6, to: log)
        for round in 0..<rounds {
            if round > 0 { try takeSnapshot(of: log) }
            copies += try write((7 + 30 * round)...(36 + 30 * round), to: log)
        }
        if isKilled { disk.kill() }
        log.markEndAndClose()
        let newest = try newestSegment()
        for name in try disk.list() {
            let whole = try #require(try content(of: name, on: disk))
            let boundaries = name == newest ? disk.batches(of: name).map(\.lowerBound) : []
            let sizes = boundaries + stride(from: 0, to: whole.count, by: whole.count / 19 + 1)
            var faults: [[UInt8]?] = [nil] + sizes.map { Array(whole[..<$0]) }
            // After a crash, no other file knows the last batches.
            if !isKilled || name != newest { faults += try copies.map { try content(of: name, on: $0) } }
            for fault in faults {
                let damaged = disk.copy()
                if let fault { damaged.install(name, fault) } else { try damaged.remove(name) }
                do throws(LogError) {
                    let recovered = try reopen(damaged, .refuse)
                    #expect(recovered.entries.last?.index == log.lastIndex, "\(name), \(fault?.count ?? -1) bytes")
                } catch {
                    #expect("\(error)".contains(name) && "\(error)".contains("restore a backup"))
                    damaged.install(name, whole)
                    #expect(try reopen(damaged, .refuse).entries.last?.index == log.lastIndex)
                }
            }
        }
    }

    @Test("an older copy is refused over newer files, and its salvage invents no vote")
    func olderCopy() throws {
        let (log, _) = try open(disk)
        try write(1...2, to: log)
        let older = disk.copy()
        try write(3...3, term: 4, to: log)
        log.markEndAndClose()
        for name in try older.list() { disk.install(name, try content(of: name, on: older) ?? []) }
        let error = #expect(throws: LogError.self) { try recover(disk) }
        #expect(error?.description.contains("lacks its last writes") == true)
        #expect(try reopen(disk, .salvage).hardState == vote(1, 2))
        #expect(try recover(older).entries.count == 2)
    }

    @Test("a refusal for a lost file offers a recovery exactly if that works", arguments: [3, 45], [true, false])
    func wayOut(count: Int, hasSnapshot: Bool) throws {
        let (log, _) = try open(disk)
        try write(1...count, to: log)
        if hasSnapshot { try takeSnapshot(of: log) }
        log.markEndAndClose()
        for name in try disk.list() {
            for sizeBytes in [nil, 0, 8192] {
                let damaged = disk.copy()
                if let sizeBytes { damaged.install(name, [], sizeBytes: sizeBytes) } else { try damaged.remove(name) }
                do throws(LogError) { _ = try recover(damaged) } catch {
                    let names = try? damaged.list()
                    let remains = LogRemains(on: damaged)
                    #expect(!remains.isIntact && (try? damaged.list()) == names)
                    let works = (try? SalvagedLog(disk: damaged, identity: identity)) != nil
                    #expect(works || !remains.isRecoverable)
                    #expect("\(error)".contains(name) && "\(error)".contains("conclave recover") == works)
                    if name == (try newestSegment()) { #expect(works == (hasSnapshot || count > 3)) }
                }
            }
        }
    }

    @Test("a segment that a full disk has shortened and filled opens with its older mark")
    func shortenedByLog() throws {
        let disk = MemoryDisk(medium: DiskMedium(sectorBytes: 4096, copiesOnWrite: false))
        let options = small(segmentSizeBytes: 64 << 10)
        let (log, _) = try open(disk, options: options)
        try log.startFittedSegment()
        disk.setFaults { operation, _, _ in operation == .rename || operation == .create ? .noSpace : nil }
        #expect(try log.freeSpace(forSnapshotBytes: 1))
        #expect(throws: LogError.self) {
            for term in 1...16 {
                try log.append(hardState: vote(term))
                try log.sync()
            }
        }
        log.close()
        disk.setFaults(nil)
        #expect(try recover(disk, options: options).hardState == vote(8))
    }

    @Test("a salvage returns what is left, and the log is still refused", arguments: [nil, 0, 4200])
    func salvage(sizeBytes: Int?) throws {
        let (log, _) = try open(disk)
        try write(1...20, to: log)
        log.markEndAndClose()
        let name = try newestSegment()
        let whole = try #require(disk.contents(of: name))
        if let sizeBytes { disk.install(name, Array(whole[..<sizeBytes])) } else { try disk.remove(name) }
        let recovered = try reopen(disk, .salvage)
        #expect(recovered.lostEnd?.file == name && recovered.entries == entries(1...13, payloadBytes: 200))
        #expect(throws: LogError.self) { try reopen(disk, .refuse) }
    }

    @Test("a salvage returns the snapshot if the only segment is lost", arguments: [true, false])
    func onlySnapshot(isEmptied: Bool) throws {
        let (log, _) = try open(disk)
        try write(1...3, to: log)
        try takeSnapshot(of: log)
        log.markEndAndClose()
        let name = try newestSegment()
        if isEmptied { disk.install(name, []) } else { try disk.remove(name) }
        let salvaged = try SalvagedLog(disk: disk, identity: identity)
        #expect(salvaged.recovered.snapshot == log.snapshot && salvaged.recovered.lostEnd?.file == name)
        #expect(throws: DiskError.self) { try disk.lock() }
        salvaged.close()
        _ = try disk.lock()
    }

    @Test("a mark of format 1 is written, and stays true if the log grows without it")
    func format() throws {
        let mark = "END-1-4d-1-2000-4-3-2-2"
        let (log, _) = try open(disk)
        try write(1...3, term: 2, to: log)
        log.markEndAndClose()
        #expect(try disk.list().filter(WriteAheadLog.isEndMark) == [mark])
        try write(4...40, term: 2, to: open(disk).log)
        try disk.removeMark()
        disk.install(mark, [])
        // A recovery by that release leaves the mark of another incarnation.
        disk.install("END-1-4c-9-2000-99-98-2-2", [])
        #expect(try recover(disk).entries.count == 40)
        #expect(try disk.list().filter(WriteAheadLog.isEndMark) == ["END-1-4d-4-2000-29-28-2-2"])
    }
}
