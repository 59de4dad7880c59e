import RaftCore

// MARK: Writing

struct Batch {
    var sequence: UInt64
    var previousChecksum: UInt32
    var previousBase: LogIndex
    var base: LogPosition
    var hardState: RaftHardState
    var purpose: FrameHeader.Purpose
    /// The snapshot to record, if any.
    var snapshot = LogPosition.start
    var entries: ArraySlice<LogEntry>

    /// `frame` must have exactly the frame's length. Returns the header's checksum.
    func encode(into frame: UnsafeMutableRawBufferPointer, seed: UInt32) -> UInt32 {
        let readable = UnsafeRawBufferPointer(frame)
        var tableEnd = FrameHeader.sizeBytes
        if purpose != .append {
            frame.store(purpose == .repair ? entries.first?.index.rawValue ?? 0 : snapshot.index.rawValue, at: tableEnd)
            frame.store(snapshot.term.rawValue, at: tableEnd + 8)
            tableEnd += FrameHeader.extensionSizeBytes
        }
        var payloadEnd = tableEnd + entries.count * FrameHeader.entrySizeBytes
        // Iterating over the entries directly would retain and release each payload.
        entries.withUnsafeBufferPointer { entries in
            for position in entries.indices {
                let count = entries[position].payload.count
                entries[position].payload.withUnsafeBytes { payload in
                    guard let start = payload.baseAddress else { return }
                    (frame.baseAddress! + payloadEnd).copyMemory(from: start, byteCount: count)
                }
                frame.store(entries[position].term.rawValue, at: tableEnd)
                frame.store(UInt32(count) | UInt32(entries[position].kind.rawValue) << 24, at: tableEnd + 8)
                frame.store(CRC32C.checksum(readable.part(payloadEnd, count)), at: tableEnd + 12)
                tableEnd += FrameHeader.entrySizeBytes
                payloadEnd += count
            }
        }
        _ = frame[payloadEnd...].initializeMemory(as: UInt8.self, repeating: 0)

        let tableSize = tableEnd - FrameHeader.sizeBytes
        frame.store(FrameHeader.magic, at: 0)
        frame.store(sequence, at: 8)
        frame.store(base.index.rawValue, at: 16)
        frame.store(base.term.rawValue, at: 24)
        frame.store(hardState.term.rawValue, at: 32)
        frame.store(hardState.vote?.rawValue ?? 0, at: 40)
        frame.store(UInt32(frame.count), at: 48)
        frame.store(UInt32(entries.count), at: 52)
        frame.store(CRC32C.checksum(readable.part(FrameHeader.sizeBytes, tableSize)), at: 56)
        frame.store(previousChecksum, at: 60)
        frame.store(previousBase.rawValue, at: 64)
        frame.store(purpose.flags | (hardState.vote == nil ? 0 : 1), at: 72)
        frame.store(UInt32(tableSize), at: 76)
        let checksum = CRC32C.checksum(readable.part(8, FrameHeader.checkedBytes), continuing: seed)
        frame.store(checksum, at: 4)
        return checksum
    }
}

// MARK: Reading

extension FrameHeader {
    /// The condition of a frame with an intact header.
    enum Verdict: Hashable {
        case sound
        case tableDamaged
        /// The payloads at these positions are damaged. Their terms, indexes and checksums are known.
        case payloadsDamaged(Set<Int>)
        case unknownKind(UInt8)
    }

    /// Checks everything that the header's checksum does not cover. `frame` has `lengthBytes` bytes.
    func verify(_ frame: UnsafeRawBufferPointer) -> Verdict {
        guard CRC32C.checksum(frame.part(Self.sizeBytes, tableSizeBytes)) == tableChecksum else { return .tableDamaged }
        var table = entriesOffset
        var payload = Self.sizeBytes + tableSizeBytes
        var damaged: Set<Int> = []
        for position in 0..<entryCount {
            let word: UInt32 = frame.integer(at: table + 8)
            let count = Int(word & 0xff_ffff)
            guard payload + count <= frame.count else { return .tableDamaged }
            guard LogEntry.Kind(rawValue: UInt8(word >> 24)) != nil else { return .unknownKind(UInt8(word >> 24)) }
            if CRC32C.checksum(frame.part(payload, count)) != frame.integer(at: table + 12, as: UInt32.self) {
                damaged.insert(position)
            }
            table += Self.entrySizeBytes
            payload += count
        }
        return damaged.isEmpty ? .sound : .payloadsDamaged(damaged)
    }

    /// The position of the snapshot that the frame records. The table must be intact.
    func snapshot(in frame: UnsafeRawBufferPointer) -> LogPosition { frame.position(at: Self.sizeBytes) }

    /// The index of the frame's first entry. The table must be intact.
    func firstIndex(in frame: UnsafeRawBufferPointer) -> LogIndex {
        purpose == .repair ? LogIndex(frame.integer(at: Self.sizeBytes)) : base.index.next
    }

    /// Calls `body` for each entry, in order. The table must be intact. Entries at `damaged` positions have no payload,
    /// and come with the checksum of the lost payload.
    func forEachEntry(
        in frame: UnsafeRawBufferPointer,
        damaged: Set<Int>,
        _ body: (LogEntry, _ lostChecksum: UInt32?) -> Void
    ) {
        let first = firstIndex(in: frame)
        var table = entriesOffset
        var payload = Self.sizeBytes + tableSizeBytes
        for position in 0..<entryCount {
            let word: UInt32 = frame.integer(at: table + 8)
            let count = Int(word & 0xff_ffff)
            guard let kind = LogEntry.Kind(rawValue: UInt8(word >> 24)) else {
                preconditionFailure("verify let the unknown entry kind \(word >> 24) pass")
            }
            let isLost = !damaged.isEmpty && damaged.contains(position)
            let entry = LogEntry(
                term: Term(frame.integer(at: table)),
                index: first + position,
                kind: kind,
                payload: isLost ? [] : [UInt8](frame.part(payload, count))
            )
            body(entry, isLost ? frame.integer(at: table + 12) : nil)
            table += Self.entrySizeBytes
            payload += count
        }
    }
}
