import ConclaveBytes
import ConclaveRaftLog
import RaftCore

struct WireWriter {
    private(set) var bytes: [UInt8] = []
    /// Whether numbers of more than one byte are written as `Varint`. They must then not be negative.
    var usesVarints = false

    init(reserving size: Int) { bytes.reserveCapacity(size) }

    init(continuing bytes: consuming [UInt8]) { self.bytes = bytes }

    mutating func put<Number: FixedWidthInteger>(_ number: Number) {
        if usesVarints, Number.bitWidth > 8 { return Varint.write(UInt64(number)) { bytes.append($0) } }
        withUnsafeBytes(of: number.littleEndian) { bytes.append(contentsOf: $0) }
    }

    mutating func put(_ flag: Bool) { bytes.append(flag ? 1 : 0) }

    mutating func put(_ content: [UInt8]) {
        put(UInt32(content.count))
        bytes.append(contentsOf: content)
    }

    mutating func put(_ position: LogPosition) {
        put(position.index.rawValue)
        put(position.term.rawValue)
    }

    mutating func put(_ reading: ClockReading) {
        put(reading.timeOfDay)
        put(reading.askedAt)
        put(reading.isQuestion)
    }

    mutating func put(_ gap: VersionGap) {
        put(gap.member.rawValue)
        put(gap.needed)
        put(gap.found != nil)
        if let found = gap.found { put(found) }
    }

    mutating func put(_ chunk: SnapshotChunk) {
        put(chunk.snapshot.last)
        put(chunk.snapshot.configuration.encoded())
        put(chunk.session.rawValue)
        put(chunk.offset)
        put(chunk.isLast)
        put(chunk.bytes)
    }

    mutating func put(_ append: AppendEntries) {
        put(append.previous)
        put(append.leaderCommit.rawValue)
        put(append.readRound.rawValue)
        put(append.session.rawValue)
        put(UInt32(append.entries.count))
        for entry in append.entries {
            put(entry.term.rawValue)
            put(entry.kind.rawValue)
            put(entry.payload)
        }
    }
}

/// Reads fields from a frame. Each length is checked before it is used.
struct WireReader {
    private var reader: ByteReader<UnsafeRawBufferPointer>
    /// The highest term that `takeTerm` accepts. Set to the message's term, because the sender has no later entries.
    var latestTerm = Term.latest
    /// See `WireWriter.usesVarints`.
    var usesVarints = false

    init(_ frame: UnsafeRawBufferPointer) { reader = ByteReader(frame) }

    var remaining: Int { reader.remaining }

    mutating func take<Number: FixedWidthInteger>() throws(WireError) -> Number {
        if usesVarints, Number.bitWidth > 8 {
            guard let wide = try? reader.varint(allowsPadding: false) else { throw .badVarint }
            guard let number = Number(exactly: wide) else { throw .numberOutOfRange(wide) }
            return number
        }
        guard let number = reader.integer(Number.self) else { throw .truncated }
        return number
    }

    mutating func takeFlag() throws(WireError) -> Bool {
        let byte: UInt8 = try take()
        return byte != 0
    }

    /// Indexes start at zero and increase by one, so a valid one fits in 63 bits.
    mutating func takeNumber() throws(WireError) -> UInt64 {
        let number: UInt64 = try take()
        guard number < UInt64(Int64.max) else { throw .numberOutOfRange(number) }
        return number
    }

    mutating func takeTerm() throws(WireError) -> Term {
        let term = Term(try take())
        guard term <= latestTerm else { throw .numberOutOfRange(term.rawValue) }
        return term
    }

    mutating func takeIndex() throws(WireError) -> LogIndex { LogIndex(try takeNumber()) }

    mutating func takePayload() throws(WireError) -> [UInt8] {
        let count: UInt32 = try take()
        guard let range = reader.range(Int(count)) else { throw .truncated }
        guard Int(count) <= WriteAheadLog.maximumPayloadBytes else { throw .payloadTooLarge(Int(count)) }
        return [UInt8](reader.bytes[range])
    }

    mutating func takePosition() throws(WireError) -> LogPosition {
        let index = try takeIndex()
        return LogPosition(index: index, term: try takeTerm())
    }

    mutating func takeRefusedProposal() throws(WireError) -> RefusedProposal {
        let process: UInt64 = try take()
        let id = ProposalID(process: process, sequence: try take())
        let term = try takeTerm()
        let code: UInt8 = try take()
        guard let reason = RefusedProposal.Reason(rawValue: code) else { throw .badRefusal }
        return RefusedProposal(id: id, term: term, reason: reason)
    }

    mutating func takeClockReading() throws(WireError) -> ClockReading {
        let reading = ClockReading(timeOfDay: try take(), askedAt: try take(), isQuestion: try takeFlag())
        for time in [reading.timeOfDay, reading.askedAt] where !ClockReading.range.contains(time) {
            throw .numberOutOfRange(UInt64(bitPattern: time))
        }
        return reading
    }

    mutating func takeGap() throws(WireError) -> VersionGap {
        var gap = VersionGap(member: NodeID(try take()), needed: try take())
        if try takeFlag() { gap.found = try take() as UInt32 }
        return gap
    }

    mutating func takeRemoteRequest() throws(WireError) -> RemoteRequest {
        let code: UInt8 = try take()
        let bytes = try takePayload()
        switch code {
        case 0: return .query(bytes)
        case 1: return .command(bytes)
        case 2 where bytes.isEmpty: return .progress
        default: throw .badRequest
        }
    }

    mutating func takeRemoteAnswer() throws(WireError) -> RemoteAnswer {
        let code: UInt8 = try take()
        let bytes = try takePayload()
        switch code {
        case 0: return .response(bytes)
        case 1 where bytes.isEmpty: return .notDone(.noLeader)
        case 1:
            guard bytes.count == 1, let refusal = RaftError.Refusal(rawValue: bytes[0]) else { throw .badRequest }
            return .notDone(refusal)
        case 2 where bytes.isEmpty: return .unknown
        case 3:
            guard bytes.count == 1, let refusal = SessionRefusal(rawValue: bytes[0]) else { throw .badRequest }
            return .session(refusal)
        case 4 where bytes.isEmpty: return .notAdmitted(try takeGap())
        default: throw .badRequest
        }
    }

    mutating func takeSnapshotChunk() throws(WireError) -> SnapshotChunk {
        let last = try takePosition()
        guard let configuration = Configuration(decoding: try takePayload()) else { throw .badConfiguration }
        let session = ReplicationSession(try take())
        let offset = try takeNumber()
        let isLast = try takeFlag()
        return SnapshotChunk(
            snapshot: SnapshotMetadata(last: last, configuration: configuration),
            offset: offset,
            bytes: try takePayload(),
            isLast: isLast,
            session: session
        )
    }

    mutating func takeAppendEntries() throws(WireError) -> AppendEntries {
        let previous = try takePosition()
        let leaderCommit = try takeIndex()
        let readRound = ReadRound(try take())
        let session = ReplicationSession(try take())
        let count: UInt32 = try take()
        // Each entry takes at least 13 bytes, or 3 with varints, so a larger count is invalid.
        guard Int(count) <= remaining / (usesVarints ? 3 : 13) else { throw .truncated }
        guard previous.index.rawValue < UInt64(Int64.max) - UInt64(count) else {
            throw .numberOutOfRange(previous.index.rawValue)
        }
        var entries: [LogEntry] = []
        entries.reserveCapacity(Int(count))
        var last = previous
        for _ in 0..<count {
            let term = try takeTerm()
            let code: UInt8 = try take()
            guard let kind = LogEntry.Kind(rawValue: code) else { throw .unknownEntryKind(code) }
            guard term >= last.term else { throw .badEntries }
            last = LogPosition(index: last.index.next, term: term)
            let payload = try takePayload()
            if kind == .configuration, Configuration(decoding: payload) == nil { throw .badConfiguration }
            entries.append(LogEntry(term: term, index: last.index, kind: kind, payload: payload))
        }
        return AppendEntries(
            previous: previous,
            entries: entries,
            leaderCommit: leaderCommit,
            readRound: readRound,
            session: session
        )
    }
}
