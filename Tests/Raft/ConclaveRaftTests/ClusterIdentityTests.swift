import ConclaveNet
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveRaft

@Suite("The identity of a cluster", .admitted(.computing))
struct ClusterIdentityTests {
    /// Server N has the incarnation `base + N`.
    private struct Server {
        let id: NodeID
        var state: PeerChecks

        /// Without voters, the log is empty.
        init(
            _ number: UInt64,
            identity: UInt64? = nil,
            voters: [UInt64] = [1, 2, 3],
            learners: [UInt64] = [],
            recorded: [UInt64]? = nil,
            base: UInt64 = 100
        ) {
            id = NodeID(number)
            let members = Configuration(
                voters: voters.map { NodeID($0) },
                learners: learners.map { NodeID($0) },
                records: (recorded ?? voters).map { MemberRecord(NodeID($0), incarnation: base + $0) }
            )
            let entry = LogEntry(term: Term(1), index: LogIndex(1), kind: .configuration, payload: members.encoded())
            let restored = RestoredState(
                hardState: RaftHardState(term: Term(1)),
                entries: voters.isEmpty ? [] : [entry]
            )
            let directory = DataDirectory(incarnation: base + number, isJoiner: false)
            let core = RaftCore(id: id, directory: directory, configuration: .unknown, restored: restored, seed: 1)
            state = PeerChecks(storedIdentity: identity, core)
        }

        mutating func hear(_ other: Server, leading term: UInt64? = nil) -> ClusterIdentity.Verdict {
            state.receive(other.state.stamp(for: id), from: other.id, term.map { .leads(Term($0)) } ?? .none)
        }
    }

    @Test("P28: another cluster's data is refused, with an identity or without", arguments: [nil, 8] as [UInt64?])
    func stranger(identity: UInt64?) {
        for (voters, recorded) in [([4], [4]), ([4], []), ([4, 5, 6], [4, 5, 6]), ([4, 5, 6], [])]
            as [([UInt64], [UInt64])]
        {
            var leader = Server(1, identity: 7, learners: [4])
            var stranger = Server(4, identity: identity, voters: voters, recorded: recorded, base: 200)
            #expect(stranger.hear(leader, leading: 2) == .reportForeignLeader)
            #expect(stranger.hear(leader, leading: 2) == .drop)
            #expect(leader.hear(stranger) == .drop)
        }
    }

    @Test("an empty server that two clusters add belongs to the first leader that it hears")
    func addedTwice() {
        var first = Server(1, identity: 7, learners: [4])
        var second = Server(2, identity: 8, learners: [4], base: 200)
        var joining = Server(4, voters: [])
        #expect(second.hear(joining) == .accept)
        #expect(joining.hear(first, leading: 2) == .accept)
        #expect(joining.hear(second, leading: 3) == .reportForeignLeader)
        #expect(first.hear(joining) == .accept)
    }

    @Test("a member that has missed the identity takes it from a leader it never met")
    func returningMember() {
        for (identity, recorded) in [(nil, [1, 2, 3]), (8, [1, 2, 3]), (8, [])] as [(UInt64?, [UInt64])] {
            var leader = Server(5, identity: 7, voters: [3, 4, 5], recorded: recorded + [4, 5])
            var member = Server(3, identity: identity, recorded: recorded)
            #expect(leader.hear(member) == .accept)
            #expect(member.hear(leader, leading: 9) == .accept)
            #expect(member.state.identity == 7)
        }
    }

    @Test("a removed server can be added with its data, after all others were replaced")
    func addedAgain() {
        var removed = Server(1, identity: 7, voters: [2, 3])
        #expect(removed.hear(Server(5, identity: 7, voters: [4, 5], learners: [1]), leading: 9) == .accept)
    }

    @Test("neither a deposed leader nor one without an identity changes the identity")
    func keepsIdentity() {
        var follower = Server(3)
        #expect(follower.hear(Server(2, identity: 7), leading: 3) == .accept)
        #expect(follower.hear(Server(1, identity: 8), leading: 2) == .accept)
        #expect(follower.hear(Server(1), leading: 4) == .accept)
        #expect(follower.state.identity == 7)
    }

    @Test("of servers that refuse each other, only the smaller side is told to leave")
    func advice() {
        var healthy = Server(1, identity: 7).state
        var stranger = Server(3, identity: 8, base: 200).state
        var wiped = Server(3, voters: [], base: 300).state
        let verdicts = [
            healthy.isAtFault(refusedBy: NodeID(3), incarnation: 203),
            stranger.isAtFault(refusedBy: NodeID(1), incarnation: 101),
            stranger.isAtFault(refusedBy: NodeID(2), incarnation: 102),
            wiped.isAtFault(refusedBy: NodeID(1), incarnation: 101),
        ]
        #expect(verdicts == [false, false, true, true])
    }

    @Test("a corrected mistake no longer counts, and a founder that began again is told")
    func laterAdvice() {
        var healthy = Server(1, identity: 7)
        _ = healthy.state.isAtFault(refusedBy: NodeID(2), incarnation: 202)
        #expect(healthy.hear(Server(2, identity: 7)) == .accept)
        var founder = Server(1, voters: [1], base: 200).state
        let verdicts = [
            healthy.state.isAtFault(refusedBy: NodeID(3), incarnation: 203),
            founder.isAtFault(refusedBy: NodeID(2), incarnation: 102),
        ]
        #expect(verdicts == [false, true])
    }

    @Test("P43: any directory may connect to a follower, which dials only the named one")
    func handshakes() {
        let follower = Server(3, identity: 7).state
        #expect(!follower.refuses(NodeID(2), incarnation: 202, isInbound: true))
        #expect(follower.refuses(NodeID(2), incarnation: 202, isInbound: false))
        #expect(!follower.refuses(NodeID(2), incarnation: 102, isInbound: false))
        #expect(!Server(4, identity: 7).state.refuses(NodeID(2), incarnation: 202, isInbound: false))
    }

    @Test("P28: a founder that was met is refused with another data directory")
    func metBefore() {
        var follower = Server(3, recorded: []).state
        for base in [100, 200] as [UInt64] {
            _ = follower.receive(
                Server(2, recorded: [], base: base).state.stamp(for: NodeID(3)),
                from: NodeID(2),
                .none
            )
        }
        #expect(follower.refuses(NodeID(2), incarnation: 202, isInbound: false))
        #expect(!follower.refuses(NodeID(2), incarnation: 102, isInbound: false))
    }

    @Test("P43: a recorded server is told to leave only by a leader")
    func outdated() {
        var recorded = Server(2, identity: 7).state
        #expect(recorded.interpretRefusal(by: NodeID(3), incarnation: 103, isInbound: true) == .outdated)
        #expect(recorded.interpretRefusal(by: NodeID(3), incarnation: 103, isInbound: false) == .incarnation)
    }

    @Test("a founder that was tried alone is told once that the others wait for it")
    func triedFounder() {
        var tried = Server(3, voters: [3]).state
        let stamp = Server(1, voters: []).state.stamp(for: NodeID(3))
        #expect(tried.receive(stamp, from: NodeID(1), .awaitsFounders) == .reportWaitingFounder)
        #expect(tried.receive(stamp, from: NodeID(1), .awaitsFounders) == .drop)
    }

    @Test("a stamp keeps its value on the wire, and a damaged one changes no message")
    func bytes() throws {
        let message = WireMessage.notMember(LogIndex(5))
        for server in [Server(1, identity: .max), Server(1, recorded: []), Server(1, voters: [])] {
            let stamp = server.state.stamp(for: NodeID(2))
            let frame = WireCodec.encode(message, stamp: stamp)
            #expect(try frame.withUnsafeBytes { try WireCodec.decodeStamped($0) } == (message, stamp))
            for place in frame.indices.suffix(IdentityStamp.sizeBytes) {
                var damaged = frame
                damaged[place] ^= 0xFF
                do {
                    let decoded = try damaged.withUnsafeBytes { try WireCodec.decode($0) }
                    #expect(decoded == message)
                } catch {
                    #expect(error as? WireError == .badStamp)
                }
            }
        }
    }
}

extension PeerChecks {
    fileprivate mutating func isAtFault(refusedBy peer: NodeID, incarnation: UInt64) -> Bool {
        interpretRefusal(by: peer, incarnation: incarnation, isInbound: true) == .incarnation
    }
}
