/// Identifies a command across servers and restarts, so that a server recognises its own commands in the log.
package struct ProposalID: Hashable, Sendable {
    /// Random per process, so that a restarted server does not mistake an old command for a new one.
    package var process: UInt64
    /// The number of the proposal in this process, starting at 1.
    package var sequence: UInt64

    package init(process: UInt64, sequence: UInt64) {
        self.process = process
        self.sequence = sequence
    }
}

package enum ProposalPurpose: Hashable, Sendable {
    /// A command without a session. Repeating it may apply it twice.
    case command
    /// A command that is applied once, even if it is repeated.
    case sessionCommand(SessionCommand)
    case registerSession
    case keepSessionAlive(SessionID)
    case endSession(SessionID)

    var hasCommand: Bool {
        switch self {
        case .command, .sessionCommand: true
        case .registerSession, .keepSessionAlive, .endSession: false
        }
    }
}

/// The header of a command's log entry. Its encoding, little endian: purpose (1), process (8), sequence (8). Except for
/// a plain command: the leader's time (8), then the session (8) if there is one, then for a session's command its
/// sequence (8) and first unanswered command (8). If the purpose has bit 7 set, the version (4) that the command needs.
/// The command follows.
package struct ProposalHeader: Hashable, Sendable {
    package var id: ProposalID
    package var purpose: ProposalPurpose
    /// Log time in nanoseconds. The leader sets it when it appends the entry. 0 until then, and in plain commands.
    package var stamp: UInt64 = 0
    /// The version of the state machine that the command needs. Version 0 is not encoded.
    package var version: UInt32

    package init(id: ProposalID, purpose: ProposalPurpose, stamp: UInt64 = 0, version: UInt32 = 0) {
        self.version = version
        self.id = id
        self.purpose = purpose
        self.stamp = stamp
    }

    /// The largest size of a header without a version.
    package static let maximumSizeBytes = 49
    static let versionSizeBytes = 4

    private static let stampOffset = 17
    private static let versionBit: UInt8 = 0x80

    private var code: UInt8 {
        switch purpose {
        case .command: 0
        case .sessionCommand: 1
        case .registerSession: 2
        case .keepSessionAlive: 3
        case .endSession: 4
        }
    }

    /// The header and the command, with one allocation and one copy.
    func payload(_ command: [UInt8]) -> [UInt8] {
        let isPlain = purpose == .command && version == 0
        let capacity = (isPlain ? Self.stampOffset : Self.maximumSizeBytes + Self.versionSizeBytes) + command.count
        // SAFETY: no header is longer than the capacity allows, and `count` covers exactly what is written.
        return [UInt8](unsafeUninitializedCapacity: capacity) { buffer, count in
            let raw = UnsafeMutableRawBufferPointer(buffer)
            func put<Number: FixedWidthInteger & BitwiseCopyable>(_ number: Number) {
                raw.storeBytes(of: number.littleEndian, toByteOffset: count, as: Number.self)
                count += MemoryLayout<Number>.size
            }
            put(version > 0 ? code | Self.versionBit : code)
            put(id.process)
            put(id.sequence)
            if purpose != .command { put(stamp) }
            switch purpose {
            case .command, .registerSession: break
            case .keepSessionAlive(let session), .endSession(let session): put(session.rawValue)
            case .sessionCommand(let label):
                put(label.session.rawValue)
                put(label.sequence)
                put(label.firstUnanswered)
            }
            if version > 0 { put(version) }
            command.withUnsafeBytes { UnsafeMutableRawBufferPointer(rebasing: raw[count...]).copyMemory(from: $0) }
            count += command.count
        }
    }

    /// Sets the leader's time in an entry. Plain commands have none.
    static func stamp(_ payload: inout [UInt8], _ time: UInt64) {
        guard payload.count >= stampOffset + 8, payload[0] & ~versionBit != 0 else { return }
        payload.withUnsafeMutableBytes {
            $0.storeBytes(of: time.littleEndian, toByteOffset: stampOffset, as: UInt64.self)
        }
    }

    /// Reads only the id, because this runs for every entry. Returns nil if the payload is too short for a command.
    static func id(of payload: [UInt8]) -> ProposalID? {
        guard payload.count >= stampOffset else { return nil }
        return payload.withUnsafeBytes { raw in
            ProposalID(
                process: UInt64(littleEndian: raw.loadUnaligned(fromByteOffset: 1, as: UInt64.self)),
                sequence: UInt64(littleEndian: raw.loadUnaligned(fromByteOffset: 9, as: UInt64.self))
            )
        }
    }

    /// The version that a valid payload needs. Fast if that is 0, because this runs for every proposal.
    static func version(of payload: [UInt8]) -> UInt32 {
        guard let code = payload.first, code & versionBit != 0 else { return 0 }
        return (try? decode(payload))?.header.version ?? 0
    }

    /// Decodes the header. Also returns the offset of the command.
    /// - Throws: `WireError` if the payload is invalid.
    static func decode(_ payload: [UInt8]) throws(WireError) -> (header: ProposalHeader, commandStart: Int) {
        guard let id = id(of: payload) else { throw .truncated }
        let (purpose, stamp, start): (ProposalPurpose, UInt64, Int)
        switch payload[0] & ~versionBit {
        case 0:
            purpose = .command
            stamp = 0
            start = stampOffset
        case 1:
            let command = SessionCommand(
                session: SessionID(rawValue: try number(1, payload)),
                sequence: try number(2, payload),
                firstUnanswered: try number(3, payload)
            )
            guard command.sequence >= 1, command.firstUnanswered <= command.sequence else { throw .badSessions }
            purpose = .sessionCommand(command)
            stamp = try number(0, payload)
            start = maximumSizeBytes
        case 2:
            purpose = .registerSession
            stamp = try number(0, payload)
            start = stampOffset + 8
        case 3:
            purpose = .keepSessionAlive(SessionID(rawValue: try number(1, payload)))
            stamp = try number(0, payload)
            start = stampOffset + 16
        case 4:
            purpose = .endSession(SessionID(rawValue: try number(1, payload)))
            stamp = try number(0, payload)
            start = stampOffset + 16
        default: throw .unknownKind(payload[0])
        }
        var header = ProposalHeader(id: id, purpose: purpose, stamp: stamp)
        guard payload[0] & versionBit != 0 else { return (header, start) }
        guard purpose.hasCommand else { throw .unknownKind(payload[0]) }
        guard payload.count >= start + versionSizeBytes else { throw .truncated }
        header.version = payload.withUnsafeBytes {
            UInt32(littleEndian: $0.loadUnaligned(fromByteOffset: start, as: UInt32.self))
        }
        return (header, start + versionSizeBytes)
    }

    private static func number(_ position: Int, _ payload: [UInt8]) throws(WireError) -> UInt64 {
        let offset = stampOffset + position * 8
        guard payload.count >= offset + 8 else { throw .truncated }
        return payload.withUnsafeBytes {
            UInt64(littleEndian: $0.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
        }
    }
}
