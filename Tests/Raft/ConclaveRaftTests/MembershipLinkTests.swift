import Conclave
import ConclaveNet
import ConclaveTestSupport
import RaftCore
import Synchronization
import Testing

@testable import ConclaveRaft

@Suite("Where members are looked for", .admitted(.computing))
struct MembershipLinkTests {
    /// Records the peers of the transport.
    private final class Links: Transport {
        private let peers = Mutex<[NodeID: HostAddress]>([:])

        func start<Message>(under context: borrowing Context<Message>, sink: any TransportSink) throws {}
        func setPeers(_ peers: [NodeID: HostAddress]) { self.peers.withLock { $0 = peers } }
        func send(_ frame: [UInt8], to peer: NodeID) {}

        subscript(_ id: NodeID) -> UInt16? { peers.withLock { $0[id]?.port } }
    }

    private let links = Links()
    private let n1 = NodeID(1)
    private let n2 = NodeID(2)
    private let n3 = NodeID(3)
    private let n9 = NodeID(9)

    private func record(_ id: NodeID, _ port: UInt16, incarnation: UInt64? = nil) -> MemberRecord {
        MemberRecord(id, peerAddress: "\(SocketAddress.loopback(port: port))", incarnation: incarnation)
    }

    /// The membership of server 1, which tries an address for 10 ticks.
    private func membership(at port: UInt16, operatorRecords: [MemberRecord] = []) -> Membership {
        var state = ClusterIdentity(stored: nil, incarnation: 1, leader())
        _ = state.receive(nil, from: n2, .sharesNoEntry)
        let identity = SharedIdentity(state)
        return Membership(
            own: record(n1, port, incarnation: 1),
            operatorRecords: operatorRecords,
            process: 1,
            timeout: 10,
            outbox: Outbox(transport: links, identity: identity),
            incarnations: KnownIncarnations(.unknown)
        )
    }

    /// Server 1, the leader of its own cluster, with server 2 as a learner.
    private func leader() -> RaftCore {
        let members = Configuration(voters: [n1], learners: [n2], records: [record(n1, 8001), record(n2, 8002)])
        var core = RaftCore(id: n1, configuration: members, seed: 1)
        core.checkTimeouts()
        perform(&core)
        return core
    }

    private func perform(_ core: inout RaftCore) {
        while core.hasOutput { if let ticket = core.takeOutput().ticket { core.persisted(ticket) } }
    }

    @Test("a member that has moved is recorded at its new address, despite its old link")
    func moved() {
        var core = leader()
        var membership = membership(at: 8001)
        membership.follow(core)
        membership.receive(.linkUp(n2, incarnation: 7), &core, deadline: 0)
        membership.receive(.introduced(record(n2, 9002, incarnation: 7)), &core, deadline: 0)
        #expect(links[n2] == 9002)
        membership.linkDown(n2, hasMoved: true, core)
        membership.receive(.linkUp(n2, incarnation: 7), &core, deadline: 0)
        membership.timePassed(&core, now: 1)
        #expect(core.configuration.record(of: n2) == record(n2, 9002, incarnation: 7))
    }

    @Test("P28: a member's record from before a change of its data directory is not written")
    func otherDirectory() {
        for comesBack in [false, true] {
            var core = leader()
            var membership = membership(at: 8001)
            membership.follow(core)
            membership.receive(.linkUp(n2, incarnation: 7), &core, deadline: 0)
            membership.receive(.introduced(record(n2, 8002, incarnation: 7)), &core, deadline: 0)
            membership.linkDown(n2, hasMoved: false, core)
            if comesBack { membership.receive(.linkUp(n2, incarnation: 8), &core, deadline: 0) }
            membership.timePassed(&core, now: 1)
            #expect(core.configuration.record(of: n1)?.incarnation == 1)
            #expect(core.configuration.record(of: n2)?.incarnation == nil)
        }
    }

    @Test("P28: a member that was met is refused with another data directory")
    func metBefore() {
        let two = NodeID(2)
        let members = [n1, n2, n3]
        let known = KnownIncarnations(Configuration(voters: members))
        #expect(known.admit(two, 7) && !known.admit(two, 8) && known.admit(two, 7))
        // The incarnation in the log takes precedence, as on all servers.
        known.follow(Configuration(voters: members, records: [record(n2, 8002, incarnation: 8)]))
        #expect(!known.admit(two, 7) && known.admit(two, 8))
        // A server that is added again is a new member. Before that it is a non-member, which may have any incarnation.
        known.follow(Configuration(voters: [n1, n3]))
        #expect(known.admit(two, 9) && known.admit(two, 10))
        known.follow(Configuration(voters: members))
        #expect(known.admit(two, 11) && !known.admit(two, 12))
    }

    @Test("P28: a founder may restart with an empty directory before the founding")
    func metBeforeFounding() {
        let two = NodeID(2)
        let known = KnownIncarnations(Configuration(voters: [n1, n2, n3]))
        #expect(known.admit(two, 7, isBound: false) && known.admit(two, 8, isBound: false))
        #expect(!known.admit(two, 7) && known.admit(two, 8))
    }

    @Test("a non-member that has moved stays linked, one with a broken link is removed")
    func stranger() {
        var core = leader()
        var membership = membership(at: 8001)
        membership.follow(core)
        for port in [9009, 9010] as [UInt16] {
            membership.receive(.introduced(record(n9, port, incarnation: 7)), &core, deadline: 0)
            #expect(links[n9] == port)
        }
        membership.linkDown(n9, hasMoved: true, core)
        #expect(links[n9] == 9010)
        membership.linkDown(n9, hasMoved: false, core)
        #expect(links[n9] == nil)
    }

    /// Server 1 of three servers with these ports in the log.
    private func follower(_ ports: [UInt16]) -> RaftCore {
        let ids = [n1, n2, n3]
        let members = Configuration(voters: ids, records: ids.indices.map { record(ids[$0], ports[$0]) })
        let entry = LogEntry(term: Term(1), index: LogIndex(1), kind: .configuration, payload: members.encoded())
        let found = RestoredState(hardState: RaftHardState(term: Term(1)), entries: [entry])
        return RaftCore(id: n1, configuration: .unknown, restored: found, seed: 1)
    }

    @Test("a member is sought at the operator's address only if the log's address fails")
    func newerInTheLog() {
        var core = follower([8001, 8002, 9003])
        var membership = membership(at: 8001, operatorRecords: [record(n1, 8001), record(n2, 8002), record(n3, 8003)])
        membership.follow(core)
        #expect(links[n2] == 8002 && links[n3] == 9003)
        for (now, port) in [(9, 9003), (10, 8003), (19, 8003), (20, 9003), (30, 8003)] as [(UInt64, UInt16)] {
            membership.timePassed(&core, now: now)
            #expect(links[n2] == 8002 && links[n3] == port, "at \(now)")
        }
        membership.receive(.linkUp(n3, incarnation: 3), &core, deadline: 0)
        membership.timePassed(&core, now: 40)
        #expect(links[n3] == 8003)
    }

    @Test("a server that has moved itself first uses the operator's addresses")
    func movedTogether() {
        var core = follower([8001, 8002, 8003])
        var membership = membership(at: 7001, operatorRecords: [record(n1, 7001), record(n2, 7002), record(n3, 8003)])
        membership.follow(core)
        #expect(links[n2] == 7002 && links[n3] == 8003)
        membership.timePassed(&core, now: 10)
        #expect(links[n2] == 8002 && links[n3] == 8003)
    }
}
