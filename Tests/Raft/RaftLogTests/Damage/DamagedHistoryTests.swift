import ConclaveRaftLog
import ConclaveTestSupport
import Foundation
import RaftCore
import Testing

@Suite("Damaged histories", .admitted(.computing))
struct DamagedHistoryTests {
    private enum Outcome: String, CaseIterable {
        case harmless, cutAsTorn, repaired, refused
    }

    private static let options = small(segmentSizeBytes: 7 << 10)

    /// Several batches are lost, and with them the fact that they had replaced earlier entries.
    static let kept = CrashTests.History(seed: 1_833_376_457, focus: .restarting)

    static let histories = CrashTests.History.chosen(
        or: [kept] + ScriptFocus.allCases.map { CrashTests.History(focus: $0) },
        kept: [kept]
    )

    @Test("P34: a flipped bit or lost sector is harmless, repaired or refused", arguments: histories)
    func anyDamage(history: CrashTests.History) throws {
        var generator = TestRandom(seed: history.seed)
        let exploration = CrashExploration(
            script: makeScript(seed: history.seed, focus: history.focus, steps: 80),
            options: Self.options
        )
        let disk = MemoryDisk()
        let promise = exploration.play(exploration.script, on: disk)
        let segments = try disk.list().filter { $0.hasPrefix("segment-") }
        var outcomes: [Outcome: Int] = [:]
        for round in 0..<200 {
            let damaged = disk.copy()
            let name = try #require(segments.randomElement(using: &generator))
            let place = damage(damaged, name, &generator)
            let said = "\(place) of \(name), round \(round)\n\(repeatCommand(seed: history.seed))"
            do throws(LogError) {
                let outcome = try judge(damaged, promise, said)
                outcomes[outcome, default: 0] += 1
            } catch .lostEnd(let loss) {
                #expect(loss.file == name, "\(said)")
                outcomes[.refused, default: 0] += 1
            } catch {
                guard case .corrupt = error, error.description.contains("Keep the directory for repair") else {
                    Issue.record("\(error), \(said)")
                    continue
                }
                outcomes[.refused, default: 0] += 1
            }
        }
        print(
            history.testDescription,
            Outcome.allCases.map { "\($0.rawValue) \(outcomes[$0] ?? 0)" }.joined(separator: ", ")
        )
    }

    /// Flips one bit or sets a whole sector to zero. Returns where.
    private func damage(_ disk: MemoryDisk, _ name: String, _ generator: inout TestRandom) -> String {
        var bytes = disk.contents(of: name) ?? []
        let inHeader = Int.random(in: 0..<10, using: &generator) == 0
        let byte = Int.random(in: inHeader ? 0..<140 : 4096..<max(bytes.count, 4097), using: &generator)
        let sector = byte / 512 * 512
        // The last batch is indistinguishable from one that was never written if it reads as zeros.
        if Bool.random(using: &generator) || sector + 512 > lastFrame(bytes) {
            disk.flipBit(of: name, byte: byte, bit: Int.random(in: 0..<8, using: &generator))
            return "byte \(byte)"
        }
        for place in sector..<sector + 512 { bytes[place] = 0 }
        disk.install(name, bytes, sizeBytes: Self.options.segmentSizeBytes)
        return "sector at \(sector)"
    }

    /// The offset of a segment's last batch.
    private func lastFrame(_ bytes: [UInt8]) -> Int {
        func word(_ offset: Int, _ size: Int = 8) -> UInt64 {
            (0..<size).reduce(0) {
                $0 | (offset + $1 < bytes.count ? UInt64(bytes[offset + $1]) << (8 * UInt64($1)) : 0)
            }
        }
        var offset = 4096
        var last = 4096
        var sequence = word(56)
        while word(offset + 8) == sequence {
            last = offset
            offset += Int(word(offset + 48, 4))
            sequence += 1
        }
        return last
    }

    private func judge(_ disk: MemoryDisk, _ promise: Promise, _ said: String) throws(LogError) -> Outcome {
        let truth = promise.acknowledged
        let strict = disk.copy()
        let (log, recovered) = try openQuarantined(disk, options: Self.options)
        let state = recovered.state
        if recovered.damaged.isEmpty {
            if truth.isKept(by: state) { return .harmless }
            let isCut = recovered.tornTail != nil && promise.beforeLastBatch.isKept(by: state)
            #expect(isCut, "\(said): \(state.hardState), snapshot \(state.snapshot), up to \(state.lastIndex)")
            return .cutAsTorn
        }
        #expect(state.hardState == truth.hardState && state.lastIndex == truth.lastIndex, "\(said)")
        #expect(!recovered.corruptions.isEmpty, "\(said)")
        #expect(recovered.lostTerm == truth.entries.last?.term, "\(said)")
        #expect(throws: LogError.self, "\(said)") { try recover(strict, options: Self.options) }
        let lost = Set(recovered.damaged.map(\.index))
        let known = truth.entries.suffix(state.entries.count)
        let wrong = zip(state.entries, known).filter { !lost.contains($0.index) && !areEqual([$0], [$1]) }.map(
            \.0.index
        )
        #expect(wrong.isEmpty, "\(said)")
        let copies = known.filter { lost.contains($0.index) }
        let repaired = try log.repair(copies)
        #expect(
            repaired.count == lost.count && log.damagedEntries.isEmpty,
            "\(said): \(recovered.damaged), but \(log.damagedEntries) after \(copies.map { "\($0.index)@\($0.term)" })"
        )
        log.close()
        disk.crash { _ in false }
        #expect(try truth.isKept(by: recover(disk, options: Self.options).state), "\(said)")
        return .repaired
    }
}
