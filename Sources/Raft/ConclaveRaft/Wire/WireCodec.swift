package import RaftCore

/// A command that a follower forwards to its leader.
package struct ForwardedProposal: Hashable, Sendable {
    /// The leader of any other term refuses the command (see `PendingProposals`).
    package var term: Term
    /// The payload of the log entry.
    package var payload: [UInt8]
}

/// The leader's refusal of a forwarded command. The command is not in the log, and this attempt will not add it.
package struct RefusedProposal: Hashable, Sendable {
    /// The raw value is the byte on the wire.
    package enum Reason: UInt8, Hashable, Sendable, CaseIterable {
        /// The server does not lead in that term, or is transferring its leadership.
        case notLeading = 1
        case overloaded = 2
        /// The leader's disk is full, and the command does not free space.
        case diskFull = 3
        /// The leader has reached its memory limit, and the command does not free memory.
        case outOfMemory = 4
    }

    package var id: ProposalID
    package var term: Term
    package var reason: Reason
}

package enum WireMessage: Hashable, Sendable {
    case raft(RaftMessage)
    case proposal(ForwardedProposal)
    case proposalRefused(RefusedProposal)
    /// The first message on each new link: the sender's id and address, for servers that do not know it from the log.
    case introduction(MemberRecord)
    /// The answer to a server that asks for votes but is not in the committed configuration at this entry.
    case notMember(LogIndex)
    /// The sender's log is empty. With `isQuestion`, the receiver replies if its own log is empty too (rule P28).
    case hasNoLog(isQuestion: Bool)
    /// A follower forwards an operator's request to the leader.
    case adminRequest(UInt64, AdminCommand)
    /// The answer to an `adminRequest`. Nil means success.
    case adminReply(UInt64, AdminError?)
    /// A server asks the leader to handle a request from one of its clients.
    case request(UInt64, RemoteRequest)
    case answer(UInt64, RemoteAnswer)
    /// The version of the sender's state machine. With `isQuestion`, the receiver replies with its own.
    case machineVersion(UInt32, isQuestion: Bool)
    /// The leader of the term refuses a forwarded command, because a member may be unable to apply it.
    case notAdmitted(ProposalID, Term, VersionGap)
    case clock(ClockReading)
    /// The sender's disk is full. It answers each message of the leader that may carry entries with this.
    case diskFull(takesDeletions: Bool)
}

package enum WireError: Error, Hashable, Sendable {
    case truncated
    case trailingBytes(Int)
    case unknownKind(UInt8)
    case unknownEntryKind(UInt8)
    /// The entries are not consecutive, or their terms decrease.
    case badEntries
    /// A configuration that no server creates.
    case badConfiguration
    /// An index or term so large that it could overflow, or an entry with a later term than its sender's.
    case numberOutOfRange(UInt64)
    /// A payload of this size is too large for a log entry.
    case payloadTooLarge(Int)
    case badSessions
    case badRecord
    case badRequest
    case badRefusal
    case badCommand
    case badStamp
    case badVarint
}

/// The encoding, little endian: the kind (1), its fields in order, and an `IdentityStamp`. An optional starts with a
/// byte that is 0 or 1.
///
/// A `RaftMessage` has `varintBit` in its kind, and begins with its sender, receiver and term. Its numbers are varints,
/// because heartbeats alone can take half of a thin link. Entries are encoded as a count, then each entry's term, kind,
/// size and payload. Their indexes follow from the previous position.
package enum WireCodec {
    private enum Kind {
        static let preVoteRequest: UInt8 = 1
        static let preVoteResponse: UInt8 = 2
        static let voteRequest: UInt8 = 3
        static let voteResponse: UInt8 = 4
        static let appendEntries: UInt8 = 5
        static let appendAccepted: UInt8 = 6
        static let appendRejected: UInt8 = 7
        static let readIndexRequest: UInt8 = 8
        static let readIndexResponse: UInt8 = 9
        static let termPassed: UInt8 = 10
        static let entriesLost: UInt8 = 11
        static let installSnapshot: UInt8 = 12
        static let snapshotStored: UInt8 = 13
        static let timeoutNow: UInt8 = 14
        static let proposal: UInt8 = 16
        static let introduction: UInt8 = 17
        static let notMember: UInt8 = 18
        static let adminRequest: UInt8 = 19
        static let adminReply: UInt8 = 20
        static let proposalRefused: UInt8 = 21
        static let acknowledged: UInt8 = 22
        static let hasNoLog: UInt8 = 23
        static let request: UInt8 = 24
        static let answer: UInt8 = 25
        static let machineVersion: UInt8 = 32
        static let notAdmitted: UInt8 = 33
        static let clock: UInt8 = 34
        static let diskFull: UInt8 = 35
    }

    private static let varintBit: UInt8 = 0x80

    static func encode(_ message: WireMessage, stamp: IdentityStamp) -> [UInt8] {
        var writer = WireWriter(continuing: encode(message))
        writer.put(stamp)
        return writer.bytes
    }

    private static func encode(_ message: WireMessage) -> [UInt8] {
        switch message {
        case .raft(let message): encode(message)
        case .proposal(let proposal):
            encoded(kind: Kind.proposal, reserving: proposal.payload.count + 16) { writer in
                writer.put(proposal.term.rawValue)
                writer.put(proposal.payload)
            }
        case .proposalRefused(let refused):
            encoded(kind: Kind.proposalRefused, reserving: 32) { writer in
                writer.put(refused.id.process)
                writer.put(refused.id.sequence)
                writer.put(refused.term.rawValue)
                writer.put(refused.reason.rawValue)
            }
        case .introduction(let record): encoded(kind: Kind.introduction, reserving: 256) { $0.put(record) }
        case .hasNoLog(let isQuestion): encoded(kind: Kind.hasNoLog, reserving: 2) { $0.put(isQuestion) }
        case .notMember(let index): encoded(kind: Kind.notMember, reserving: 16) { $0.put(index.rawValue) }
        case .adminRequest(let request, let command):
            encoded(kind: Kind.adminRequest, reserving: 256) { writer in
                writer.put(request)
                writer.put(command)
            }
        case .request(let id, let request): encode(request, id: id)
        case .answer(let id, let answer): encode(answer, id: id)
        case .clock(let reading): encoded(kind: Kind.clock, reserving: 24) { $0.put(reading) }
        case .diskFull(let takesDeletions): encoded(kind: Kind.diskFull, reserving: 2) { $0.put(takesDeletions) }
        case .machineVersion(let version, let isQuestion):
            encoded(kind: Kind.machineVersion, reserving: 8) { writer in
                writer.put(version)
                writer.put(isQuestion)
            }
        case .notAdmitted(let id, let term, let gap):
            encoded(kind: Kind.notAdmitted, reserving: 48) { writer in
                writer.put(id.process)
                writer.put(id.sequence)
                writer.put(term.rawValue)
                writer.put(gap)
            }
        case .adminReply(let request, let error):
            encoded(kind: Kind.adminReply, reserving: 16) { writer in
                writer.put(request)
                writer.put(error)
            }
        }
    }

    private static func encode(_ request: RemoteRequest, id: UInt64) -> [UInt8] {
        let (code, bytes): (UInt8, [UInt8]) =
            switch request {
            case .query(let bytes): (0, bytes)
            case .command(let bytes): (1, bytes)
            case .progress: (2, [])
            }
        return encoded(kind: Kind.request, reserving: bytes.count + 16) { writer in
            writer.put(id)
            writer.put(code)
            writer.put(bytes)
        }
    }

    private static func encode(_ answer: RemoteAnswer, id: UInt64) -> [UInt8] {
        let (code, bytes): (UInt8, [UInt8]) =
            switch answer {
            case .response(let bytes): (0, bytes)
            // On the wire, a missing reason means this one.
            case .notDone(.noLeader): (1, [])
            case .notDone(let refusal): (1, [refusal.rawValue])
            case .unknown: (2, [])
            case .session(let refusal): (3, [refusal.rawValue])
            case .notAdmitted: (4, [])
            }
        return encoded(kind: Kind.answer, reserving: bytes.count + 16) { writer in
            writer.put(id)
            writer.put(code)
            writer.put(bytes)
            if case .notAdmitted(let gap) = answer { writer.put(gap) }
        }
    }

    /// Whether a frame has a promise that its sender must not forget: a vote, or the acknowledgement of entries.
    package static func isPromise(_ frame: some Collection<UInt8>) -> Bool {
        let kind = frame.first.map { $0 & ~varintBit }
        return kind == Kind.voteResponse || kind == Kind.appendAccepted
    }

    private static func encode(_ message: RaftMessage) -> [UInt8] {
        let header = (from: message.from, to: message.to, term: message.term)
        return switch message.kind {
        case .preVoteRequest(let last): encoded(header, Kind.preVoteRequest) { $0.put(last) }
        case .preVoteResponse(let granted, let campaignTerm):
            encoded(header, Kind.preVoteResponse) {
                $0.put(granted)
                $0.put(campaignTerm.rawValue)
            }
        case .voteRequest(let last, let isTransfer):
            encoded(header, Kind.voteRequest) {
                $0.put(last)
                $0.put(isTransfer)
            }
        case .voteResponse(let granted): encoded(header, Kind.voteResponse) { $0.put(granted) }
        case .appendEntries(let append):
            encoded(header, Kind.appendEntries, reserving: append.entries.reduce(64) { $0 + $1.payload.count + 13 }) {
                $0.put(append)
            }
        case .appendAccepted(let match, let round, let session):
            encoded(header, Kind.appendAccepted) {
                $0.put(match.rawValue)
                $0.put(round.rawValue)
                $0.put(session.rawValue)
            }
        case .appendRejected(let previous, let hint, let round, let session):
            encoded(header, Kind.appendRejected) {
                $0.put(previous.rawValue)
                $0.put(hint)
                $0.put(round.rawValue)
                $0.put(session.rawValue)
            }
        case .termPassed: encoded(header, Kind.termPassed) { _ in }
        case .entriesLost(let index, let session):
            encoded(header, Kind.entriesLost) {
                $0.put(index.rawValue)
                $0.put(session.rawValue)
            }
        case .acknowledged(let position, let bound, let session):
            encoded(header, Kind.acknowledged) {
                $0.put(position)
                $0.put(bound)
                $0.put(session.rawValue)
            }
        case .installSnapshot(let chunk):
            encoded(header, Kind.installSnapshot, reserving: 256 + chunk.bytes.count) { $0.put(chunk) }
        case .snapshotStored(let last, let offset, let nextOffset, let session):
            encoded(header, Kind.snapshotStored) {
                $0.put(last)
                $0.put(offset)
                $0.put(nextOffset)
                $0.put(session.rawValue)
            }
        case .timeoutNow: encoded(header, Kind.timeoutNow) { _ in }
        case .readIndexRequest(let ticket): encoded(header, Kind.readIndexRequest) { $0.put(ticket.rawValue) }
        case .readIndexResponse(let ticket, let index):
            encoded(header, Kind.readIndexResponse) {
                $0.put(ticket.rawValue)
                $0.put(index != nil)
                if let index { $0.put(index.rawValue) }
            }
        }
    }

    private static func encoded(
        _ header: (from: NodeID, to: NodeID, term: Term),
        _ kind: UInt8,
        reserving size: Int = 64,
        _ body: (inout WireWriter) -> Void
    ) -> [UInt8] {
        encoded(kind: kind | varintBit, reserving: size + 25) { writer in
            writer.usesVarints = true
            writer.put(header.from.rawValue)
            writer.put(header.to.rawValue)
            writer.put(header.term.rawValue)
            body(&writer)
        }
    }

    private static func encoded(kind: UInt8, reserving size: Int, _ body: (inout WireWriter) -> Void) -> [UInt8] {
        var writer = WireWriter(reserving: size + IdentityStamp.sizeBytes)
        writer.put(kind)
        body(&writer)
        return writer.bytes
    }

    // MARK: Decoding

    /// Decodes one frame. Reads the memory only during the call.
    package static func decode(_ frame: UnsafeRawBufferPointer) throws(WireError) -> WireMessage {
        try decodeStamped(frame).message
    }

    static func decodeStamped(_ frame: UnsafeRawBufferPointer) throws(WireError)
        -> (message: WireMessage, stamp: IdentityStamp)
    {
        var reader = WireReader(frame)
        let kind: UInt8 = try reader.take()
        let message: WireMessage
        switch kind {
        case Kind.proposal:
            let term = try reader.takeTerm()
            message = .proposal(ForwardedProposal(term: term, payload: try reader.takePayload()))
        case Kind.proposalRefused: message = .proposalRefused(try reader.takeRefusedProposal())
        case Kind.introduction: message = .introduction(try reader.takeRecord())
        case Kind.notMember: message = .notMember(try reader.takeIndex())
        case Kind.hasNoLog: message = .hasNoLog(isQuestion: try reader.takeFlag())
        case Kind.adminRequest:
            let request: UInt64 = try reader.take()
            message = .adminRequest(request, try reader.takeAdminCommand())
        case Kind.request:
            let id: UInt64 = try reader.take()
            message = .request(id, try reader.takeRemoteRequest())
        case Kind.answer:
            let id: UInt64 = try reader.take()
            message = .answer(id, try reader.takeRemoteAnswer())
        case Kind.machineVersion: message = .machineVersion(try reader.take(), isQuestion: try reader.takeFlag())
        case Kind.clock: message = .clock(try reader.takeClockReading())
        case Kind.diskFull: message = .diskFull(takesDeletions: try reader.takeFlag())
        case Kind.notAdmitted:
            let id = ProposalID(process: try reader.take(), sequence: try reader.take())
            message = .notAdmitted(id, try reader.takeTerm(), try reader.takeGap())
        case Kind.adminReply:
            let request: UInt64 = try reader.take()
            message = .adminReply(request, try reader.takeAdminError())
        default:
            guard kind & varintBit != 0 else { throw .unknownKind(kind) }
            reader.usesVarints = true
            let from = NodeID(try reader.take())
            let to = NodeID(try reader.take())
            let term = try reader.takeTerm()
            reader.latestTerm = term
            message = .raft(RaftMessage(from: from, to: to, term: term, kind: try decode(kind & ~varintBit, &reader)))
            reader.usesVarints = false
        }
        let stamp = try reader.takeStamp()
        guard reader.remaining == 0 else { throw .trailingBytes(reader.remaining) }
        return (message, stamp)
    }

    private static func decode(_ kind: UInt8, _ reader: inout WireReader) throws(WireError) -> RaftMessage.Kind {
        switch kind {
        case Kind.preVoteRequest: return .preVoteRequest(last: try reader.takePosition())
        case Kind.preVoteResponse:
            let granted = try reader.takeFlag()
            // This is the candidate's term, which may be later than the voter's.
            reader.latestTerm = .latest
            return .preVoteResponse(granted: granted, campaignTerm: try reader.takeTerm())
        case Kind.voteRequest:
            let last = try reader.takePosition()
            return .voteRequest(last: last, isTransfer: try reader.takeFlag())
        case Kind.voteResponse: return .voteResponse(granted: try reader.takeFlag())
        case Kind.appendEntries: return .appendEntries(try reader.takeAppendEntries())
        case Kind.appendAccepted:
            let match = try reader.takeIndex()
            let round = ReadRound(try reader.take())
            return .appendAccepted(match: match, readRound: round, session: ReplicationSession(try reader.take()))
        case Kind.appendRejected:
            let previous = try reader.takeIndex()
            let hint = try reader.takePosition()
            let round = ReadRound(try reader.take())
            let session = ReplicationSession(try reader.take())
            return .appendRejected(previousIndex: previous, hint: hint, readRound: round, session: session)
        case Kind.termPassed: return .termPassed
        case Kind.entriesLost:
            let index = try reader.takeIndex()
            return .entriesLost(from: index, session: ReplicationSession(try reader.take()))
        case Kind.acknowledged:
            let position = try reader.takePosition()
            let bound = try reader.takePosition()
            return .acknowledged(position, bound: bound, session: ReplicationSession(try reader.take()))
        case Kind.installSnapshot: return .installSnapshot(try reader.takeSnapshotChunk())
        case Kind.snapshotStored:
            let last = try reader.takePosition()
            let offset: UInt64 = try reader.takeNumber()
            let nextOffset: UInt64 = try reader.takeNumber()
            let session = ReplicationSession(try reader.take())
            return .snapshotStored(last: last, offset: offset, nextOffset: nextOffset, session: session)
        case Kind.timeoutNow: return .timeoutNow
        case Kind.readIndexRequest: return .readIndexRequest(ReadTicket(try reader.take()))
        case Kind.readIndexResponse:
            let ticket = ReadTicket(try reader.take())
            let index: LogIndex? = try reader.takeFlag() ? reader.takeIndex() : nil
            return .readIndexResponse(ticket, index: index)
        default: throw .unknownKind(kind)
        }
    }
}
