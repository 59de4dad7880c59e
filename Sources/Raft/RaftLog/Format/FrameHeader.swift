import RaftCore

/// The header of a frame. A frame is one batch in the file, written and synced at once.
///
///     0  magic                               48  frame length in bytes
///     4  checksum of bytes 8..<80            52  entry count
///     8  sequence, 8 bytes                   56  checksum of the table
///    16  index before the entries, 8 bytes   60  checksum (bytes 4..<8) of the frame before
///    24  term of that index, 8 bytes         64  index before the entries of the frame before, 8 bytes
///    32  hard state's term, 8 bytes          72  flags
///    40  vote, 8 bytes                       76  table length in bytes
///
/// Flags: bit 0, there is a vote; bit 1, records a snapshot; bit 2, that snapshot replaces the whole log; bit 3,
/// contains repaired entries.
///
/// Then comes the table. In a snapshot record or a repair, the table starts with 16 bytes: the snapshot's index and
/// term, or the first repaired index and zero. Each entry has 16 bytes: term, payload length in the low 24 bits and
/// kind in the high 8, payload checksum. Then come the payloads, and zeros up to a multiple of 8 bytes or to the end of
/// a sector.
///
/// The header checksum covers the table checksum, which covers the payload checksums. The segment header's checksum
/// seeds the header checksum, so a frame from an earlier use of the file, or one that a client sent as a value, is not
/// accepted.
///
/// Each header has the whole hard state and the position before its entries. So after the loss of an earlier batch, the
/// vote is still known, and so are the indexes of the missing entries.
struct FrameHeader: Hashable {
    static let magic: UInt32 = 0x4d52_4643
    static let sizeBytes = 80
    static let checkedBytes = 72
    static let extensionSizeBytes = 16
    static let entrySizeBytes = 16
    /// Limits the memory that a reader needs. A header with a longer frame is damaged.
    static let maximumLengthBytes = 32 << 20
    /// The longest payload that the table can describe.
    static let maximumPayloadBytes = (1 << 24) - 1

    enum Purpose: Hashable {
        /// Truncates the log after `base` and appends the entries, if any.
        case append
        /// Records a complete snapshot.
        case snapshot
        /// Records a snapshot that replaces the whole log.
        case replacingSnapshot
        /// Contains intact copies of damaged entries.
        case repair
    }

    var sequence: UInt64
    /// The position before the entries; without entries, and for repairs, the end of the log.
    var base: LogPosition
    var hardState: RaftHardState
    var purpose: Purpose
    var lengthBytes: Int
    var entryCount: Int
    var tableChecksum: UInt32
    var previousChecksum: UInt32
    /// The index of the previous frame's `base`. That frame truncated the log after this index.
    var previousBase: LogIndex
    var checksum: UInt32

    var entriesOffset: Int { Self.sizeBytes + (purpose == .append ? 0 : Self.extensionSizeBytes) }
    var tableSizeBytes: Int { entriesOffset - Self.sizeBytes + entryCount * Self.entrySizeBytes }

    /// The indexes of appended entries; nil without entries, and for repairs.
    var indexes: ClosedRange<LogIndex>? {
        purpose == .append && entryCount > 0 ? base.index.next...(base.index + entryCount) : nil
    }

    static func lengthBytes(_ purpose: Purpose, entryCount: Int, payloadBytes: Int) -> Int {
        let table = (purpose == .append ? 0 : extensionSizeBytes) + entryCount * entrySizeBytes
        return (sizeBytes + table + payloadBytes + 7) & ~7
    }

    /// Returns nil unless the checksum is right and the fields are consistent.
    init?(_ bytes: UnsafeRawBufferPointer, seed: UInt32) {
        guard bytes.count >= Self.sizeBytes, bytes.integer(at: 0, as: UInt32.self) == Self.magic else { return nil }
        checksum = bytes.integer(at: 4)
        guard CRC32C.checksum(bytes.part(8, Self.checkedBytes), continuing: seed) == checksum else { return nil }
        sequence = bytes.integer(at: 8)
        base = bytes.position(at: 16)
        lengthBytes = Int(bytes.integer(at: 48, as: UInt32.self))
        entryCount = Int(bytes.integer(at: 52, as: UInt32.self))
        tableChecksum = bytes.integer(at: 56)
        previousChecksum = bytes.integer(at: 60)
        previousBase = LogIndex(bytes.integer(at: 64))
        let flags = bytes.integer(at: 72, as: UInt32.self)
        let vote: UInt64 = bytes.integer(at: 40)
        hardState = RaftHardState(term: Term(bytes.integer(at: 32)), vote: flags & 1 != 0 ? NodeID(vote) : nil)
        guard let purpose = Purpose(flags: flags & ~1) else { return nil }
        self.purpose = purpose
        guard lengthBytes <= Self.maximumLengthBytes, lengthBytes % 8 == 0 else { return nil }
        guard Int(bytes.integer(at: 76, as: UInt32.self)) == tableSizeBytes else { return nil }
        guard Self.sizeBytes + tableSizeBytes <= lengthBytes else { return nil }
        guard base.index.rawValue < UInt64(Int64.max) - UInt64(entryCount) else { return nil }
    }
}

extension FrameHeader.Purpose {
    var flags: UInt32 {
        switch self {
        case .append: 0
        case .snapshot: 2
        case .replacingSnapshot: 6
        case .repair: 8
        }
    }

    init?(flags: UInt32) {
        switch flags {
        case 0: self = .append
        case 2: self = .snapshot
        case 6: self = .replacingSnapshot
        case 8: self = .repair
        default: return nil
        }
    }
}
