import Conclave
import ConclaveNet
import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore
import RaftTestSupport
import SocketTestSupport
import Synchronization
import Testing

@testable import ConclaveRaft

extension TestCluster<CountingMachine> {
    private struct Impostor: TransportSink {
        let isUp: AsyncStream<Bool>.Continuation

        func received(_ frame: UnsafeRawBufferPointer, from peer: NodeID, incarnation: UInt64?) {}
        func linkUp(_ peer: NodeID, incarnation: UInt64) { isUp.yield(true) }
        func linkDown(_ peer: NodeID, _ reason: LinkFailure) { isUp.yield(false) }
    }

    /// Sends a message to `target` as if from `id`. Returns when the target has closed the connection.
    /// - Parameter thenGarbage: for a message that does not close the connection by itself.
    func deceive(_ target: NodeID, _ message: WireMessage, as id: NodeID, thenGarbage: Bool = false) async throws {
        let system = ActorSystem.pauseless("impostor", workers: 1)
        let events = try system.socketEvents(.urgent)
        let address = try SocketAddress(peerAddress(target))
        let identity = server(id).identity
        let handshake = Handshake(cluster: identity.cluster.number, node: id, incarnation: identity.incarnation)
        let configuration = TCPTransport.Configuration(handshake: handshake, peers: [target: address])
        let transport = try TCPTransport(listeningOn: .loopback(port: 0), configuration, events: events)
        let stamp = IdentityStamp(stage: .empty, incarnation: identity.incarnation, receiver: .founder)
        let (changes, isUp) = AsyncStream.makeStream(of: Bool.self)
        try system.spawn("node") { Supervisor { try transport.start(under: $0, sink: Impostor(isUp: isUp)) } }
        for await isUp in changes {
            if !isUp { break }
            transport.send(WireCodec.encode(message, stamp: stamp), to: target)
            if thenGarbage { transport.send([99], to: target) }
        }
        await system.shutdown()
    }
}

/// Servers that receive frames which no server sends. Without authentication, no single frame may disable the cluster.
@Suite("Hostile frames", .admitted(.realTime), .timeLimit(.minutes(2)))
struct HostileFrameTests {
    private func vote(in term: UInt64) -> RaftMessage.Kind {
        .voteRequest(last: LogPosition(index: .zero, term: .zero), isTransfer: true)
    }

    /// If the servers stored the term of such a frame, no later election would be possible.
    @Test(
        "an implausible term is not adopted, and its connection is closed",
        arguments: [1 << 40, 1 << 62, UInt64(Int64.max) - 1, Term.latest.rawValue]
    )
    func farTerm(_ term: UInt64) async throws {
        let cluster = try await TestCluster.overTCP(3)
        let kinds: [RaftMessage.Kind] = [
            vote(in: term), .voteResponse(granted: false), .preVoteRequest(last: .start), .termPassed, .timeoutNow,
            .preVoteResponse(granted: true, campaignTerm: .zero), .appendEntries(.emptyHeartbeat),
            .readIndexRequest(ReadTicket(1)),
            .appendAccepted(match: .zero, readRound: .zero, session: .zero),
        ]
        for kind in kinds {
            let message = RaftMessage(from: NodeID(2), to: NodeID(1), term: Term(term), kind: kind)
            try await cluster.deceive(NodeID(1), .raft(message), as: NodeID(2))
        }
        let id = ProposalID(process: 1, sequence: 1)
        let payload = ProposalHeader(id: id, purpose: .command).payload([7])
        let proposal = ForwardedProposal(term: Term(term), payload: payload)
        try await cluster.deceive(NodeID(1), .proposal(proposal), as: NodeID(2))
        let leader = await cluster.leader()
        await cluster.stop(leader)
        let next = await cluster.leader(other: leader)
        #expect(await cluster.count(7, on: next) == 1)
        #expect(cluster.server(next).status.current.term < Term(1000))
        await cluster.shutdown()
    }

    @Test("a command that the state machine cannot read is refused from another server")
    func unreadableCommand() async throws {
        let cluster = try await TestCluster.overTCP(3)
        let leader = await cluster.leader()
        let other = try #require(cluster.ids.first { $0 != leader })
        let id = ProposalID(process: 1, sequence: 1)
        let payload = ProposalHeader(id: id, purpose: .command).payload([])
        let proposal = ForwardedProposal(term: cluster.server(leader).status.current.term, payload: payload)
        try await cluster.deceive(leader, .proposal(proposal), as: other, thenGarbage: true)
        // As from a server whose disk is full.
        try await cluster.deceive(leader, .request(1, .command(payload)), as: other, thenGarbage: true)
        let registration = ProposalHeader(id: id, purpose: .registerSession).payload([])
        try await cluster.deceive(leader, .request(2, .command(registration)), as: other)
        // As from the leader of the next term.
        var append = AppendEntries.emptyHeartbeat
        append.entries = [LogEntry(term: proposal.term.next, index: LogIndex(1), kind: .command, payload: payload)]
        let message = RaftMessage(from: other, to: leader, term: proposal.term.next, kind: .appendEntries(append))
        try await cluster.deceive(leader, .raft(message), as: other, thenGarbage: true)
        #expect(await cluster.count(7, on: leader) == 1)
        #expect(cluster.board.facts.failures.isEmpty)
        await cluster.shutdown()
    }

    /// Builds with protocol version 3 could be left in this state by such a frame. They could not elect a leader in a
    /// later term, because their frames had no room for it.
    @Test("servers that are stuck in the last term of protocol 3 elect a leader again")
    func poisonedDirectories() async throws {
        let cluster = try await TestCluster.overTCP(3)
        #expect(await cluster.count(7, on: NodeID(1)) == 1)
        for id in cluster.ids {
            await cluster.stop(id)
            try cluster.store(Term(UInt64(Int64.max) - (id == NodeID(3) ? 0 : 1)), on: id)
        }
        for id in cluster.ids { try cluster.start(id) }
        let leader = await cluster.leader()
        #expect(cluster.server(leader).status.current.term > Term(UInt64(Int64.max) - 1))
        #expect(await cluster.count(7, on: leader) == 2)
        // A server that joins knows no term yet.
        try cluster.start(NodeID(4))
        await cluster.board.wait { $0.standings[NodeID(4)] == .waiting }
        let record = MemberRecord(NodeID(4), peerAddress: cluster.peerAddress(NodeID(4)))
        #expect(await cluster.insist(.add(record), on: leader) == nil)
        await cluster.board.wait { $0.standings[NodeID(4)] == .learner }
        await cluster.shutdown()
    }
}
