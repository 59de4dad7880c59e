import Conclave
import ConclaveNet
import RaftCore

/// Decodes and checks frames on the connection's actor, so that consensus gets only valid messages.
struct ConsensusSink: TransportSink {
    /// A message whose sender or recipient does not match its connection.
    struct Misdirected: Error {
        let message: WireMessage
    }

    /// A term that no server can have reached. Adopting it could exhaust the terms and prevent elections.
    struct ImplausibleTerm: Error, CustomStringConvertible {
        let term: Term
        let latest: Term

        var description: String {
            """
            term \(term.rawValue) is implausible: this server accepts terms up to \(latest.rawValue). If the other servers have reached \
            such terms while this server was away, start it once with --adopt-term \(term.rawValue)
            """
        }
    }

    let consensus: ActorRef<ConsensusMessage>
    let id: NodeID
    let incarnations: KnownIncarnations
    let status: StatusBoard
    let canApply: @Sendable (ArraySlice<UInt8>) -> Bool

    func received(_ frame: UnsafeRawBufferPointer, from peer: NodeID) throws {
        switch try WireCodec.decode(frame) {
        case .raft(let message):
            guard message.from == peer, message.to == id else {
                throw Misdirected(message: .raft(message))
            }
            try check(message.term)
            if case .appendEntries(let append) = message.kind {
                for entry in append.entries where entry.kind == .command { _ = try checkCommand(in: entry.payload) }
            }
            consensus.send(.peer(message))
        case .proposal(let proposal):
            try check(proposal.term)
            _ = try checkCommand(in: proposal.payload)
            consensus.send(.forwarded(proposal, from: peer))
        case .proposalRefused(let refused):
            try check(refused.term)
            consensus.send(.refused(refused))
        case .introduction(let record):
            guard record.id == peer else { throw Misdirected(message: .introduction(record)) }
            consensus.send(.membership(.introduced(record)))
        case .hasNoLog(let isQuestion):
            consensus.send(.membership(.saidEmpty(peer, isQuestion: isQuestion)))
        case .notMember(let index): consensus.send(.membership(.reportedRemoved(of: index, by: peer)))
        case .adminRequest(let request, let command):
            consensus.send(.membership(.passedOn(command, request: request, from: peer)))
        case .request(let id, let request):
            // Only commands may be forwarded in this way, because session requests have a different answer type.
            if case .command(let payload) = request, try !checkCommand(in: payload).hasCommand {
                throw WireError.badCommand
            }
            consensus.send(.request(id, request, from: peer))
        case .answer(let id, let answer): consensus.send(.answer(id, answer))
        case .adminReply(let request, let error):
            consensus.send(.membership(.answered(request: request, by: peer, error)))
        }
    }

    /// Rejects an unreadable command. Once in the log, such a command would stop every server, even after a restart.
    private func checkCommand(in payload: [UInt8]) throws -> ProposalPurpose {
        let (header, commandStart) = try ProposalHeader.decode(payload)
        guard !header.purpose.hasCommand || canApply(payload[commandStart...]) else { throw WireError.badCommand }
        return header.purpose
    }

    private func check(_ term: Term) throws(ImplausibleTerm) {
        let latest = status.latestPlausibleTerm
        guard term <= latest else { throw ImplausibleTerm(term: term, latest: latest) }
    }

    func linkUp(_ peer: NodeID, incarnation: UInt64) {
        consensus.send(.membership(.linkUp(peer, incarnation: incarnation)))
    }

    func refusal(of handshake: Handshake) -> Handshake.Refusal? {
        let isFounded = !status.current.awaitsFounding
        return incarnations.admit(handshake.node, handshake.incarnation, isFounded: isFounded) ? nil : .incarnation
    }

    func linkDown(_ peer: NodeID, _ reason: LinkFailure) {
        var hasMoved = false
        if case .moved = reason { hasMoved = true }
        consensus.send(.linkDown(peer, hasMoved: hasMoved))
    }
}
