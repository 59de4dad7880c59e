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
        func redial(_ peer: NodeID) -> Bool { true }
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
        let checks = SharedPeerChecks(PeerChecks(storedIdentity: nil, leader()))
        return Membership(
            own: record(n1, port, incarnation: 1),
            operatorRecords: operatorRecords,
            process: 1,
            timeout: 10,
            outbox: Outbox(transport: links, checks: checks)
        )
    }

    /// Server 1, the leader of its own cluster, with server 2 as a learner.
    private func leader(recording incarnation: UInt64? = nil) -> RaftCore {
        let records = [record(n1, 8001), record(n2, 8002, incarnation: incarnation)]
        let members = Configuration(voters: [n1], learners: [n2], records: records)
        var core = RaftCore(
            id: n1,
            directory: DataDirectory(incarnation: 1, isJoiner: false),
            configuration: members,
            seed: 1
        )
        core.checkTimeouts()
        perform(&core)
        return core
    }

    private func perform(_ core: inout RaftCore) {
        while core.hasOutput { if let ticket = core.takeOutput().ticket { core.persisted(ticket) } }
    }

    /// A directory with the id 2 acknowledges the leader's log.
    private func accept(by incarnation: UInt64, _ core: inout RaftCore) {
        let session = core.peerStatus[0].session
        let kind = RaftMessage.Kind.appendAccepted(match: core.lastIndex, readRound: .zero, session: session)
        var message = RaftMessage(from: n2, to: n1, term: core.term, kind: kind)
        message.sender = incarnation
        core.step(message)
    }

    @Test("a joiner redials its leader whenever the link leads to another directory", arguments: [false, true])
    func predecessorOfLeader(isTakenForFounder: Bool) {
        let directory = DataDirectory(incarnation: 1, isJoiner: true)
        var core = RaftCore(id: n1, directory: directory, configuration: .unknown, seed: 1)
        let append = AppendEntries(previous: .start, entries: [], leaderCommit: .zero, readRound: .zero, session: .zero)
        var message = RaftMessage(from: n2, to: n1, term: Term(3), kind: .appendEntries(append))
        message.sender = 12
        message.receiver = isTakenForFounder ? .founder : .unrecorded
        core.step(message)
        var book = AddressBook(own: record(n1, 8001, incarnation: 1), operatorRecords: [])
        let doubtful = [UInt64(2), 2, 12].map { incarnation in
            book.linkUp(n2, incarnation: incarnation)
            return book.doubtfulLinks(core)
        }
        #expect(doubtful == [[n2], [n2], []])
    }

    @Test("a member that has moved is recorded at its new address, despite its old link")
    func moved() {
        var core = leader(recording: 7)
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
            accept(by: 7, &core)
            membership.linkDown(n2, hasMoved: false, core)
            if comesBack { membership.receive(.linkUp(n2, incarnation: 8), &core, deadline: 0) }
            membership.timePassed(&core, now: 1)
            #expect(core.configuration.record(of: n1)?.incarnation == 1)
            #expect(core.configuration.record(of: n2)?.incarnation == nil)
        }
    }

    @Test(
        "P43: a removed server that still runs does not take the place of its successor",
        arguments: [9002, 8002] as [UInt16]
    )
    func addedElsewhere(port: UInt16) {
        var core = leader(recording: 7)
        var membership = membership(at: 8001)
        membership.receive(.linkUp(n2, incarnation: 7), &core, deadline: 0)
        membership.receive(.introduced(record(n2, 8002, incarnation: 7)), &core, deadline: 0)
        for step in [ConfigurationStep.remove(n2), .add(record(n2, port))] {
            _ = core.change([step])
            perform(&core)
            membership.follow(core)
        }
        // The old link carries a last message.
        accept(by: 7, &core)
        membership.timePassed(&core, now: 1)
        perform(&core)
        #expect(links[n2] == port && core.configuration.record(of: n2) == record(n2, port))

        membership.linkDown(n2, hasMoved: true, core)
        membership.receive(.linkUp(n2, incarnation: 8), &core, deadline: 0)
        membership.receive(.introduced(record(n2, port, incarnation: 8)), &core, deadline: 0)
        for _ in 0..<2 { accept(by: 8, &core) }
        membership.timePassed(&core, now: 2)
        membership.receive(.introduced(record(n2, 8002, incarnation: 7)), &core, deadline: 0)
        #expect(links[n2] == port && core.configuration.record(of: n2) == record(n2, port, incarnation: 8))
    }

    @Test("a server that was removed while it was down is no longer dialled")
    func removedWhileDown() {
        var core = leader(recording: 7)
        var membership = membership(at: 8001)
        membership.receive(.introduced(record(n2, 8002, incarnation: 7)), &core, deadline: 0)
        _ = core.change([.remove(n2)])
        perform(&core)
        membership.follow(core)
        #expect(links[n2] == nil)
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
