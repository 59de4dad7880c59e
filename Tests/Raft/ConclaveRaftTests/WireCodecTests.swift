import ConclaveRaftLog
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveRaft

@Suite("Messages between servers", .admitted(.computing))
struct WireCodecTests {
    private static let entries = [
        LogEntry(term: Term(3), index: LogIndex(8), kind: .noop),
        LogEntry(term: Term(4), index: LogIndex(9), kind: .command, payload: [1, 2, 3]),
        LogEntry(term: Term(4), index: LogIndex(10), kind: .command, payload: [UInt8](repeating: 7, count: 300)),
        LogEntry(term: Term(4), index: LogIndex(11), kind: .configuration, payload: configuration.encoded()),
    ]

    private static let configuration = Configuration(
        voters: [NodeID(1), NodeID(2)],
        outgoing: [NodeID(1), NodeID(3)],
        learners: [NodeID(4)],
        learnersNext: [NodeID(3)],
        records: [MemberRecord(NodeID(4), peerAddress: "127.0.0.1:7104", incarnation: 1)]
    )

    /// At least one message of each kind.
    static let samples: [WireMessage] = {
        let position = LogPosition(index: LogIndex(7), term: Term(3))
        let append = AppendEntries(
            previous: position,
            entries: entries,
            leaderCommit: LogIndex(6),
            readRound: ReadRound(.max),
            session: ReplicationSession(.max)
        )
        let chunk = SnapshotChunk(
            snapshot: SnapshotMetadata(last: position, configuration: configuration),
            offset: 300,
            bytes: [UInt8](repeating: 9, count: 300),
            isLast: true,
            session: ReplicationSession(2)
        )
        let kinds: [RaftMessage.Kind] = [
            .preVoteRequest(last: position),
            .preVoteResponse(granted: true, campaignTerm: Term(4)),
            .preVoteResponse(granted: false, campaignTerm: Term(4)),
            .voteRequest(last: position, isTransfer: false),
            .voteRequest(last: position, isTransfer: true),
            .voteResponse(granted: true),
            .appendEntries(append),
            .appendEntries(.emptyHeartbeat),
            .appendAccepted(match: LogIndex(10), readRound: ReadRound(5), session: ReplicationSession(2)),
            .appendRejected(
                previousIndex: LogIndex(7),
                hint: position,
                readRound: ReadRound(5),
                session: ReplicationSession(2)
            ),
            .entriesLost(from: LogIndex(7), session: ReplicationSession(2)),
            .acknowledged(position, bound: position, session: ReplicationSession(2)),
            .installSnapshot(chunk),
            .snapshotStored(last: position, offset: 300, nextOffset: 600, session: ReplicationSession(2)),
            .timeoutNow,
            .termPassed,
            .readIndexRequest(ReadTicket(.max)),
            .readIndexResponse(ReadTicket(1), index: nil),
            .readIndexResponse(ReadTicket(1), index: LogIndex(UInt64(Int64.max) - 1)),
        ]
        let raft = kinds.map { kind in
            WireMessage.raft(RaftMessage(from: NodeID(1), to: NodeID(.max), term: Term(9), kind: kind))
        }
        let record = MemberRecord(
            NodeID(4),
            peerAddress: "127.0.0.1:7104",
            clientAddress: "127.0.0.1:7004",
            incarnation: .max,
            isToBePromoted: true
        )
        let commands: [AdminCommand] = [
            .add(record), .promote(NodeID(4)), .demote(NodeID(3)), .remove(NodeID(.max)),
            .change([.remove(NodeID(1)), .add(record), .demote(NodeID(2)), .promote(NodeID(7))]),
            .change((1...32).map { .remove(NodeID($0)) }), .transferLeadership(to: NodeID(2)),
            .transferLeadership(to: nil),
        ]
        let errors: [AdminError?] =
            [nil, .request(.noLeader), .request(.overloaded), .request(.timeout)]
            + AdminRefusal.allCases.map { .refused($0) }
        let refusals = RefusedProposal.Reason.allCases.map { reason in
            let id = ProposalID(process: .max, sequence: 4)
            return WireMessage.proposalRefused(RefusedProposal(id: id, term: Term(9), reason: reason))
        }
        let answers: [RemoteAnswer] =
            [
                .response([]), .response([1, 2]), .unknown, .session(.answerForgotten),
                .notAdmitted(VersionGap(member: NodeID(3), needed: 2, found: nil)),
            ] + RaftError.Refusal.allCases.map { .notDone($0) }
        let remote: [WireMessage] =
            [.request(1, .query([7])), .request(.max, .command([8, 9])), .request(2, .progress)]
            + answers.map { .answer(5, $0) }
        return raft + refusals + remote + [
            .proposal(ForwardedProposal(term: Term(9), payload: [UInt8](0..<40))),
            .introduction(record), .introduction(MemberRecord(NodeID(1))), .notMember(LogIndex(77)),
            .clock(ClockReading(timeOfDay: 1 << 50, askedAt: -5, isQuestion: true)),
            .machineVersion(7, isQuestion: true),
            .notAdmitted(
                ProposalID(process: 1, sequence: 2),
                Term(3),
                VersionGap(member: NodeID(4), needed: 6, found: 5)
            ),
            .hasNoLog(isQuestion: true), .hasNoLog(isQuestion: false), .diskFull(takesDeletions: true),
        ] + commands.map { .adminRequest(.max, $0) } + errors.map { .adminReply(3, $0) }
    }()

    private func decode(_ frame: [UInt8]) throws(WireError) -> WireMessage {
        do { return try frame.withUnsafeBytes { try WireCodec.decode($0) } } catch let error as WireError {
            throw error
        } catch {
            preconditionFailure("\(error) is not a wire error")
        }
    }

    private static let stamp = IdentityStamp(stage: .founded, identity: .max, incarnation: .max, receiver: .founder)

    private func encode(_ message: WireMessage) -> [UInt8] { WireCodec.encode(message, stamp: Self.stamp) }

    @Test("each message keeps its value beside a stamp", arguments: samples)
    func stamped(_ message: WireMessage) throws {
        let frame = encode(message)
        #expect(try frame.withUnsafeBytes { try WireCodec.decodeStamped($0) } == (message, Self.stamp))
        let isPromise =
            switch message {
            case .raft(let raft):
                switch raft.kind {
                case .voteResponse, .appendAccepted: true
                default: false
                }
            default: false
            }
        #expect(WireCodec.isPromise(frame) == isPromise)
    }

    @Test("a message has the bytes of protocol 9")
    func layout() {
        let stamp: [UInt8] = [2, 1] + [UInt8](repeating: 255, count: 16) + [1, 0, 0, 0, 0, 0, 0, 0, 0]
        let vote = RaftMessage(from: NodeID(1), to: NodeID(2), term: Term(300), kind: .voteResponse(granted: true))
        #expect(encode(.raft(vote)) == [0x84, 1, 2, 0xAC, 2, 1] + stamp)
        #expect(encode(.notMember(LogIndex(5))) == [18, 5, 0, 0, 0, 0, 0, 0, 0] + stamp)
    }

    @Test("a heartbeat or a batch is small, also with large numbers", arguments: [0, 100])
    func size(count: UInt64) throws {
        let last = LogPosition(index: LogIndex(1 << 51), term: Term(1000))
        let append = AppendEntries(
            previous: last,
            entries: (0..<count).map { LogEntry(term: last.term, index: LogIndex(1 << 51 + 1 + $0), kind: .noop) },
            leaderCommit: last.index,
            readRound: ReadRound(1 << 30),
            session: ReplicationSession(1000)
        )
        let message = RaftMessage(from: NodeID(1), to: NodeID(2), term: last.term, kind: .appendEntries(append))
        let frame = encode(.raft(message))
        #expect(try decode(frame) == .raft(message) && frame.count <= 69 + 13 * count)
    }

    @Test("a message that is cut anywhere or has an extra byte is refused", arguments: samples)
    func truncation(_ message: WireMessage) throws {
        let frame = encode(message)
        for count in frame.indices {
            let error = #expect(throws: WireError.self) { try decode(Array(frame[..<count])) }
            if case .raft = message, error == .badVarint { continue }
            #expect(error == .truncated)
        }
        #expect(throws: WireError.trailingBytes(1)) { try decode(frame + [0]) }
    }

    @Test("a frame of an unknown kind is refused")
    func unknownKind() {
        // 4 is the kind of a vote without the bit for varints.
        for kind in [99, 99 | 0x80, 4] as [UInt8] {
            #expect(throws: WireError.unknownKind(kind & 0x7F)) {
                try decode([kind] + [UInt8](repeating: 0, count: 24))
            }
        }
    }

    @Test("a refusal with an unknown reason is refused")
    func unknownRefusal() {
        var frame = encode(
            .proposalRefused(
                RefusedProposal(id: ProposalID(process: 1, sequence: 2), term: Term(3), reason: .overloaded)
            )
        )
        frame[frame.count - IdentityStamp.sizeBytes - 1] = 9
        #expect(throws: WireError.badRefusal) { try decode(frame) }
    }

    @Test("a change without steps, with too many or with an unknown kind is refused")
    func badChanges() {
        func frame(_ bytes: [UInt8]) -> [UInt8] { [19] + [UInt8](repeating: 0, count: 8) + bytes }
        for bytes in [[1, 0], [1, 33], [1, 1, 9], [9], [1, 255]] as [[UInt8]] {
            #expect(throws: WireError.badRequest) { try decode(frame(bytes + [UInt8](repeating: 0, count: 400))) }
        }
    }

    @Test("indexes and terms that would overflow are refused, and entries of later terms")
    func largeNumbers() throws {
        func vote(_ index: UInt64, _ term: UInt64, in current: UInt64) -> [UInt8] {
            let last = LogPosition(index: LogIndex(index), term: Term(term))
            let kind = RaftMessage.Kind.voteRequest(last: last, isTransfer: false)
            return encode(
                .raft(RaftMessage(from: NodeID(1), to: NodeID(2), term: Term(current), kind: kind))
            )
        }
        let most = UInt64(Int64.max) - 1
        _ = try decode(vote(most, most, in: most))
        for number in [most + 1, .max] {
            #expect(throws: WireError.numberOutOfRange(number)) { try decode(vote(number, 1, in: 1)) }
            #expect(throws: WireError.numberOutOfRange(number)) { try decode(vote(1, number, in: 1)) }
        }
        _ = try decode(vote(1, 1, in: Term.latest.rawValue))
        #expect(throws: WireError.numberOutOfRange(.max)) { try decode(vote(1, 1, in: .max)) }
        #expect(throws: WireError.numberOutOfRange(6)) { try decode(vote(1, 6, in: 5)) }
    }

    @Test("entries whose indexes would overflow are refused")
    func entriesBeyondTheEnd() throws {
        func frame(previous: UInt64) -> [UInt8] {
            // The encoder only uses the contents of the entries.
            let append = AppendEntries(
                previous: LogPosition(index: LogIndex(previous), term: Term(1)),
                entries: Self.entries,
                leaderCommit: .zero,
                readRound: .zero,
                session: .zero
            )
            return encode(
                .raft(RaftMessage(from: NodeID(1), to: NodeID(2), term: Term(9), kind: .appendEntries(append)))
            )
        }
        let last = UInt64(Int64.max) - 5
        guard case .raft(let message) = try decode(frame(previous: last)),
            case .appendEntries(let append) = message.kind
        else { return #expect(Bool(false), "another message came back") }
        #expect(append.lastIndex == LogIndex(UInt64(Int64.max) - 1))
        #expect(throws: WireError.numberOutOfRange(last + 1)) { try decode(frame(previous: last + 1)) }
    }

    @Test("an impossible number of entries is refused before memory is allocated")
    func announcedEntries() {
        var frame = encode(
            .raft(RaftMessage(from: NodeID(1), to: NodeID(2), term: Term(9), kind: .appendEntries(.emptyHeartbeat)))
        )
        let count = frame.count - IdentityStamp.sizeBytes - 1
        frame.replaceSubrange(count...count, with: [255, 255, 255, 255, 15])
        #expect(throws: WireError.truncated) { try decode(frame) }
    }

    @Test("an entry that is too long for the log is refused")
    func largePayload() throws {
        func frame(_ size: Int) -> [UInt8] {
            encode(.proposal(ForwardedProposal(term: Term(1), payload: [UInt8](repeating: 0, count: size))))
        }
        let most = WriteAheadLog.maximumPayloadBytes
        _ = try decode(frame(most))
        #expect(throws: WireError.payloadTooLarge(most + 1)) { try decode(frame(most + 1)) }
    }

    @Test("damaged frames are refused, or decoded to a message that can be encoded again")
    func fuzz() throws {
        var random = TestRandom.seeded()
        var refused = 0
        let frames = testSize(quick: 20_000, full: 100_000)
        for _ in 0..<frames {
            var frame = encode(Self.samples[random.below(Self.samples.count)])
            for _ in 0...random.below(4) where !frame.isEmpty {
                let place = random.below(frame.count)
                switch random.below(4) {
                case 0: frame[place] ^= 1 << UInt8(random.below(8))
                case 1: frame[place] = [0, 1, 127, 128, 255][random.below(5)]
                case 2: frame.removeSubrange(place..<min(frame.count, place + 1 + random.below(8)))
                default: frame.insert(contentsOf: random.bytes(random.below(8)), at: place)
                }
            }
            do throws(WireError) {
                let message = try decode(frame)
                #expect(try decode(encode(message)) == message)
            } catch {
                refused += 1
            }
        }
        #expect(refused > frames / 10)
    }
}
