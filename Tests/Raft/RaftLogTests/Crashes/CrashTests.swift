import ConclaveRaftLog
import ConclaveTestSupport
import Foundation
import RaftCore
import Testing

@Suite("Crashes", .admitted(.computing))
struct CrashTests {
    /// A script to explore.
    struct History: CustomTestStringConvertible, Sendable {
        let seed: UInt64
        let focus: ScriptFocus

        init(seed: UInt64, focus: ScriptFocus) {
            self.seed = seed
            self.focus = focus
        }

        /// A history whose focus follows from its seed.
        init(seed: UInt64) {
            let focuses = ScriptFocus.allCases
            self.init(seed: seed, focus: focuses[Int(seed % UInt64(focuses.count))])
        }

        /// A new history of this focus.
        init(focus: ScriptFocus) {
            let focuses = ScriptFocus.allCases
            let number = UInt64(focuses.firstIndex(of: focus) ?? 0)
            self.init(seed: .random(in: 1...UInt64(UInt32.max)) * UInt64(focuses.count) + number, focus: focus)
        }

        /// The histories that the environment selects: one by its seed, or a number of new ones. Otherwise `histories`.
        static func chosen(or histories: [History], kept: [History]) -> [History] {
            if let seed = TestSettings.seed { return [kept.first { $0.seed == seed } ?? History(seed: seed)] }
            guard let count = TestSettings.seedCount else { return histories }
            return (0..<count).map { History(focus: ScriptFocus.allCases[Int($0) % ScriptFocus.allCases.count]) }
        }

        var testDescription: String { "\(focus.rawValue) \(seed)" }

        func explore(operationsPerCut distance: Int = 1) -> (violations: [String], census: CrashCensus) {
            var generator = TestRandom(seed: seed)
            var exploration = CrashExploration(script: makeScript(seed: seed, focus: focus), focus: focus)
            exploration.operationsPerCut = distance
            return (exploration.run(generator: &generator), exploration.census)
        }
    }

    /// Scripts that found a bug once.
    static let kept: [History] = [
        // Both remove a segment whose last entries were replaced after the next segment had started.
        History(seed: 4_003_176_801, focus: .mixed), History(seed: 1_010_924_480, focus: .mixed),
        // A crash right after the header of a new segment was written. After the restart a different batch follows.
        History(seed: 3_143_700_556, focus: .replacing),
        // The rest of a torn batch in a recycled segment looked like the start of another one.
        History(seed: 2_473_412_982, focus: .mixed),
    ]

    static let histories = History.chosen(
        or: kept + [History(seed: .random(in: 1...UInt64(UInt32.max)))],
        kept: kept
    )

    @Test("P8, P9, P29, P35: a power failure at any operation loses nothing acknowledged", arguments: histories)
    func everyCut(history: History) {
        // Recovery returns what was acknowledged, or that and the whole interrupted step.
        let (violations, census) = history.explore(operationsPerCut: testSize(quick: 7, full: 1))
        let report = violations.prefix(3).joined(separator: "\n")
        #expect(violations.isEmpty, "\(repeatCommand(seed: history.seed))\n\(report)")
        print("\(history.testDescription): \(census)")
    }

    @Test(
        "a power failure loses nothing acknowledged from padded frames",
        arguments: [ScriptFocus.recycling, .restarting]
    )
    func paddedFrames(focus: ScriptFocus) {
        var generator = TestRandom.seeded()
        var options = small(segmentSizeBytes: 12 << 10)
        options.smallBatchBytes = 2 << 10
        let script = makeScript(seed: generator.next(), focus: focus)
        var exploration = CrashExploration(script: script, focus: focus, options: options)
        exploration.syncsInBackground = true
        exploration.operationsPerCut = testSize(quick: 7, full: 1)
        #expect(exploration.run(generator: &generator) == [])
    }

    @Test("the explorations include every kind of crash")
    func everyKind() {
        var census = CrashCensus()
        for focus in ScriptFocus.allCases {
            let history = History(seed: 2, focus: focus)
            let (violations, met) = history.explore(operationsPerCut: 5)
            #expect(violations.isEmpty, "\(history.testDescription)\n\(violations.prefix(3).joined(separator: "\n"))")
            census.add(met)
            // The quick size ends as soon as it has met each kind often enough.
            let hasMetAll = CrashCensus.Kind.allCases.allSatisfy { (census.counts[$0] ?? 0) > 2 }
            if testSize(quick: hasMetAll, full: false) { break }
        }
        print(census)
        for kind in CrashCensus.Kind.allCases { #expect(census.counts[kind] ?? 0 > 2, "\(kind): \(census)") }
    }

    @Test("a segment whose first batch never arrived accepts a different one")
    func batchNeverArrived() throws {
        for isReplacing in [false, true] {
            let disk = MemoryDisk()
            let options = small(zeroAheadBytes: 0)
            let (log, _) = try open(disk, options: options)
            try log.append(hardState: vote(1, 1), entries: entries(1...10, payloadBytes: 300))
            try log.sync()
            // Only the header of the next segment is written.
            let second = disk.segmentName(2)
            disk.setFaults { operation, name, _ in
                operation == .write && name == second ? .system(code: 5, message: "I/O error") : nil
            }
            try log.append(
                hardState: vote(2, 2),
                entries: entries(isReplacing ? 6...9 : 11...14, term: 2, payloadBytes: 300)
            )
            #expect(throws: LogError.self) { try log.sync() }
            log.close()
            disk.setFaults(nil)
            disk.crash { _ in true }
            #expect(try disk.list().contains(second))

            let (again, recovered) = try open(disk, options: options)
            #expect(recovered.hardState == vote(1, 1) && recovered.state.lastIndex == LogIndex(10))
            try again.append(entries: entries(11...12))
            try again.sync()
            try again.adopt(writeSnapshot(LogPosition(index: LogIndex(11), term: Term(1)), disk), replacingLog: false)
            try again.removeOldSegments(keeping: .none)
            #expect(again.segmentCount == 1)
            again.close()
            let last = try recover(disk, options: options)
            #expect(last.hardState == vote(1, 1) && last.entries == entries(11...12))
        }
    }

    private final class SyncSkippingDisk: ForwardingDisk, @unchecked Sendable {
        override func sync(_ file: DiskFile) throws(DiskError) {}
    }

    private final class DirectorySyncSkippingDisk: ForwardingDisk, @unchecked Sendable {
        override func syncDirectory() throws(DiskError) {}
    }

    private final class CutSkippingDisk: ForwardingDisk, @unchecked Sendable {
        // Removing a torn batch is the only write of zeros if no zeros are written ahead.
        override func write(_ file: DiskFile, at offset: Int, _ bytes: UnsafeRawBufferPointer) throws(DiskError) {
            if bytes.contains(where: { $0 != 0 }) { try base.write(file, at: offset, bytes) }
        }
    }

    @Test("the exploration finds missing syncs and remains of torn writes")
    func plantedBugs() {
        let wraps: [(MemoryDisk) -> any Disk] = [
            { SyncSkippingDisk($0) }, { DirectorySyncSkippingDisk($0) }, { CutSkippingDisk($0) },
        ]
        for wrap in wraps {
            var generator = TestRandom(seed: 1)
            let options = small(segmentSizeBytes: 7 << 10, zeroAheadBytes: 0)
            var exploration = CrashExploration(script: makeScript(seed: 1, steps: 20), options: options, wrap: wrap)
            #expect(!exploration.run(generator: &generator).isEmpty)
        }
    }

    @Test("a torn last batch is removed, reported and never comes back")
    func tornTailStaysGone() throws {
        let disk = MemoryDisk()
        let (log, _) = try open(disk, options: small(zeroAheadBytes: 0))
        try log.append(hardState: vote(1, 1), entries: entries(1...2))
        try log.sync()
        disk.cutPower(atOperation: disk.operationCount + 1)
        try log.append(entries: entries(3...12, payloadBytes: 200))
        #expect(throws: LogError.self) { try log.sync() }
        // Keeps all sectors of the batch except the second one.
        disk.crash { $0 != 1 }
        let (again, recovered) = try open(disk, options: small(zeroAheadBytes: 0))
        let torn = try #require(recovered.tornTail)
        #expect(recovered.entries == entries(1...2))
        #expect(torn.file == "segment-0000000000000001.wal")
        #expect(torn.entries == LogIndex(3)...LogIndex(12))
        #expect("\(torn)".contains("entries i3 to i12"))
        for index in 3...8 {
            try again.append(entries: [entry(index, term: 2, payloadBytes: 8)])
            try again.sync()
            let crashed = disk.copy()
            crashed.crash { _ in false }
            let now = try recover(crashed)
            #expect(now.entries == entries(1...2) + entries(3...index, term: 2, payloadBytes: 8))
            #expect(now.tornTail == nil)
        }
    }

    /// A log with one entry, then a torn batch. Its value contains batches of another log, at offsets where recovery
    /// searches for frames.
    private func tornLookAlike(ofIncarnation incarnation: UInt64) throws -> MemoryDisk {
        let options = small(segmentSizeBytes: 64 << 10, zeroAheadBytes: 0)
        let foreign = MemoryDisk()
        var other = identity
        other.incarnation = incarnation
        let (source, _) = try open(foreign, other, options: options)
        for index in 1...6 {
            try source.append(entries: [entry(index)])
            try source.sync()
        }
        let batches = try #require(foreign.contents(of: "segment-0000000000000001.wal"))[4096...]

        let disk = MemoryDisk()
        let (log, _) = try open(disk, options: options)
        try log.append(entries: [entry(1)])
        try log.sync()
        disk.cutPower(atOperation: disk.operationCount + 1)
        let value = [UInt8](repeating: 1, count: 512) + batches
        try log.append(entries: [LogEntry(term: Term(1), index: LogIndex(2), kind: .command, payload: value)])
        #expect(throws: LogError.self) { try log.sync() }
        disk.crash { $0 > 0 }
        return disk
    }

    @Test("a value that looks like a later batch does not turn a torn batch into corruption")
    func lookAlikeValue() throws {
        let recovered = try recover(tornLookAlike(ofIncarnation: 78))
        #expect(recovered.entries == [entry(1)])
        #expect(recovered.tornTail != nil)
        // The seed of the checksums makes the difference: batches of the same log would prove corruption.
        #expect(throws: LogError.self) { try recover(tornLookAlike(ofIncarnation: 77)) }
    }
}
