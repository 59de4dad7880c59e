import RaftCore

/// A segment before the last one.
struct SealedSegment: Hashable {
    let id: UInt64
    let base: LogPosition
    /// The highest index of `base` and the segment's entries.
    let highestIndex: LogIndex
    let usedBytes: Int
    let sizeBytes: Int
}

/// The last segment, to which batches are appended.
struct ActiveSegment {
    let file: DiskFile
    let id: UInt64
    let base: LogPosition
    /// The header's checksum. It seeds the checksums of the batches.
    let seed: UInt32
    var sizeBytes: Int
    /// The offset of the next batch.
    var end: Int
    /// The offset up to which all blocks were written before. See `writeZerosAhead`.
    var zeroedEnd: Int
    /// The highest index of `base` and the segment's entries.
    var highestIndex: LogIndex

    var sealed: SealedSegment {
        SealedSegment(id: id, base: base, highestIndex: highestIndex, usedBytes: end, sizeBytes: sizeBytes)
    }

    init(_ tail: Recovery.Tail) {
        file = tail.reader.file
        id = tail.header.id
        base = tail.header.base
        seed = tail.seed
        sizeBytes = tail.reader.sizeBytes
        end = tail.stop.offset
        zeroedEnd = tail.header.isRecycled ? sizeBytes : end
        highestIndex = tail.stop.highestIndex
    }

    private init(_ file: DiskFile, _ header: SegmentHeader, seed: UInt32, sizeBytes: Int) {
        self.file = DiskFile(number: file.number, name: SegmentHeader.fileName(header.id))
        id = header.id
        base = header.base
        self.seed = seed
        self.sizeBytes = sizeBytes
        end = SegmentHeader.batchesOffset
        zeroedEnd = header.isRecycled ? sizeBytes : end
        highestIndex = header.base.index
    }

    /// Creates a segment file and its header. The file gets its final name only when the header is durable, so a
    /// segment with a bad header is always damaged, never the result of a crash.
    static func create(on disk: any Disk, _ header: SegmentHeader, sizeBytes: Int) throws(DiskError) -> ActiveSegment {
        let temporary = SegmentHeader.temporaryName(header.id)
        let file = try disk.create(temporary)
        do throws(DiskError) {
            try disk.reserve(file, sizeBytes: sizeBytes)
            return try publish(on: disk, file, temporary, header, sizeBytes: sizeBytes)
        } catch {
            disk.close(file)
            // Frees the space. Has no effect after the rename.
            if error.cause == .noSpace { try? disk.remove(temporary) }
            throw error
        }
    }

    /// Turns a spare file into a segment. `header.isRecycled` must say whether the file was a segment before.
    static func reuse(_ spare: String, on disk: any Disk, _ header: SegmentHeader) throws(DiskError) -> ActiveSegment {
        let file = try disk.open(spare)
        do throws(DiskError) {
            return try publish(on: disk, file, spare, header, sizeBytes: try disk.size(of: file))
        } catch {
            disk.close(file)
            throw error
        }
    }

    private static func publish(
        on disk: any Disk,
        _ file: DiskFile,
        _ name: String,
        _ header: SegmentHeader,
        sizeBytes: Int
    ) throws(DiskError) -> ActiveSegment {
        let page = RawStorage(zeros: SegmentHeader.batchesOffset)
        let seed = header.encode(into: page.bytes)
        try disk.write(file, at: 0, UnsafeRawBufferPointer(page.bytes))
        try disk.sync(file)
        try disk.rename(name, to: SegmentHeader.fileName(header.id))
        try disk.syncDirectory()
        return ActiveSegment(file, header, seed: seed, sizeBytes: sizeBytes)
    }
}
