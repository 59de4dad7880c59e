import ConclaveTestSupport
import Testing

@testable import RaftCore

@Suite(.admitted(.computing)) struct FlowRuleTests {
    @Test("P15: a peer's window has exactly the messages in flight, and never gets stuck")
    func quota() {
        var wrong = 0
        for seed in 1...UInt64(randomHistories / 40) {
            var random = TestRandom(seed: seed)
            let limits = RaftLimits(inflightMessages: 4, inflightBytes: 60)
            var peer = Progress(
                id: n2,
                session: ReplicationSession(1),
                votes: .voters,
                next: LogIndex(1),
                heardAt: 0,
                limits: limits
            )
            var underWay: [(last: LogIndex, bytes: Int)] = []
            var last = LogIndex(1)
            for now in 0..<UInt64(60) {
                last = last + Int(random.next() % 3)
                switch random.next() % 9 {
                case 0...2 where peer.acceptsEntries && peer.next <= last:
                    let end = min(last, peer.next + Int(random.next() % 3))
                    let bytes = Int(random.next() % 40)
                    if peer.isReplicating { underWay.append((end, bytes)) }
                    peer.sent(upTo: end, bytes: bytes)
                case 3, 4: _ = peer.accepted(peer.match + Int(random.next() % UInt64(peer.next - peer.match)))
                case 5: _ = peer.rejected(previousIndex: peer.next - 1, hint: peer.match)
                case 6: peer.disconnected(now: now)
                case 7 where random.next() % 3 == 0:
                    let snapshot = SnapshotMetadata(
                        last: LogPosition(index: last, term: Term(1)),
                        configuration: Configuration(voters: [n1, n2])
                    )
                    peer.needsSnapshot(snapshot, now: now)
                case 8 where random.next() % 3 == 0:
                    peer.lost(from: LogIndex(1 + random.next() % last.rawValue))
                default: break
                }
                if !peer.isReplicating { underWay = [] }
                underWay.removeAll { $0.last <= peer.match }
                if peer.inflight.count != underWay.count { wrong += 1 }
                if peer.inflight.bytes != underWay.reduce(0, { $0 + $1.bytes }) { wrong += 1 }
                if peer.next <= peer.match { wrong += 1 }
            }
            // An acknowledgement of everything allows new messages, whatever state the peer was in.
            _ = peer.accepted(last)
            if !peer.isReplicating || !peer.acceptsEntries || peer.inflight.bytes != 0 { wrong += 1 }
        }
        #expect(wrong == 0)
    }

    @Test("a leader refuses commands above the limit of uncommitted bytes")
    func uncommittedBytes() {
        var core = RaftCore.lone(limits: RaftLimits(uncommittedBytes: 100))
        core.win()
        core.hear(accepted(1), from: n2)
        let large = [UInt8](repeating: 1, count: 300)
        #expect(core.propose(large) == .appended(index: LogIndex(2), term: Term(1)))
        #expect(core.propose([1]) == .refused(.tooMuchUncommitted))
        core.sync()
        core.hear(accepted(2), from: n2)
        for index in 3...UInt64(6) {
            #expect(core.propose(Array(repeating: 2, count: 25)) == .appended(index: LogIndex(index), term: Term(1)))
        }
        #expect(core.propose([1]) == .refused(.tooMuchUncommitted))
        core.sync()
        core.hear(accepted(4), from: n3)
        #expect(core.leading.uncommittedBytes == 50)
        #expect(core.propose([1]) == .appended(index: LogIndex(7), term: Term(1)))
        // A later leader counts the entries in its log.
        core.hear(append(after: position(7, 1)), from: n2, term: 2)
        core.win()
        #expect(core.leading.uncommittedBytes == 51)
    }

    @Test("P12: an answer from an earlier session of the same term does not count")
    func sessions() {
        var core = RaftCore.lone()
        core.win()
        core.sync()
        _ = core.propose([1])
        core.sync()
        let old = core.peers[0].session
        core.hear(.entriesLost(from: LogIndex(1), session: .zero), from: n2)
        #expect(core.peers[0].session != old)
        core.hear(accepted(2), from: n2, session: old)
        #expect(core.commitIndex == .zero && core.peers[0].match == .zero)
        core.hear(accepted(2), from: n2)
        #expect(core.commitIndex == LogIndex(2))
    }
}
