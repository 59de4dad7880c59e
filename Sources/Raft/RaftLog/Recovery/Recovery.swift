import ConclavePlatform
import RaftCore

/// Reads all segments in order and finds the end of the log. Only `remove` and `makeDurable` change files.
struct Recovery {
    let disk: any Disk
    let expected: LogIdentity
    private(set) var replay = Replay()
    private(set) var identity: LogIdentity?
    private(set) var corruptions: [Corruption] = []
    private(set) var sealed: [SealedSegment] = []
    private let storage = RawStorage(capacity: SegmentReader.windowSizeBytes)

    init(disk: any Disk, expected: LogIdentity) {
        self.disk = disk
        self.expected = expected
    }

    /// Where the readable batches of a segment end.
    struct Stop {
        var offset = SegmentHeader.batchesOffset
        /// The last batch that was applied.
        var lastFrame: Range<Int>?
        /// The number of entries in that batch.
        var lastEntryCount = 0
        /// The highest index in the segment, including its base position.
        var highestIndex: LogIndex
        /// The header at `offset`, if it is intact and in sequence but the rest of its batch is damaged.
        var header: FrameHeader?
    }

    struct Tail {
        var reader: SegmentReader
        var header: SegmentHeader
        var seed: UInt32
        var stop: Stop
    }

    /// Reads the segments with these ids: at least one, without gaps.
    mutating func run(_ ids: ArraySlice<UInt64>) throws(LogError) -> Tail {
        var last: (id: UInt64, stop: Stop)?
        for id in ids {
            let file = try io { () throws(DiskError) in try disk.open(SegmentHeader.fileName(id)) }
            do throws(LogError) {
                var reader = try SegmentReader(disk: disk, file: file, storage: storage)
                let (header, seed) = try readHeader(&reader, id: id)
                try check(header, after: last)
                let nextSequence = id == ids.last ? nil : try firstSequence(ofSegment: id + 1)
                let stop = try scan(&reader, seed: seed, endsBefore: nextSequence)
                if id == ids.last { replay.learnLastTerm(from: stop.header) }
                if id == ids.last { return Tail(reader: reader, header: header, seed: seed, stop: stop) }
                sealed.append(
                    SealedSegment(
                        id: id,
                        base: header.base,
                        highestIndex: stop.highestIndex,
                        usedBytes: stop.offset,
                        sizeBytes: reader.sizeBytes
                    )
                )
                last = (id, stop)
            } catch {
                disk.close(file)
                throw error
            }
            disk.close(file)
        }
        preconditionFailure("recovery of a log without segments")
    }

    /// Removes the entries that the snapshot covers if some of them are damaged or outdated. They need no repair.
    mutating func removeDamagedEntries(coveredBy snapshot: LogPosition) {
        let needsIt = replay.damaged.keys.contains { $0 <= snapshot.index } || replay.possiblyReplacedUpTo > .zero
        if needsIt, snapshot.index > replay.start.index { replay.drop(upTo: snapshot) }
    }

    /// Replaces the log with a snapshot that is ahead of the log or conflicts with it.
    mutating func replaceLog(by snapshot: LogPosition) {
        replay.reset(to: snapshot)
        // A snapshot is renamed only after its term is logged, so the disk has lost that term and perhaps a vote.
        // Voting for itself keeps this server from voting for another in that term.
        if snapshot.term > replay.hardState.term {
            replay.hardState = RaftHardState(term: snapshot.term, vote: expected.node)
        }
    }
}

// MARK: Headers

extension Recovery {
    private func readHeader(
        _ reader: inout SegmentReader,
        id: UInt64
    ) throws(LogError) -> (header: SegmentHeader, checksum: UInt32) {
        let name = SegmentHeader.fileName(id)
        let page = try reader.bytes(at: 0, count: SegmentHeader.batchesOffset)
        let found = try SegmentHeader.read(page, file: name, location: disk.location)
        guard found.header.id == id else { throw SegmentHeader.damaged(file: name, location: disk.location) }
        return found
    }

    private func firstSequence(ofSegment id: UInt64) throws(LogError) -> UInt64 {
        let file = try io { () throws(DiskError) in try disk.open(SegmentHeader.fileName(id)) }
        defer { disk.close(file) }
        var reader = try SegmentReader(
            disk: disk,
            file: file,
            storage: RawStorage(capacity: SegmentHeader.batchesOffset),
            windowSizeBytes: SegmentHeader.batchesOffset
        )
        return try readHeader(&reader, id: id).header.firstSequence
    }

    /// Checks that a segment belongs to this log and continues the one before it.
    private mutating func check(_ header: SegmentHeader, after last: (id: UInt64, stop: Stop)?) throws(LogError) {
        let found = header.identity
        guard let last, let identity else {
            guard found.cluster == expected.cluster else {
                throw .wrongCluster(location: disk.location, found: found.cluster, expected: expected.cluster)
            }
            guard found.node == expected.node else {
                throw .wrongNode(location: disk.location, found: found.node, expected: expected.node)
            }
            identity = found
            replay = Replay(header)
            return
        }
        let name = SegmentHeader.fileName(header.id)
        guard found == identity else {
            throw .corrupt(Corruption(kind: .mixedIdentities, location: disk.location, file: name, offset: 0))
        }
        if replay.expects(header) {
            guard replay.canStartSegment(after: header.base) else { throw discontinuity(name, 0) }
            replay.learn(header.base)
            return
        }
        // A segment is created only after all earlier batches are synced, so the missing batches were acknowledged.
        corruptions.append(corruption(SegmentHeader.fileName(last.id), last.stop.offset, last.stop.header))
        guard header.firstSequence >= replay.nextSequence, replay.skipLostBatches(before: header) else {
            throw discontinuity(name, 0)
        }
    }

    func corruption(_ file: String, _ offset: Int, _ header: FrameHeader?) -> Corruption {
        var corruption = Corruption(kind: .batch, location: disk.location, file: file, offset: offset)
        corruption.entries = header?.indexes
        return corruption
    }

    func discontinuity(_ file: String, _ offset: Int) -> LogError {
        .corrupt(Corruption(kind: .discontinuity, location: disk.location, file: file, offset: offset))
    }
}

// MARK: Batches

extension Recovery {
    /// Applies the segment's batches up to the last readable one.
    ///
    /// Each batch is synced before the next is written. So an unreadable batch before a readable one was acknowledged.
    /// It is recorded as corruption, and reading continues. In all segments but the last, `endsBefore` is the first
    /// sequence of the next segment, whose existence proves that all earlier batches were synced.
    private mutating func scan(
        _ reader: inout SegmentReader,
        seed: UInt32,
        endsBefore: UInt64?
    ) throws(LogError) -> Stop {
        var stop = Stop(highestIndex: replay.last.index)
        /// The highest end offset of any applied batch. A misdirected write may have put the last batch inside another.
        var end = stop.offset
        var later: LaterFrames?
        while replay.nextSequence != endsBefore {
            stop.header = nil
            if let header = try header(&reader, at: stop.offset, seed), replay.expects(header) {
                stop.header = header
                let frameEnd = stop.offset + header.lengthBytes
                if frameEnd <= reader.sizeBytes {
                    let isApplied = try apply(
                        header,
                        &reader,
                        at: stop.offset,
                        seed,
                        &later,
                        isInLastSegment: endsBefore == nil
                    )
                    if !isApplied { break }
                    stop.lastFrame = stop.offset..<frameEnd
                    stop.lastEntryCount = header.entryCount
                    stop.highestIndex = max(stop.highestIndex, replay.last.index)
                    stop.offset = frameEnd
                    end = max(end, frameEnd)
                    stop.header = nil
                    continue
                }
            }
            if later == nil { later = try laterFrames(&reader, from: stop.offset, seed) }
            guard let next = later?.next(for: replay, at: stop.offset) else { break }
            corruptions.append(corruption(reader.file.name, stop.offset, stop.header))
            guard replay.expects(next.header) || replay.skipLostBatches(before: next.header) else {
                throw discontinuity(reader.file.name, next.offset)
            }
            stop.offset = next.offset
            stop.highestIndex = max(stop.highestIndex, replay.last.index)
        }
        if stop.offset < end {
            stop.offset = end
            stop.header = nil
        }
        return stop
    }

    /// Applies the expected batch, even if it is damaged. Returns false if it is torn: damaged, and the last one.
    private mutating func apply(
        _ header: FrameHeader,
        _ reader: inout SegmentReader,
        at offset: Int,
        _ seed: UInt32,
        _ later: inout LaterFrames?,
        isInLastSegment: Bool
    ) throws(LogError) -> Bool {
        guard var frame = try reader.bytes(at: offset, count: header.lengthBytes) else { return false }
        let verdict = header.verify(frame)
        if case .unknownKind(let kind) = verdict {
            var corruption = corruption(reader.file.name, offset, header)
            corruption.kind = .unknownEntryKind(kind)
            throw .corrupt(corruption)
        }
        if verdict != .sound {
            if later == nil { later = try laterFrames(&reader, from: offset, seed) }
            if isInLastSegment, later?.hasFrame(after: header.sequence) != true { return false }
            // `laterFrames` may have moved the reader's window.
            guard let again = try reader.bytes(at: offset, count: header.lengthBytes) else { return false }
            frame = again
            record(verdict, header, frame, reader.file.name, offset)
        }
        guard replay.apply(header, frame, verdict) else { throw discontinuity(reader.file.name, offset) }
        return true
    }

    private mutating func record(
        _ verdict: FrameHeader.Verdict,
        _ header: FrameHeader,
        _ frame: UnsafeRawBufferPointer,
        _ file: String,
        _ offset: Int
    ) {
        var corruption = corruption(file, offset, header)
        if case .payloadsDamaged(let places) = verdict {
            header.forEachEntry(in: frame, damaged: places) { entry, checksum in
                guard let checksum else { return }
                corruption.damaged.append(DamagedEntry(index: entry.index, term: entry.term, checksum: checksum))
            }
        }
        corruptions.append(corruption)
    }

    private func header(
        _ reader: inout SegmentReader,
        at offset: Int,
        _ seed: UInt32
    ) throws(LogError) -> FrameHeader? {
        guard let bytes = try reader.bytes(at: offset, count: FrameHeader.sizeBytes) else { return nil }
        return FrameHeader(bytes, seed: seed)
    }

    /// The intact headers from `start` on, except those of earlier batches.
    private func laterFrames(
        _ reader: inout SegmentReader,
        from start: Int,
        _ seed: UInt32
    ) throws(LogError) -> LaterFrames {
        var found: [LaterFrames.Frame] = []
        var offset = start
        while offset + FrameHeader.sizeBytes <= reader.sizeBytes {
            let count = min(SegmentReader.windowSizeBytes, reader.sizeBytes - offset)
            guard let chunk = try reader.bytes(at: offset, count: count), let first = chunk.baseAddress else { break }
            if conclave_is_zero(first, count) == 0 {
                var place = 0
                while place + FrameHeader.sizeBytes <= count {
                    if chunk.integer(at: place, as: UInt32.self) == FrameHeader.magic,
                        let header = FrameHeader(chunk.part(place, FrameHeader.sizeBytes), seed: seed),
                        header.sequence >= replay.nextSequence
                    {
                        found.append((offset + place, header))
                    }
                    place += 8
                }
            }
            if offset + count == reader.sizeBytes { break }
            // Chunks overlap by 8 bytes less than a header, so that each header is found exactly once.
            offset += count - FrameHeader.sizeBytes + 8
        }
        return LaterFrames(found)
    }
}

func io<Result>(_ body: () throws(DiskError) -> Result) throws(LogError) -> Result {
    do { return try body() } catch { throw .io(error) }
}
