import ConclaveTestSupport
import Testing

@testable import RaftCore

/// Rule P34 if the disk shows no damage: the leader remembers what was acknowledged.
@Suite(.admitted(.computing)) struct LossRuleTests {
    private let session = ReplicationSession(4)

    /// A leader of three servers with entries 1 and 2, which `n2` has acknowledged.
    private func leader() -> RaftCore {
        var core = RaftCore.lone()
        core.win()
        _ = core.propose([1])
        core.sync()
        core.hear(accepted(2), from: n2)
        core.sync()
        return core
    }

    /// A follower in term 3 with two entries. Its leader `n2` says that it has acknowledged five.
    private func told() -> RaftCore {
        var core = RaftCore.lone(term: 3, log: [1, 1])
        core.hear(.acknowledged(position(5, 2), bound: position(6, 3), session: session), from: n2, session: session)
        return core
    }

    @Test("P34: a peer that rejects what it acknowledged does not count until it answers")
    func lateRejection() {
        var core = leader()
        #expect(core.commitIndex == LogIndex(2))
        _ = core.propose([2])
        core.sync()
        let old = core.peers[0].session
        core.hear(rejected(1, hint: .start), from: n2)
        let output = core.takeOutput()
        #expect(output.early(to: n2).contains(.acknowledged(position(2, 1), bound: position(2, 1), session: .zero)))
        #expect(core.peers[0].match == .zero && core.peers[0].acknowledged == LogIndex(2))
        // An acknowledgement from before the rejection does not count.
        core.hear(accepted(3), from: n2, session: old)
        #expect(core.commitIndex == LogIndex(2))
        core.hear(accepted(3), from: n2)
        #expect(core.commitIndex == LogIndex(3) && core.peers[0].match == LogIndex(3))
    }

    @Test("P34: an acknowledgement from before a disconnection does not count")
    func acknowledgedAndGone() {
        var core = leader()
        _ = core.propose([2])
        core.sync()
        let old = core.peers[0].session
        core.peerDisconnected(n2)
        core.hear(accepted(3), from: n2, session: old)
        #expect(core.commitIndex == LogIndex(2))
    }

    @Test("P34: a server stores its loss before it reports it")
    func notes() {
        var core = told()
        let output = core.takeOutput()
        var expected = RaftHardState(term: Term(3), vote: n2)
        expected.lost = position(6, 3)
        #expect(output.hardState == expected && output.ticket != nil && output.early(to: n2).isEmpty)
        #expect(output.late(to: n2) == [.entriesLost(from: LogIndex(3), session: .zero)])
        #expect(output.events.contains(.lossFound(LogIndex(3)...LogIndex(6))))
    }

    private func reports(of core: inout RaftCore) -> [String] {
        core.takeOutput().events.map(\.traceText).filter { $0.hasPrefix("reports") || $0.hasPrefix("warns") }
    }

    @Test("P34: a follower reports once that its leader lacks committed entries", arguments: [2, 3] as [UInt64])
    func lostCommit(index: UInt64) {
        var core = RaftCore.lone(term: 3, log: [1, 1, 1])
        core.hear(append(after: position(3, 1), commit: 3), from: n2, session: session)
        core.hear(append(after: position(1, 1)), from: n2, session: session)
        #expect(core.commitIndex == LogIndex(3) && reports(of: &core).isEmpty)
        for _ in 0..<2 { core.hear(append(after: position(index, 3)), from: n2, session: session) }
        let texts = reports(of: &core)
        #expect(texts.count == 1 && texts.allSatisfy { $0.contains("ACKNOWLEDGED WRITES ARE LOST") })
        #expect(core.lastPosition == position(3, 1))
    }

    @Test("P34: a follower says which entries from before its start it discards")
    func discarded() {
        var limits = RaftLimits()
        limits.reportsDiscardedEntries = true
        var core = RaftCore.lone(term: 3, log: [1, 1, 1], limits: limits)
        core.hear(append(after: position(1, 1), terms: [3]), from: n2, session: session)
        #expect(reports(of: &core).map { $0.contains("lacks entries 2 to 3") } == [true])
        core.hear(append(after: position(1, 1), terms: [4]), from: n2, term: 4, session: session)
        #expect(reports(of: &core).isEmpty)
    }

    @Test("P34: a follower raises an alarm if it discards entries of the leader's own term")
    func discardedInTerm() {
        var limits = RaftLimits()
        limits.reportsDiscardedEntries = true
        var core = RaftCore.lone(term: 3, log: [1, 3], limits: limits)
        core.hear(append(after: position(1, 1), terms: [2]), from: n2, session: session)
        #expect(reports(of: &core).map { $0.contains("ACKNOWLEDGED WRITES MAY BE LOST") } == [true])
    }

    @Test("P34: a follower says which entries a snapshot contradicts", arguments: [(3, 3), (9, 1), (9, 3)])
    func discardedBySnapshot(index: UInt64, term: UInt64) throws {
        var limits = RaftLimits()
        limits.reportsDiscardedEntries = true
        var core = RaftCore.lone(term: 3, log: [1, 1, 2, 2], limits: limits)
        let snapshot = SnapshotMetadata(last: position(index, term), configuration: core.configuration)
        let chunk = SnapshotChunk(snapshot: snapshot, offset: 0, bytes: [1], isLast: true, session: session)
        core.receive(chunk, from: n2)
        core.chunkStored(try #require(core.takeOutput().chunksToStore.first))
        // A later snapshot of a later term may well contain the whole log.
        let expected = index == 9 && term == 3 ? [] : [true]
        #expect(reports(of: &core).map { $0.contains("lacks entries 3 to 4") } == expected)
    }

    @Test("P34: a server that lost nothing does not answer a reminder")
    func hasAll() {
        var core = RaftCore.lone(term: 3, log: [1, 1])
        core.hear(.acknowledged(position(2, 1), bound: position(6, 3), session: session), from: n2, session: session)
        let output = core.takeOutput()
        #expect(!core.isQuarantined && output.messages.isEmpty && output.messagesAfterPersist.isEmpty)
    }

    /// A server far behind that restarted during a snapshot was once told that it had lost entries.
    @Test("P34: a leader does not guess the term of what was acknowledged")
    func unknownTerm() {
        var core = RaftCore.lone(term: 1, log: [1])
        core.win()
        core.hear(accepted(1), from: n2)
        core.hear(accepted(2), from: n3)
        _ = core.propose([1])
        core.sync()
        core.hear(accepted(3), from: n3)
        core.sync()
        core.snapshotTaken(core.snapshotMetadata(at: LogIndex(3)), keeping: .none)
        core.hear(accepted(2), from: n2)
        core.peerDisconnected(n2)
        core.sendHeartbeats()
        core.sync()
        core.hear(accepted(0), from: n2)
        let reminder = RaftMessage.Kind.acknowledged(position(2, 0), bound: position(3, 2), session: .zero)
        #expect(core.takeOutput().early(to: n2).contains(reminder))

        for (terms, isLost) in [([1, 1], false), ([1], true)] as [([UInt64], Bool)] {
            var follower = RaftCore.lone(term: 2, log: terms)
            follower.hear(reminder, from: n2)
            #expect(follower.isQuarantined == isLost)
        }
    }

    @Test("P34: a reminder from an earlier term changes nothing")
    func oldLeader() {
        var core = RaftCore.lone(term: 3, log: [1, 1])
        core.hear(.acknowledged(position(5, 2), bound: position(5, 2), session: session), from: n2, term: 2)
        #expect(!core.isQuarantined && core.takeOutput().early(to: n2) == [.termPassed])
    }

    @Test("P34: the quarantine survives a restart")
    func restarts() throws {
        var core = told()
        let hardState = try #require(core.takeOutput().hardState)
        let disk = RestoredState(hardState: hardState, entries: entries(terms: [1, 1]))
        core = RaftCore(id: n1, voters: [n1, n2, n3], restored: disk, seed: 2)
        for _ in 0..<200 { core.tick() }
        core.sync()
        #expect(core.isQuarantined && core.role == .follower)
        core.hear(vote(position(5, 3)), from: n3, term: 4)
        #expect(core.sync().late(to: n3).isEmpty)
        core.hear(vote(position(6, 3)), from: n3, term: 5)
        #expect(core.sync().late(to: n3) == [.voteResponse(granted: true)])

        core.hear(append(after: position(2, 1), terms: [2, 2, 2], commit: 5), from: n3)
        core.sync()
        core.sync()
        #expect(core.isQuarantined && core.hardState.lost == position(6, 3))
        core.hear(append(after: position(5, 2), terms: [3], commit: 6), from: n3)
        core.sync()
        #expect(!core.isQuarantined && core.sync().hardState == RaftHardState(term: Term(5), vote: n3))
    }

    @Test("P34: the quarantine ends although later commits are not yet durable")
    func endsUnderLoad() throws {
        var core = told()
        core.sync()
        core.hear(append(after: position(2, 1), terms: [2, 2, 2, 3]), from: n2)
        let ticket = try #require(core.takeOutput().ticket)
        core.hear(append(after: position(6, 3), terms: [3, 3], commit: 8), from: n2)
        #expect(core.isQuarantined)
        core.persisted(ticket)
        #expect(core.commitIndex == LogIndex(8) && core.persistedIndex == LogIndex(6) && !core.isQuarantined)
    }

    /// Otherwise no server could be elected: the third one has a shorter log, and this one would not vote for it.
    @Test("P34: a server that has recovered its entries can be elected")
    func succeeds() {
        var core = told()
        core.sync()
        core.hear(append(after: position(2, 1), terms: [2, 2, 2], commit: 2), from: n2)
        core.sync()
        for _ in 0..<200 { core.tick() }
        #expect(core.isQuarantined && core.role == .follower)
        core.hear(append(after: position(5, 2), terms: [3], commit: 2), from: n2)
        core.sync()
        #expect(core.isQuarantined)
        core.win()
        #expect(!core.isQuarantined && core.hardState.lost == nil)
    }

    @Test("P34: a follower does not vote in a term whose leader it has heard")
    func noSecondVote() {
        var core = RaftCore.lone(term: 2, log: [1, 1])
        core.hear(append(after: position(2, 1)), from: n2, term: 3)
        core.sync()
        core.peerDisconnected(n2)
        for _ in 0..<40 { core.tick() }
        core.sync()
        core.hear(vote(position(9, 3)), from: n3, term: 3)
        #expect(core.sync().early(to: n3) == [.voteResponse(granted: false)])
    }
}
