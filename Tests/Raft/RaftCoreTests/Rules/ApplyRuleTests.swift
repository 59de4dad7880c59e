import ConclaveTestSupport
import Testing

@testable import RaftCore

@Suite(.admitted(.computing)) struct ApplyRuleTests {
    /// A leader that has committed its no-op and commands of ten bytes, up to `last`.
    private func leader(upTo last: UInt64, _ limits: RaftLimits) -> RaftCore {
        var core = RaftCore.lone(limits: limits)
        core.win()
        for _ in 1..<last { _ = core.propose(Array(repeating: 7, count: 10)) }
        core.sync()
        core.hear(accepted(last), from: n2)
        return core
    }

    @Test("a leader refuses commands while too many entries are unapplied")
    func entryBound() {
        var core = leader(upTo: 10, RaftLimits(committedPerOutput: 3, unappliedEntries: 4))
        #expect(core.takeOutput().committed.map(\.index.rawValue) == [1, 2, 3])
        #expect(core.isHalfUnapplied && core.propose([1]) == .appended(index: LogIndex(11), term: Term(1)))
        #expect(core.takeOutput().committed.map(\.index.rawValue) == [4])
        core.sync()
        #expect(!core.hasOutput && core.commitIndex == LogIndex(10))
        #expect(core.propose([1]) == .refused(.tooMuchUnapplied))
        core.applied(LogIndex(2))
        #expect(core.hasOutput && core.takeOutput().committed.map(\.index.rawValue) == [5, 6])
        // Late and repeated reports change nothing.
        core.applied(LogIndex(1))
        core.applied(LogIndex(2))
        #expect(!core.hasOutput)
        core.applied(LogIndex(6))
        #expect(core.takeOutput().committed.map(\.index.rawValue) == [7, 8, 9])
        core.applied(LogIndex(9))
        #expect(core.takeOutput().committed.map(\.index.rawValue) == [10] && !core.isHalfUnapplied)
        #expect(core.propose([1]) == .appended(index: LogIndex(12), term: Term(1)))
    }

    @Test("unapplied entries are limited in bytes, except for a single one")
    func byteBound() {
        var core = leader(upTo: 10, RaftLimits(unappliedBytes: 25))
        // The no-op and two commands of ten bytes. A third one would exceed the limit, but a single entry may do so.
        #expect(core.takeOutput().committed.map(\.index.rawValue) == [1, 2, 3])
        #expect(core.takeOutput().committed.map(\.index.rawValue) == [4])
        #expect(!core.hasOutput && core.unappliedBytes == 30)
        core.applied(LogIndex(4))
        #expect(core.unappliedBytes == 0 && core.takeOutput().committed.map(\.index.rawValue) == [5, 6])
        var tight = leader(upTo: 3, RaftLimits(unappliedBytes: 1))
        for index in 1...UInt64(3) {
            tight.applied(LogIndex(index - 1))
            while tight.hasOutput { tight.sync() }
            #expect(tight.handedToApply >= LogIndex(index))
        }
    }

    @Test("entries that a snapshot covers count as applied")
    func snapshots() {
        var core = leader(upTo: 10, RaftLimits(unappliedEntries: 4))
        core.sync()
        core.snapshotTaken(core.snapshotMetadata(at: LogIndex(3)), keeping: .none)
        #expect(core.appliedIndex == LogIndex(3) && core.unappliedBytes == 10)
        #expect(core.takeOutput().committed.map(\.index.rawValue) == [5, 6, 7])
        // Another server leads now, and sends a snapshot.
        let snapshot = SnapshotMetadata(last: position(20, 2), configuration: Configuration(voters: [n1, n2, n3]))
        let chunk = SnapshotChunk(snapshot: snapshot, offset: 0, bytes: [1], isLast: true, session: .zero)
        core.hear(.installSnapshot(chunk), from: n2, term: 2)
        for piece in core.sync().chunksToStore { core.chunkStored(piece) }
        core.sync()
        #expect(core.appliedIndex == LogIndex(20) && core.handedToApply == LogIndex(20) && core.unappliedBytes == 0)
        #expect(!core.isHalfUnapplied)
    }
}
