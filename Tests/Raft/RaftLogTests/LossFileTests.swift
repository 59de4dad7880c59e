import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore
import Testing

/// The file `LOST` (rule P34).
@Suite("Known losses", .admitted(.computing))
struct LossFileTests {
    private static let options = small(segmentSizeBytes: 4096 + 400, zeroAheadBytes: 0)
    private static let lost = LogPosition(index: LogIndex(90), term: Term(2))

    private func hardState(lost: LogPosition?) -> RaftHardState {
        var state = vote(2, 3)
        state.lost = lost
        return state
    }

    @Test("a known loss survives crashes, removed segments and new snapshots")
    func outlives() throws {
        let disk = MemoryDisk()
        let (log, _) = try open(disk, options: Self.options)
        try log.append(hardState: hardState(lost: Self.lost), entries: entries(1...3))
        try log.sync()
        let writer = try log.snapshotFiles.write(at: LogPosition(index: LogIndex(40), term: Term(2)))
        let sealed = try writer.finish(configuration: [], sessions: [])
        try log.adopt(sealed, replacingLog: true)
        for index in 41...60 {
            try log.append(entries: [entry(index, term: 2)])
            try log.sync()
        }
        try log.removeOldSegments(keeping: .none)
        log.close()
        disk.crash { _ in false }
        #expect(try recover(disk, options: Self.options).hardState == hardState(lost: Self.lost))

        let (again, _) = try open(disk, options: Self.options)
        try again.append(hardState: hardState(lost: nil))
        try again.sync()
        again.close()
        disk.crash { _ in false }
        #expect(try recover(disk, options: Self.options).hardState == hardState(lost: nil))
        #expect(try !disk.list().contains { $0.hasPrefix("LOST") })
    }

    @Test("a loss is durable before anything that is appended after it")
    func powerCuts() throws {
        let prepared = MemoryDisk()
        let (log, _) = try open(prepared, options: Self.options)
        try log.append(hardState: vote(2, 3), entries: entries(1...3))
        try log.sync()
        log.close()
        for operation in 0..<40 {
            let disk = prepared.copy()
            let (log, _) = try open(disk, options: Self.options)
            disk.cutPower(atOperation: disk.operationCount + operation)
            try? log.append(hardState: hardState(lost: Self.lost), entries: [entry(4, term: 2)])
            let isDone = (try? log.sync()) != nil
            log.close()
            disk.crash { _ in false }
            let recovered = try recover(disk, options: Self.options)
            if isDone || recovered.entries.count == 4 { #expect(recovered.hardState.lost == Self.lost) }
        }
    }

    @Test("a loss that cannot be written for lack of space is written by the next sync")
    func shortages() throws {
        let disk = MemoryDisk()
        let (log, _) = try open(disk, options: Self.options)
        let larger = LogPosition(index: LogIndex(95), term: Term(2))
        let shortages: [(LogPosition?, DiskError.Operation, DiskError.Cause)] = [
            (Self.lost, .create, .tooManyOpenFiles), (larger, .syncDirectory, .noSpace),
            (nil, .syncDirectory, .noSpace),
        ]
        for (lost, failing, cause) in shortages {
            disk.setFaults { operation, _, _ in operation == failing ? cause : nil }
            try log.append(hardState: hardState(lost: lost))
            #expect(throws: LogError.self) { try log.sync() }
            disk.setFaults(nil)
            try log.sync()
            let copy = disk.copy()
            copy.crash { _ in false }
            #expect(try recover(copy, options: Self.options).hardState == hardState(lost: lost))
        }
        log.close()
    }

    @Test("a damaged loss file says that something was lost, but not how much")
    func damaged() throws {
        let disk = MemoryDisk()
        let (log, _) = try open(disk, options: Self.options)
        try log.append(hardState: hardState(lost: Self.lost))
        try log.sync()
        log.close()
        disk.flipBit(of: "LOST", byte: 40, bit: 1)
        let lost = try #require(try recover(disk, options: Self.options).hardState.lost)
        #expect(lost.index > Self.lost.index && lost.term == Term(2))
    }
}
