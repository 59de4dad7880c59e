/// A fault for tests: the disk acknowledged a batch but wrote it to the wrong place.
package struct MisdirectedWrite: Hashable, Sendable, CustomStringConvertible {
    /// Where the batch should have been written.
    package var segment: String
    package var batch: Range<Int>
    /// Where the batch was actually written.
    package var file: String
    package var offset: Int

    package init(_ batch: Range<Int>, of segment: String, to offset: Int, of file: String) {
        self.segment = segment
        self.batch = batch
        self.file = file
        self.offset = offset
    }

    package var description: String {
        "bytes \(batch.lowerBound) to \(batch.upperBound) of \(segment) went to byte \(offset) of \(file)"
    }
}

extension MemoryDisk {
    /// The ranges of a segment's batches, in order, up to the first missing one.
    package func batches(of segment: String) -> [Range<Int>] {
        withSegment(segment) { bytes, header, seed in
            var batches: [Range<Int>] = []
            var offset = SegmentHeader.batchesOffset
            while offset + FrameHeader.sizeBytes <= bytes.count,
                let frame = FrameHeader(bytes.part(offset, FrameHeader.sizeBytes), seed: seed),
                frame.sequence == header.firstSequence + UInt64(batches.count)
            {
                batches.append(offset..<offset + frame.lengthBytes)
                offset += frame.lengthBytes
            }
            return batches
        } ?? []
    }

    /// The end of the batch that was written last. Searches the whole segment, because earlier batches may be missing.
    private func endOfNewestBatch(of segment: String) -> Int {
        withSegment(segment) { bytes, _, seed in
            var newest = (sequence: UInt64(0), end: 0)
            let lastOffset = bytes.count - FrameHeader.sizeBytes
            for offset in stride(from: SegmentHeader.batchesOffset, through: lastOffset, by: 8) {
                guard let frame = FrameHeader(bytes.part(offset, FrameHeader.sizeBytes), seed: seed),
                    frame.sequence > newest.sequence
                else { continue }
                newest = (frame.sequence, offset + frame.lengthBytes)
            }
            return newest.end
        } ?? 0
    }

    /// Returns nil if there is no such segment or its header is damaged.
    private func withSegment<Result>(
        _ segment: String,
        _ body: (_ bytes: UnsafeRawBufferPointer, SegmentHeader, _ seed: UInt32) -> Result
    ) -> Result? {
        guard let stored = contents(of: segment) else { return nil }
        // The stored bytes end at the last one that is not zero.
        let bytes = stored + [UInt8](repeating: 0, count: SegmentHeader.batchesOffset)
        return bytes.withUnsafeBytes { bytes in
            guard case .header(let header, let seed) = SegmentHeader.decode(bytes) else { return nil }
            return body(bytes, header, seed)
        }
    }

    /// Changes the files as if the disk had misdirected this batch, and then written the segment's later ones.
    /// `write.file` must not be newer than the segment.
    package func misdirect(_ write: MisdirectedWrite) {
        let later = write.batch.upperBound..<max(write.batch.upperBound, endOfNewestBatch(of: write.segment))
        let bytes = read(write.segment, write.batch)
        let laterBytes = read(write.segment, later)
        overwrite(write.segment, at: write.batch.lowerBound, [UInt8](repeating: 0, count: bytes.count))
        overwrite(write.file, at: write.offset, bytes)
        overwrite(write.segment, at: later.lowerBound, laterBytes)
    }

    /// Sets bytes of a file to zero, as before the first write.
    package func erase(_ name: String, _ range: Range<Int>) {
        overwrite(name, at: range.lowerBound, [UInt8](repeating: 0, count: range.count))
    }

    private func read(_ name: String, _ range: Range<Int>) -> [UInt8] {
        let stored = contents(of: name) ?? []
        return range.map { $0 < stored.count ? stored[$0] : 0 }
    }
}
