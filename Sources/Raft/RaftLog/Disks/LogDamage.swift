/// A fault for the files of a stopped server. A cluster must survive it on one server at a time.
package enum LogDamage: Hashable, Sendable, CaseIterable {
    /// A partial batch follows the last complete one, as after a power failure during a write.
    case tornTail
    /// One bit of a recent entry changes, so that other servers must repair it.
    case flippedBit

    /// Damages the newest segment. Returns false if it has too few batches.
    package func inflict(on disk: any Disk) throws -> Bool {
        guard let newest = try disk.list().compactMap(SegmentHeader.id(fromFileName:)).max() else { return false }
        let file = try disk.open(SegmentHeader.fileName(newest))
        defer { disk.close(file) }
        var reader = try SegmentReader(
            disk: disk,
            file: file,
            storage: RawStorage(capacity: SegmentReader.windowSizeBytes)
        )
        let batches = try Self.batches(&reader)
        let bytes: [UInt8]
        let offset: Int
        switch self {
        case .tornTail:
            guard let last = batches.last,
                let half = try reader.bytes(at: last.offset, count: FrameHeader.sizeBytes / 2)
            else { return false }
            bytes = Array(half)
            offset = last.offset + last.header.lengthBytes
        case .flippedBit:
            // Damage to the last complete batch looks like a torn write. It would lose acknowledged entries silently.
            guard let batch = batches.dropLast(2).last(where: { $0.header.indexes != nil }) else { return false }
            offset = batch.offset + FrameHeader.sizeBytes + batch.header.tableSizeBytes
            guard offset < batch.offset + batch.header.lengthBytes, let byte = try reader.bytes(at: offset, count: 1)
            else { return false }
            bytes = [byte[0] ^ 1]
        }
        try bytes.withUnsafeBytes { try disk.write(file, at: offset, $0) }
        try disk.sync(file)
        return true
    }

    private static func batches(_ reader: inout SegmentReader) throws(LogError) -> [(offset: Int, header: FrameHeader)]
    {
        var offset = SegmentHeader.batchesOffset
        guard case .header(_, let seed)? = try reader.bytes(at: 0, count: offset).map(SegmentHeader.decode) else {
            return []
        }
        var batches: [(offset: Int, header: FrameHeader)] = []
        while let bytes = try reader.bytes(at: offset, count: FrameHeader.sizeBytes),
            let header = FrameHeader(bytes, seed: seed)
        {
            batches.append((offset, header))
            offset += header.lengthBytes
        }
        return batches
    }
}
