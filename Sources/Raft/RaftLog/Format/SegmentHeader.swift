import RaftCore

/// The header of a segment file: its owner, and the log's state before its first batch. The page has two copies, in
/// case one sector is damaged.
///
///     0  magic "CONCLWAL"          56  sequence of the first batch  112  checksum of the batch before it, 4 bytes
///     8  format version, 4 bytes   64  index before it              116  unused, zero, 4 bytes
///    12  flags, 4 bytes            72  term of that index           120  index before the entries of the batch
///    16  segment id                80  hard state's term                 before it
///    24  cluster, 16 bytes         88  vote                         128  crc32c of bytes 0..<128
///    40  node                      96  snapshot's index
///    48  incarnation              104  snapshot's term
///
/// Flags: bit 0, the file was used before, so old data may follow its batches; bit 1, there is a vote. All integers are
/// little-endian. Batches start at byte 4096, so that writing them never touches the header's page.
///
/// The header records the log position, hard state and snapshot, so earlier segments can be removed. It does not
/// describe the first batch, which may replace earlier entries. A crash may lose that batch, and a different one may be
/// written in its place.
///
/// Format 1 had no position, hard state or snapshot, and only one copy. It is refused.
struct SegmentHeader: Hashable {
    static let magic: UInt64 = 0x4c41_574c_434e_4f43
    static let formatVersion: UInt32 = 2
    static let encodedSizeBytes = 132
    static let copyOffset = 2048
    static let batchesOffset = 4096
    private static let checksumOffset = 128

    /// Counted from 1. Ids are never reused.
    var id: UInt64
    var identity: LogIdentity
    /// The file was a segment before, so old batches may follow the new ones.
    var isRecycled = false
    var firstSequence: UInt64
    var previousChecksum: UInt32
    var previousBase: LogIndex
    var base: LogPosition
    var hardState: RaftHardState
    /// Zero if there was no snapshot yet.
    var snapshot: LogPosition

    enum Decoded: Hashable {
        case header(SegmentHeader, checksum: UInt32)
        case unknownVersion(UInt32)
        case damaged
    }

    /// Returns the header's checksum, which seeds the checksums of the segment's batches.
    func encode(into page: UnsafeMutableRawBufferPointer) -> UInt32 {
        page.store(Self.magic, at: 0)
        page.store(Self.formatVersion, at: 8)
        page.store(UInt32((isRecycled ? 1 : 0) | (hardState.vote == nil ? 0 : 2)), at: 12)
        page.store(id, at: 16)
        page.store(identity.cluster.high, at: 24)
        page.store(identity.cluster.low, at: 32)
        page.store(identity.node.rawValue, at: 40)
        page.store(identity.incarnation, at: 48)
        page.store(firstSequence, at: 56)
        page.store(base.index.rawValue, at: 64)
        page.store(base.term.rawValue, at: 72)
        page.store(hardState.term.rawValue, at: 80)
        page.store(hardState.vote?.rawValue ?? 0, at: 88)
        page.store(snapshot.index.rawValue, at: 96)
        page.store(snapshot.term.rawValue, at: 104)
        page.store(previousChecksum, at: 112)
        page.store(UInt32(0), at: 116)
        page.store(previousBase.rawValue, at: 120)
        let checksum = CRC32C.checksum(UnsafeRawBufferPointer(page).part(0, Self.checksumOffset))
        page.store(checksum, at: Self.checksumOffset)
        let copy = UnsafeMutableRawBufferPointer(rebasing: page[Self.copyOffset...])
        copy.copyMemory(from: UnsafeRawBufferPointer(page).part(0, Self.encodedSizeBytes))
        return checksum
    }

    /// Reads the first copy, or the second one if the first is damaged.
    static func decode(_ page: UnsafeRawBufferPointer) -> Decoded {
        let first = decodeOne(page)
        if case .header = first { return first }
        guard page.count >= copyOffset + encodedSizeBytes else { return first }
        let second = decodeOne(page.part(copyOffset, encodedSizeBytes))
        if case .header = second { return second }
        return first == .damaged ? second : first
    }

    /// Checks the version before the checksum, because other formats have the checksum elsewhere.
    private static func decodeOne(_ bytes: UnsafeRawBufferPointer) -> Decoded {
        guard bytes.count >= encodedSizeBytes, bytes.integer(at: 0, as: UInt64.self) == magic else { return .damaged }
        let version = bytes.integer(at: 8, as: UInt32.self)
        guard version == formatVersion else { return .unknownVersion(version) }
        let checksum = CRC32C.checksum(bytes.part(0, checksumOffset))
        guard bytes.integer(at: checksumOffset, as: UInt32.self) == checksum else { return .damaged }
        let flags = bytes.integer(at: 12, as: UInt32.self)
        let vote: UInt64 = bytes.integer(at: 88)
        let header = SegmentHeader(
            id: bytes.integer(at: 16),
            identity: LogIdentity(
                cluster: ClusterID(high: bytes.integer(at: 24), low: bytes.integer(at: 32)),
                node: NodeID(bytes.integer(at: 40)),
                incarnation: bytes.integer(at: 48)
            ),
            isRecycled: flags & 1 != 0,
            firstSequence: bytes.integer(at: 56),
            previousChecksum: bytes.integer(at: 112),
            previousBase: LogIndex(bytes.integer(at: 120)),
            base: bytes.position(at: 64),
            hardState: RaftHardState(term: Term(bytes.integer(at: 80)), vote: flags & 2 != 0 ? NodeID(vote) : nil),
            snapshot: bytes.position(at: 96)
        )
        return .header(header, checksum: checksum)
    }
}

// MARK: Errors

extension SegmentHeader {
    /// Decodes the first page of a file. `page` is nil if the file is shorter than a page.
    static func read(
        _ page: UnsafeRawBufferPointer?,
        file: String,
        location: String
    ) throws(LogError) -> (header: SegmentHeader, checksum: UInt32) {
        switch page.map(decode) ?? .damaged {
        case .header(let header, let checksum):
            return (header, checksum)
        case .unknownVersion(let version):
            throw .unknownVersion(file: "\(location)/\(file)", found: version, supported: formatVersion)
        case .damaged:
            throw damaged(file: file, location: location)
        }
    }

    static func damaged(file: String, location: String) -> LogError {
        .corrupt(Corruption(kind: .segmentHeader, location: location, file: file, offset: 0))
    }
}

// MARK: Names

extension SegmentHeader {
    static func fileName(_ id: UInt64) -> String { "segment-\(hexadecimal(id)).wal" }

    /// The name of a segment whose header is not durable yet. After a crash, opening the log removes such files.
    static func temporaryName(_ id: UInt64) -> String { fileName(id) + ".tmp" }

    static func id(fromFileName name: String) -> UInt64? {
        guard name.count == 28, name.hasPrefix("segment-"), name.hasSuffix(".wal") else { return nil }
        guard let id = UInt64(name.dropFirst(8).dropLast(4), radix: 16), fileName(id) == name else { return nil }
        return id
    }
}

extension UnsafeRawBufferPointer {
    func position(at offset: Int) -> LogPosition {
        LogPosition(index: LogIndex(integer(at: offset)), term: Term(integer(at: offset + 8)))
    }
}
