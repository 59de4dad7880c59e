import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore
import Testing

@Suite("Segments that grow with the load", .admitted(.computing)) struct SegmentSizeTests {
    private static let smallest = 32 << 10
    private static let largest = 256 << 10

    private let disk = MemoryDisk()
    private let fixed = small(segmentSizeBytes: largest, zeroAheadBytes: 0)
    private var growing: WriteAheadLog.Options {
        var options = fixed
        options.smallestSegmentBytes = Self.smallest
        return options
    }

    /// Writes each entry as one batch, and provides the spare as a server does.
    private func write(_ count: Int, of payloadBytes: Int, to log: WriteAheadLog) throws {
        for _ in 0..<count {
            let next = Int(log.lastIndex.rawValue) + 1
            try log.append(hardState: vote(1), entries: [entry(next, payloadBytes: payloadBytes)])
            try log.sync()
            try log.allocateSpareSegment()
        }
    }

    private func compact(_ log: WriteAheadLog, stateBytes: Int = 0) throws {
        let writer = try log.snapshotFiles.write(at: LogPosition(index: log.lastIndex, term: Term(1)))
        try [UInt8](repeating: 1, count: stateBytes).withUnsafeBytes { try writer.write($0) }
        try log.adopt(writer.finish(configuration: [], sessions: []), replacingLog: false)
        try log.removeOldSegments(keeping: .none)
    }

    private func sizes(_ prefix: String = "") throws -> [Int] {
        try disk.list().filter { $0.hasPrefix(prefix) && $0.hasSuffix(".wal") }.map { name in
            let file = try disk.open(name)
            defer { disk.close(file) }
            return try disk.size(of: file)
        }
    }

    @Test("small batches keep small files, and reuse all that a snapshot frees")
    func quiet() throws {
        let (log, _) = try open(disk, options: growing)
        try write(1000, of: 24, to: log)
        let before = try sizes()
        #expect(before.count > 4 && before.allSatisfy { $0 == Self.smallest })
        for _ in 0..<3 {
            try compact(log)
            #expect(try sizes() == before)
            try write(500, of: 24, to: log)
        }
    }

    @Test("large batches double the segments up to the limit, and small ones halve them")
    func busy() throws {
        let (log, _) = try open(disk, options: growing)
        try write(200, of: 4000, to: log)
        #expect(try sizes("segment-").map { $0 >> 10 }.starts(with: [32, 32, 64, 128, 256, 256]))
        try write(7000, of: 24, to: log)
        try compact(log)
        #expect(try Set(sizes()) == [Self.smallest])
    }

    @Test("segments grow to twice the snapshot, which needs their space on a full disk")
    func largeState() throws {
        let (log, _) = try open(disk, options: growing)
        try write(1, of: 24, to: log)
        try compact(log, stateBytes: 50_000)
        try write(3000, of: 24, to: log)
        #expect(try sizes("segment-").last == 128 << 10)
    }

    @Test("segments grow with a state that has had no snapshot yet")
    func growingState() throws {
        let (log, _) = try open(disk, options: growing)
        log.stateBytes = 50_000
        try write(3000, of: 24, to: log)
        #expect(try sizes("segment-").last == 128 << 10)
    }

    @Test("on a nearly full disk, a batch that is larger than the spare gets its space")
    func largeBatch() throws {
        let (log, _) = try open(disk, options: growing)
        try write(1, of: 24, to: log)
        disk.setCapacity(try sizes().reduce(0, +) + Self.smallest + (8 << 10))
        try write(1, of: 50_000, to: log)
        #expect(log.lastIndex == LogIndex(2))
    }

    // Old logs have segments of one size.
    @Test("a log changes between growing and fixed segments, and keeps its entries")
    func rollback() throws {
        for options in [growing, fixed, growing, fixed] {
            let (log, _) = try open(disk, options: options)
            try write(40, of: 4000, to: log)
            log.close()
        }
        #expect(try recover(disk, options: fixed).entries == entries(1...160, payloadBytes: 4000))
    }

    @Test("a power failure loses nothing acknowledged while segments grow", arguments: [ScriptFocus.recycling, .mixed])
    func crashes(focus: ScriptFocus) {
        var generator = TestRandom.seeded()
        var options = small(segmentSizeBytes: 20 << 10)
        options.smallestSegmentBytes = 5 << 10
        let script = makeScript(seed: generator.next(), focus: focus)
        var exploration = CrashExploration(script: script, focus: focus, options: options)
        exploration.operationsPerCut = testSize(quick: 7, full: 1)
        #expect(exploration.run(generator: &generator) == [])
    }
}
