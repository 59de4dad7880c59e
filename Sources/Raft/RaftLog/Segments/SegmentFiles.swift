import RaftCore

/// The segment files of a log. Appends batches to the last one, starts the next one when it is full, removes old ones.
///
/// Each batch is padded to whole physical sectors, so that a power failure during one write cannot destroy an earlier
/// batch (rule P33). `makeSpace` has the one exception.
///
/// If a method throws `LogError.failed`, the content of the files is unknown, and no other method may be called.
struct SegmentFiles {
    let disk: any Disk
    let identity: LogIdentity
    private let sectorBytes: Int
    private let options: WriteAheadLog.Options
    private(set) var active: ActiveSegment
    /// The inode of the active segment, when it was opened. Nil if that could not be read.
    private var activeInode: UInt64?
    /// A torn batch at the end of the active segment that was not erased. No batch may follow it in this segment.
    var tornTail: TornTail?
    /// The id of the segment whose batches were stored without padding, and end within a sector.
    private let unpaddedSegment: UInt64?
    private var sealed: [SealedSegment]
    private var sealedBytes: Int
    /// Invariant: each has the size `sizes.nextBytes`.
    private var spares: SpareSegments
    private var sizes: SegmentSizes
    /// The mark in the directory.
    var mark: EndMark?
    var hasUnsyncedMark = false
    private(set) var isLowOnSpace = false
    /// The size of the log when it was opened, plus all bytes written since.
    private(set) var totalBytes: Int
    /// How much of that is padding.
    private(set) var paddingBytes = 0

    private var nextSequence: UInt64
    private var previousChecksum: UInt32
    private var previousBase: LogIndex
    /// The hard state and last entry on disk. New segment headers use these, as a crash may lose the first batch.
    private var hardState: RaftHardState
    private(set) var last: LogPosition
    /// The last complete snapshot, for the headers of new segments.
    var snapshot = LogPosition.start
    var snapshotBytes = 0
    /// An estimate of the next snapshot's size.
    var stateBytes = 0
    private let buffer = RawStorage(capacity: 64 << 10, alignment: blockBytes)
    /// If set, batches with payload are padded to its sectors too.
    var background: (any BackgroundWriter)?
    /// The batch that `background` is writing from `buffer`.
    private(set) var inFlight: EncodedBatch?
    /// The last background write ran out of space, so the next attempt is a blocking write.
    private var lackedSpace = false
    /// A moving average of the lengths of recent batches, without padding.
    private var averageBatchBytes = 0

    /// The unit in which file systems allocate space.
    private static let blockBytes = 4096
    /// Longer batches are written through the page cache. For such batches, a thread switch costs relatively little.
    private static let backgroundBytes = 512 << 10
    /// The most zeros that a background write carries. Its batch waits for them, so they are few.
    private static let backgroundZeroBytes = 64 << 10

    struct EncodedBatch {
        let batch: Batch
        let lengthBytes: Int
        let checksum: UInt32
        /// The zeros that follow the batch in the same write.
        var zeroBytes = 0
    }

    init(
        disk: any Disk,
        identity: LogIdentity,
        options: WriteAheadLog.Options,
        active: ActiveSegment,
        sealed: [SealedSegment] = [],
        spares: SpareSegments = SpareSegments([]),
        replay: Replay = Replay()
    ) {
        self.disk = disk
        self.identity = identity
        sectorBytes = disk.medium.sectorBytes
        self.options = options
        self.active = active
        activeInode = try? disk.inode(of: active.file.name)
        unpaddedSegment = active.end.isMultiple(of: sectorBytes) ? nil : active.id
        self.sealed = sealed
        self.spares = spares
        sizes = SegmentSizes(options, fileBytes: active.sizeBytes)
        sealedBytes = sealed.reduce(0) { $0 + $1.usedBytes }
        totalBytes = sealedBytes + active.end
        nextSequence = replay.nextSequence
        previousChecksum = replay.previousChecksum
        previousBase = replay.previousBase
        hardState = replay.hardState
        last = replay.last
    }

    /// The offset limit for batches with payload. The rest of a 64 MiB segment holds 512 hard state changes, so that a
    /// server with a full disk can still follow a new leader. An unpadded segment keeps its smaller
    /// reserve, because its batches may already reach into the larger one.
    private var payloadEnd: Int {
        let size = active.sizeBytes
        let isPadded = sectorBytes > 1 && active.id != unpaddedSegment
        let reserve = isPadded ? max(size / 32, min(16 * sectorBytes, size / 4)) : size / 256
        return size - (reserve & ~1023)
    }

    /// False after a torn batch, and if an unpadded segment ends within a sector.
    private var acceptsBatches: Bool { tornTail == nil && active.end.isMultiple(of: sectorBytes) }

    var count: Int { sealed.count + 1 }
    var names: [String] { sealed.map { SegmentHeader.fileName($0.id) } + [active.file.name] }
    /// Excludes allocated but unused space.
    var usedBytes: Int { sealedBytes + active.end }
    var allocatedBytes: Int {
        sealed.reduce(active.sizeBytes) { $0 + $1.sizeBytes } + spares.names.count * sizes.nextBytes
    }
    var nextSegmentBytes: Int { sizes.nextBytes }
    /// The position before the first segment.
    var base: LogPosition { sealed.first?.base ?? active.base }
}

// MARK: Writing

extension SegmentFiles {
    /// Writes one batch, which truncates the log after `base`, and syncs it.
    ///
    /// - Throws: `LogError.diskFull` if the same call can succeed later, or `LogError.failed`.
    mutating func write(
        _ purpose: FrameHeader.Purpose,
        after base: LogPosition,
        _ hardState: RaftHardState,
        snapshot: LogPosition = .start,
        entries: ArraySlice<LogEntry> = [],
        payloadBytes: Int = 0
    ) throws(LogError) {
        let length = FrameHeader.lengthBytes(purpose, entryCount: entries.count, payloadBytes: payloadBytes)
        try makeSpace(for: length, before: payloadBytes > 0 ? payloadEnd : active.sizeBytes)
        let whole = (active.end + length).roundedUp(to: sectorBytes) - active.end
        let padded = payloadBytes > 0 ? paddedLength(length) ?? whole : whole
        let encoded = encode(purpose, after: base, hardState, snapshot, entries, lengthBytes: padded)
        do {
            if isWorthZeros(length) { try writeZerosAhead(of: active.end + padded) }
            try disk.write(active.file, at: active.end, UnsafeRawBufferPointer(buffer.bytes).part(0, padded))
            try disk.sync(active.file)
        } catch {
            // Copy-on-write file systems can run out of space even in allocated blocks. A retry overwrites the partial
            // batch.
            throw error.cause == .noSpace && error.operation == .write ? .diskFull(error) : .failed(error)
        }
        try requireActiveFile()
        recordDurable(encoded)
        paddingBytes += padded - length
        addToAverage(length)
    }

    /// Starts the next segment if the active one does not accept a batch of this length.
    ///
    /// If there is no space for that, a batch that fits shares a sector with the one before it. Otherwise the server
    /// could not even store a vote or a deletion. The batch ends with a whole sector, so later ones share none.
    private mutating func makeSpace(for length: Int, before limit: Int) throws(LogError) {
        let fits = (active.end + length).roundedUp(to: sectorBytes) <= limit
        if fits, acceptsBatches { return }
        let padded = length.roundedUp(to: sectorBytes)
        do { try startNextSegment(atLeast: padded) } catch {
            if case .diskFull = error, hasSpare, !fitsSpare(padded) {
                removeSpares()
                return try makeSpace(for: length, before: limit)
            }
            guard case .diskFull = error, fits, tornTail == nil || !disk.medium.copiesOnWrite else { throw error }
            try eraseTornTail()
        }
    }

    private mutating func eraseTornTail() throws(LogError) {
        guard let torn = tornTail else { return }
        do {
            try torn.erase(in: active.file, on: disk)
            // Otherwise a crash could leave a mix of the torn batch and the next one, which has the same sequence.
            try disk.sync(active.file)
        } catch {
            throw error.cause == .noSpace && error.operation == .write ? .diskFull(error) : .failed(error)
        }
        tornTail = nil
    }

    /// Starts appending one batch in the background. Returns false, and changes nothing, if the batch needs a step that
    /// blocks, such as a new segment.
    mutating func startWrite(
        after base: LogPosition,
        _ hardState: RaftHardState,
        entries: ArraySlice<LogEntry>,
        payloadBytes: Int
    ) -> Bool {
        let length = FrameHeader.lengthBytes(.append, entryCount: entries.count, payloadBytes: payloadBytes)
        guard let background, !lackedSpace, acceptsBatches, let padded = paddedLength(length),
            active.end % alignment(length, background) == 0, !needsZeros(length) || carriesZeros(length)
        else { return false }
        let total = padded + (needsZeros(length) ? backgroundZeros(after: active.end + padded) : 0)
        buffer.require(total)
        var encoded = encode(.append, after: base, hardState, .start, entries, lengthBytes: padded)
        encoded.zeroBytes = total - padded
        _ = buffer.bytes[padded..<total].initializeMemory(as: UInt8.self, repeating: 0)
        guard background.start(active.file, at: active.end, UnsafeRawBufferPointer(buffer.bytes).part(0, total)) else {
            return false
        }
        inFlight = encoded
        paddingBytes += padded - length
        addToAverage(length)
        return true
    }

    /// Returns when the batch of `startWrite` is durable.
    mutating func finishWrite() throws(LogError) {
        guard let background, let encoded = inFlight.take() else { preconditionFailure("no batch is in flight") }
        do { try background.finish() } catch {
            // A direct write leaves nothing in the page cache, so writing the whole batch again is safe.
            lackedSpace = error.cause == .noSpace
            throw lackedSpace ? .diskFull(error) : .failed(error)
        }
        try requireActiveFile()
        recordDurable(encoded)
    }

    /// Whether another program has deleted or replaced the active segment. Writes and syncs then still succeed.
    var isActiveFileGone: Bool {
        do {
            let inode = try disk.inode(of: active.file.name)
            guard let activeInode else { return false }
            return inode != activeInode
        } catch {
            return error.cause == .notFound
        }
    }

    /// Called after each sync, because a batch is durable only if a restart would find it.
    private func requireActiveFile() throws(LogError) {
        guard isActiveFileGone else { return }
        throw .failed(DiskError(.write, path: "\(disk.location)/\(active.file.name)", cause: .deleted))
    }

    /// The length of the next frame with padding. Nil if it is not to be padded, or if it would not fit.
    private func paddedLength(_ length: Int) -> Int? {
        guard let background, length <= Self.backgroundBytes else { return nil }
        let end = (active.end + length).roundedUp(to: alignment(length, background))
        return end <= payloadEnd ? end - active.end : nil
    }

    /// The alignment for a batch. Never-written blocks need whole-block writes, because a partial direct write waits.
    private func alignment(_ length: Int, _ background: any BackgroundWriter) -> Int {
        isWorthZeros(length) || active.end + length <= active.zeroedEnd
            ? max(background.sectorBytes, sectorBytes) : Self.blockBytes
    }

    /// Whether this batch and the recent ones are small. One small batch among large ones is not enough: the large ones
    /// would overwrite the zeros, so most of the log would be written twice.
    private func isWorthZeros(_ length: Int) -> Bool { max(length, averageBatchBytes) <= options.smallBatchBytes }

    private mutating func addToAverage(_ length: Int) {
        // The limit keeps one very large batch from dominating the average.
        averageBatchBytes += (min(length, 4 * options.smallBatchBytes) - averageBatchBytes) / 8
    }

    private func needsZeros(_ length: Int) -> Bool {
        options.zeroAheadBytes > 0 && isWorthZeros(length) && active.end + length > active.zeroedEnd
    }

    /// Whether a background write takes its zeros along. Only for a run of tiny batches: larger ones would often pass
    /// so few zeros, and are better served by one blocking write of many.
    private func carriesZeros(_ length: Int) -> Bool { max(length, averageBatchBytes) <= options.smallBatchBytes / 4 }

    /// How many zeros to write together with a batch that ends at `end`. See `writeZerosAhead` for their purpose.
    private func backgroundZeros(after end: Int) -> Int {
        let wanted = (end + min(options.zeroAheadBytes, Self.backgroundZeroBytes)).roundedUp(to: Self.blockBytes)
        return max(0, min(wanted, active.sizeBytes / Self.blockBytes * Self.blockBytes) - end)
    }

    /// Puts the next frame into `buffer`.
    private func encode(
        _ purpose: FrameHeader.Purpose,
        after base: LogPosition,
        _ hardState: RaftHardState,
        _ snapshot: LogPosition,
        _ entries: ArraySlice<LogEntry>,
        lengthBytes: Int
    ) -> EncodedBatch {
        buffer.require(lengthBytes)
        let batch = Batch(
            sequence: nextSequence,
            previousChecksum: previousChecksum,
            previousBase: previousBase,
            base: base,
            hardState: hardState,
            purpose: purpose,
            snapshot: snapshot,
            entries: entries
        )
        let frame = UnsafeMutableRawBufferPointer(rebasing: buffer.bytes[..<lengthBytes])
        let checksum = batch.encode(into: frame, seed: active.seed)
        return EncodedBatch(batch: batch, lengthBytes: lengthBytes, checksum: checksum)
    }

    private mutating func recordDurable(_ encoded: EncodedBatch) {
        let batch = encoded.batch
        lackedSpace = false
        active.end += encoded.lengthBytes
        active.zeroedEnd = max(active.zeroedEnd, active.end + encoded.zeroBytes)
        totalBytes += encoded.lengthBytes
        sizes.recordBatch(lengthBytes: encoded.lengthBytes)
        nextSequence += 1
        previousChecksum = encoded.checksum
        previousBase = batch.base.index
        hardState = batch.hardState
        last = batch.base
        if batch.purpose == .append, let entry = batch.entries.last {
            last = LogPosition(index: entry.index, term: entry.term)
        }
        active.highestIndex = max(active.highestIndex, last.index)
        buffer.shrink(to: 1 << 20)
    }

    /// Writes zeros after a small batch, so that the next batches overwrite blocks that were already written.
    ///
    /// A write to blocks that are only allocated makes the sync commit the file system's journal, too. Measured on ext4
    /// with three concurrent writers: at 4 KiB per sync, zeros save 70 of 250 µs and write no more bytes in all. At 20
    /// kB they save 70 of 360 µs but write 60 % more bytes. Zeroing a whole segment at once takes 120 ms and delays
    /// other syncs. Recycled segments need no zeros.
    private mutating func writeZerosAhead(of end: Int) throws(DiskError) {
        guard end > active.zeroedEnd, options.zeroAheadBytes > 0 else { return }
        let unit = background == nil ? sectorBytes : Self.blockBytes
        let zeroedEnd = min((end + options.zeroAheadBytes).roundedUp(to: unit), active.sizeBytes)
        let zeros = RawStorage(zeros: max(zeroedEnd - end, 1))
        try disk.write(active.file, at: end, UnsafeRawBufferPointer(zeros.bytes).part(0, zeroedEnd - end))
        active.zeroedEnd = zeroedEnd
    }

    /// - Parameter length: the size of the first batch, in bytes.
    /// - Parameter wantedBytes: the size of a new file, if it is not to be the usual one.
    mutating func startNextSegment(atLeast length: Int = 0, sizeBytes wantedBytes: Int? = nil) throws(LogError) {
        let spare = fitsSpare(length) ? spares.take() : nil
        let header = SegmentHeader(
            id: active.id + 1,
            identity: identity,
            isRecycled: spare.map(SpareSegments.isRecycled) ?? false,
            firstSequence: nextSequence,
            previousChecksum: previousChecksum,
            previousBase: previousBase,
            base: last,
            hardState: hardState,
            snapshot: snapshot
        )
        let sizeBytes = max(wantedBytes ?? sizes.nextBytes, SegmentHeader.batchesOffset + length)
        let next: ActiveSegment
        do {
            if let spare {
                next = try .reuse(spare, on: disk, header)
            } else {
                next = try .create(on: disk, header, sizeBytes: sizeBytes)
            }
        } catch {
            // Once renamed, the segment may be part of the log, so only its intended batch may follow.
            let isPublished = error.operation == .rename || error.operation == .syncDirectory
            guard error.isShortage, !isPublished else { throw .failed(error) }
            if let spare { spares.add(spare) }
            throw .diskFull(error)
        }
        closeActive()
        sealed.append(active.sealed)
        sealedBytes += active.end
        active = next
        tornTail = nil
        activeInode = try? disk.inode(of: next.file.name)
        if sizes.advance(snapshotBytes: max(snapshotBytes, stateBytes)) { removeSpares() }
        try moveMark()
    }

    /// Waits for a batch in flight.
    func closeActive() {
        background?.closeFile()
        disk.close(active.file)
    }
}

// MARK: The mark

extension SegmentFiles {
    /// Moves the mark to the durable end of the log. Does not sync. If the disk is too full, the older mark stays.
    mutating func moveMark() throws(LogError) {
        let new = EndMark(
            incarnation: identity.incarnation,
            segment: active.id,
            sizeBytes: UInt64(active.sizeBytes),
            nextSequence: nextSequence,
            last: last,
            term: hardState.term
        )
        guard new != mark else { return }
        do { try new.write(replacing: mark, on: disk) } catch {
            guard error.isShortage else { throw .failed(error) }
            return
        }
        mark = new
        hasUnsyncedMark = true
    }

    mutating func syncMark() throws(LogError) {
        guard hasUnsyncedMark else { return }
        do { try disk.syncDirectory() } catch { throw .failed(error) }
        hasUnsyncedMark = false
    }
}

// MARK: Removing

extension SegmentFiles {
    /// Removes segments that have no entry after `index`, except those that `tail` keeps. Some of their
    /// files become spares. Returns false if there was nothing to remove.
    mutating func removeSegments(upTo index: LogIndex, keeping tail: LogTail) throws(LogError) -> Bool {
        let count = removableCount(upTo: index, keeping: tail)
        guard count > 0 else { return false }
        var freed: [String] = []
        do {
            for old in sealed[..<count] {
                let name = SegmentHeader.fileName(old.id)
                if options.recyclesSegments, old.sizeBytes == sizes.nextBytes,
                    spares.names.count + freed.count < sizes.spareLimit
                {
                    let spare = spares.newName(isRecycled: true)
                    try disk.rename(name, to: spare)
                    freed.append(spare)
                } else {
                    try disk.remove(name)
                }
            }
            // The rename must be durable before the file is reused.
            try disk.syncDirectory()
        } catch {
            throw .failed(error)
        }
        for spare in freed { spares.add(spare) }
        if !spares.names.isEmpty { isLowOnSpace = false }
        sealedBytes -= sealed[..<count].reduce(0) { $0 + $1.usedBytes }
        sealed.removeFirst(count)
        return true
    }

    private func removableCount(upTo index: LogIndex, keeping tail: LogTail) -> Int {
        let covered = sealed.prefix { $0.highestIndex <= index }
        var coveredBytes = covered.reduce(0) { $0 + $1.usedBytes }
        var count = 0
        for old in covered {
            let isWanted = index - old.highestIndex < tail.entries && coveredBytes <= tail.bytes
            if isWanted { break }
            coveredBytes -= old.usedBytes
            count += 1
        }
        return count
    }
}

// MARK: Spares

extension SegmentFiles {
    var hasSpare: Bool { !spares.names.isEmpty }

    private func fitsSpare(_ length: Int) -> Bool { SegmentHeader.batchesOffset + length <= sizes.nextBytes }

    mutating func removeSpares() {
        while let name = spares.take() { try? disk.remove(name) }
    }

    /// If there is no space, sets `isLowOnSpace` until a spare is added or an old segment becomes one.
    mutating func allocateSpare() throws(LogError) {
        let name = spares.newName(isRecycled: false)
        do {
            let file = try disk.create(name)
            defer { disk.close(file) }
            try disk.reserve(file, sizeBytes: sizes.nextBytes)
            try disk.sync(file)
            try disk.syncDirectory()
        } catch {
            guard error.isShortage else { throw .failed(error) }
            try? disk.remove(name)
            isLowOnSpace = error.cause == .noSpace
            return
        }
        spares.add(name)
        hasUnsyncedMark = false
        isLowOnSpace = false
    }
}

// MARK: Shrinking

extension SegmentFiles {
    /// The smallest sizes that suit the state.
    private func fittedSizes(_ stateBytes: Int) -> SegmentSizes { SegmentSizes(options, fileBytes: 2 * stateBytes) }

    /// By how much the files exceed four segments that suit the state. Zero if all segments have one size.
    func surplusBytes(forStateBytes stateBytes: Int) -> Int {
        guard options.smallestSegmentBytes != nil else { return 0 }
        return allocatedBytes - 4 * fittedSizes(stateBytes).activeBytes
    }

    /// Removes the spares, and starts a segment that suits the state.
    mutating func startFittedSegment() throws(LogError) {
        removeSpares()
        try startNextSegment(sizeBytes: fittedSizes(stateBytes).activeBytes)
        sizes = fittedSizes(stateBytes)
    }
}

// MARK: A full disk

extension SegmentFiles {
    /// Frees half of the active segment's unused space. Returns false, and changes nothing, if that is less than
    /// `bytes`, or if the segment was shortened before.
    mutating func shortenActive(freeingAtLeast bytes: Int) throws(LogError) -> Bool {
        let freed = (active.sizeBytes - active.end) / 2 / Self.blockBytes * Self.blockBytes
        guard acceptsBatches, active.sizeBytes >= sizes.activeBytes, freed >= max(bytes, marginBytes)
        else { return false }
        do { try disk.truncate(active.file, sizeBytes: active.sizeBytes - freed) } catch {
            guard error.isShortage else { throw .failed(error) }
            return false
        }
        active.sizeBytes -= freed
        active.zeroedEnd = min(active.zeroedEnd, active.sizeBytes)
        do { try disk.sync(active.file) } catch { throw .failed(error) }
        try moveMark()
        try syncMark()
        return true
    }

    /// By default the space for 256 small batches.
    private var marginBytes: Int { max(sizes.activeBytes / 64, sectorBytes) }

    /// Whether less than `marginBytes` is left for batches with payload.
    var isNearItsEnd: Bool { active.end > SegmentHeader.batchesOffset && payloadEnd - active.end < marginBytes }

    /// Starts the next segment early, or takes back what `shortenActive` has freed. Returns false without space.
    mutating func extend() throws(LogError) -> Bool {
        // A small segment is enough to let a snapshot free this one.
        for sizeBytes in [sizes.nextBytes, sizes.nextBytes / 4] {
            do {
                try startNextSegment(sizeBytes: sizeBytes)
                return true
            } catch {
                guard case .diskFull = error else { throw error }
            }
        }
        guard active.sizeBytes < sizes.activeBytes else { return false }
        do { try disk.reserve(active.file, sizeBytes: sizes.activeBytes) } catch {
            guard error.isShortage else { throw .failed(error) }
            // ext4 keeps the part that it could allocate. Recovery accepts either size.
            try? disk.truncate(active.file, sizeBytes: active.sizeBytes)
            return false
        }
        do { try disk.sync(active.file) } catch { throw .failed(error) }
        active.sizeBytes = sizes.activeBytes
        try moveMark()
        return true
    }
}

extension Int {
    func roundedUp(to unit: Int) -> Int { (self + unit - 1) / unit * unit }
}
