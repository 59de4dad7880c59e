import ConclavePlatform
import RaftCore

extension Recovery {
    /// The torn batch after the last intact one, if there is one. Call it only if no later batch exists.
    ///
    /// In a new file, the result covers all remaining nonzero bytes. In a recycled file, it covers only the torn batch:
    /// old batches fail this segment's checksums anyway.
    func tornTail(_ tail: inout Tail) throws(LogError) -> TornTail? {
        let garbage = tail.header.isRecycled ? try tornBatchRange(&tail) : try nonZeroRange(&tail)
        guard let garbage else { return nil }
        return TornTail(
            file: tail.reader.file.name,
            offset: tail.stop.offset,
            lengthBytes: garbage.count,
            entries: tail.stop.header?.indexes
        )
    }

    /// Overwrites a torn batch, so that it cannot be mistaken for a later one.
    ///
    /// Returns false, and changes nothing, if that would rewrite a sector of an earlier batch or need free space. No
    /// batch may follow in this segment until it is erased.
    func remove(_ torn: TornTail, _ tail: Tail) throws(LogError) -> Bool {
        guard torn.offset.isMultiple(of: disk.medium.sectorBytes), !disk.medium.copiesOnWrite else { return false }
        try io { () throws(DiskError) in try torn.erase(in: tail.reader.file, on: disk) }
        return true
    }

    /// The range from the end of the batches to the last byte that is not zero.
    private func nonZeroRange(_ tail: inout Tail) throws(LogError) -> Range<Int>? {
        let start = tail.stop.offset
        var end = start
        var offset = start
        while offset < tail.reader.sizeBytes {
            let count = min(SegmentReader.windowSizeBytes, tail.reader.sizeBytes - offset)
            guard let chunk = try tail.reader.bytes(at: offset, count: count), let first = chunk.baseAddress else {
                break
            }
            if conclave_is_zero(first, count) == 0 { end = offset + (chunk.lastIndex { $0 != 0 } ?? 0) + 1 }
            offset += count
        }
        return end > start ? start..<end : nil
    }

    /// The range of a torn batch, as far as its header is readable; nil if the bytes are from the file's earlier use.
    private func tornBatchRange(_ tail: inout Tail) throws(LogError) -> Range<Int>? {
        let start = tail.stop.offset
        guard let bytes = try tail.reader.bytes(at: start, count: FrameHeader.sizeBytes) else { return nil }
        // The sequence alone is not enough: a number in the table of an earlier torn batch could equal it.
        let isBegun =
            bytes.integer(at: 0, as: UInt32.self) == FrameHeader.magic
            && bytes.integer(at: 8, as: UInt64.self) == replay.nextSequence
        let isOurs = isBegun || bytes.integer(at: 60, as: UInt32.self) == replay.previousChecksum
        guard isOurs else { return nil }
        let length = tail.stop.header?.lengthBytes ?? FrameHeader.sizeBytes
        return start..<min(start + length, tail.reader.sizeBytes)
    }

    /// Makes the last batch durable, because the process may have been killed before it synced that batch.
    ///
    /// After a failed sync, the operating system may treat the batch's pages as clean although they never reached the
    /// disk (rule P32). Such a batch was not acknowledged, and is written again. Any other must not be (rule P33).
    func makeDurable(_ tail: inout Tail) throws(LogError) {
        let file = tail.reader.file
        if let range = tail.stop.lastFrame,
            let frame = try tail.reader.bytes(at: range.lowerBound, count: range.count)
        {
            try io { () throws(DiskError) in
                if try !isStored(frame, in: file, at: range.lowerBound) {
                    try disk.write(file, at: range.lowerBound, frame)
                }
            }
        }
        try io { () throws(DiskError) in
            try disk.sync(file)
            try disk.syncDirectory()
        }
    }

    /// Whether stable storage is known to have these bytes.
    private func isStored(_ frame: UnsafeRawBufferPointer, in file: DiskFile, at offset: Int) throws(DiskError) -> Bool
    {
        // Without physical sectors, writing again is harmless.
        guard disk.medium.sectorBytes > 1 else { return false }
        try disk.sync(file)
        guard disk.dropCache(of: file) else { return false }
        let stored = RawStorage(capacity: frame.count)
        defer { withExtendedLifetime(stored) {} }
        let buffer = UnsafeMutableRawBufferPointer(rebasing: stored.bytes[..<frame.count])
        return try disk.read(file, at: offset, into: buffer) == frame.count && frame.elementsEqual(buffer)
    }
}

extension TornTail {
    /// Overwrites the torn batch with zeros. Does not sync.
    func erase(in file: DiskFile, on disk: any Disk) throws(DiskError) {
        let zeros = RawStorage(zeros: min(lengthBytes, SegmentReader.windowSizeBytes))
        var done = 0
        while done < lengthBytes {
            let count = min(zeros.bytes.count, lengthBytes - done)
            try disk.write(file, at: offset + done, UnsafeRawBufferPointer(zeros.bytes).part(0, count))
            done += count
        }
    }
}
