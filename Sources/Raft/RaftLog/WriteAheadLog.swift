package import RaftCore

/// A server's write-ahead log: hard state and entries, in order, in a sequence of segment files.
///
/// `append` buffers, `sync` makes what is buffered durable. Acknowledge an append only after the next `sync` has
/// returned (rules P8, P35). An append never becomes durable before earlier ones (rule P9), except by `syncHardState`.
///
/// Calls block on the disk. Make one at a time. Releasing the log closes it and discards what was not synced.
package final class WriteAheadLog {
    package struct Options: Sendable {
        package var segmentSizeBytes = 64 << 20
        /// If set, segments begin with this size and grow with the load, up to `segmentSizeBytes`. See `SegmentSizes`.
        package var smallestSegmentBytes: Int?
        /// The most zero bytes to write ahead of a small batch; 0 for none. See `writeZerosAhead`.
        package var zeroAheadBytes = 1 << 20
        package var smallBatchBytes = 8 << 10
        /// The maximum number of old segment files to keep for reuse, if they have `segmentSizeBytes`.
        package var spareSegments = 2
        var recyclesSegments = true

        package init() {}

        /// Where overwriting needs free space, the log writes each block only once. Its reserved space then lasts on a
        /// full disk.
        func adapted(to medium: DiskMedium) -> Options {
            var options = self
            if medium.copiesOnWrite {
                options.zeroAheadBytes = 0
                options.recyclesSegments = false
            }
            return options
        }
    }

    package enum IfMissing: Sendable {
        case create
        /// Throw `LogError.missing`.
        case refuse
    }

    package enum IfDamaged: Sendable {
        /// Throw `LogError.corrupt`.
        case refuse
        /// Return the intact entries, and list the others in `Recovered.damaged`.
        case quarantine
    }

    /// What to do with a log that ends before its `EndMark`.
    package enum IfEndIsLost: Hashable, Sendable {
        /// Throw `LogError.lostEnd`. A quarantine would be unsafe: entries and votes after the mark may be lost too.
        case refuse
        /// Return what is left, and keep the evidence of the loss. The caller must not write to the log.
        case salvage
    }

    package static let maximumPayloadBytes = FrameHeader.maximumPayloadBytes

    /// The log's owner, with the incarnation in the files.
    package var identity: LogIdentity { files.identity }
    /// The hard state last appended, durable or not.
    package private(set) var hardState: RaftHardState
    package internal(set) var snapshot: SnapshotInfo? {
        didSet {
            files.snapshot = snapshot?.position ?? .start
            files.snapshotBytes = Int(clamping: snapshot?.sizeBytes ?? 0)
        }
    }
    /// An estimate of the next snapshot's size, for which growing segments keep space.
    package var stateBytes: Int {
        get { files.stateBytes }
        set { files.stateBytes = newValue }
    }
    /// Whether a spare segment did not fit. The caller should then refuse nonessential writes, so that deletions fit.
    package var isLowOnSpace: Bool { files.isLowOnSpace }

    /// The last entry appended, durable or not. Equals `start.index` if there are no entries.
    package var lastIndex: LogIndex { terms.lastIndex }
    /// The position before the first entry.
    package var start: LogPosition { terms.start }
    package var segmentCount: Int { files.count }
    /// Excludes allocated but unused space.
    package var sizeBytes: Int { files.usedBytes }
    package var hasPending: Bool { hardStateIsPending || !pendingEntries.isEmpty || !pendingRepairs.isEmpty }
    /// The damaged entries that are not repaired yet, in ascending order.
    package var damagedEntries: [DamagedEntry] { damaged.values.sorted { $0.index < $1.index } }

    package var disk: any Disk { files.disk }
    private let lockFile: DiskFile
    var files: SegmentFiles
    var terms: TermRuns
    var damaged: [LogIndex: DamagedEntry]
    var bytesAtSnapshot = (total: 0, padding: 0)
    /// The bytes of the opened log that are no entries after its snapshot. Zero after the next snapshot.
    var openedOverheadBytes = 0
    /// The last known free space of the disk, and the `writtenBytes` at which it is read again.
    var freeSpace = (bytes: 0, validUpToBytes: 0)
    private var condition = Condition.healthy
    /// Appended but not written. Invariant: the indexes are consecutive and end at `lastIndex`.
    private var pendingEntries: [LogEntry] = []
    /// The index before the first of `pendingEntries`. Valid while there are any.
    private var pendingBase = LogIndex.zero
    private var hardStateIsPending = false
    /// The loss recorded in `LossFile`.
    private var writtenLoss: LogPosition?
    /// The end of the log when it was opened with damaged entries. The caller knows only the entries before the damage,
    /// and may append the others again without truncating the log.
    private var quarantineEnd = LogIndex.zero
    /// Written before `pendingEntries`.
    private var pendingRepairs: [LogEntry] = []

    private enum Condition {
        case healthy
        case failed(DiskError)
        case closed
    }

    init(files: SegmentFiles, lockFile: DiskFile, replay: Replay = Replay()) {
        self.files = files
        self.lockFile = lockFile
        hardState = replay.hardState
        damaged = replay.damaged
        terms = TermRuns(start: replay.start)
        for position in replay.entries.indices { terms.append(replay.entries[position].term) }
        if !damaged.isEmpty { quarantineEnd = terms.lastIndex }
    }

    func restore(lost: LogPosition?) {
        hardState.lost = lost
        writtenLoss = lost
    }

    deinit { close() }

    /// Marks the durable end of the log, and closes it. The next `open` then notices the loss of any batch.
    package func markEndAndClose() {
        // The file's handle is invalid after a simulated crash. After an error, the older mark is still true.
        if case .healthy = condition, !files.isActiveFileGone, (try? disk.size(of: files.active.file)) != nil {
            try? files.moveMark()
            try? files.syncMark()
        }
        close()
    }

    /// Whether a new segment has moved the mark, and a power failure could undo that.
    package var hasUnsyncedMark: Bool { files.hasUnsyncedMark }

    /// Call it between batches. No acknowledgement has to wait for it.
    package func syncMark() throws(LogError) {
        try requireHealthy()
        do { try files.syncMark() } catch { throw stop(after: error) }
    }

    /// Closes the files and discards what was not synced.
    package func close() {
        if case .closed = condition { return }
        condition = .closed
        files.closeActive()
        files.background = nil
        disk.close(lockFile)
    }
}

// MARK: Appending

extension WriteAheadLog {
    /// Buffers hard state and entries for the next `sync`.
    ///
    /// - Parameter hardState: nil if unchanged. The term must not decrease, and a vote must not change within a term.
    /// - Parameter entries: consecutive, after `start`, without a gap after `lastIndex`. They replace what the log
    ///   holds from their first index on. Exception (rule P34): in a log opened with damaged entries, an entry that the
    ///   log already holds truncates nothing, and a copy of a damaged one repairs it.
    /// - Throws: `LogError.failed` after a failed write or sync.
    package func append(hardState: RaftHardState? = nil, entries: [LogEntry] = []) throws(LogError) {
        try requireHealthy()
        if let hardState {
            precondition(hardState.term >= self.hardState.term, "the term went back to \(hardState.term)")
            precondition(
                hardState.term > self.hardState.term || self.hardState.vote == nil
                    || hardState.vote == self.hardState.vote,
                "a second vote in \(hardState.term)"
            )
            self.hardState = hardState
            hardStateIsPending = true
        }
        add(entries[(entries.first?.index ?? .zero > quarantineEnd ? 0 : skipKnown(entries))...])
    }

    private func add(_ entries: ArraySlice<LogEntry>) {
        guard let first = entries.first?.index else { return }
        precondition(first > start.index && first <= lastIndex.next, "\(first) leaves a gap after \(lastIndex)")
        if first <= lastIndex { truncate(after: first - 1) }
        for position in entries.indices {
            precondition(entries[position].index == lastIndex.next, "\(entries[position].index) after \(lastIndex)")
            let count = entries[position].payload.count
            precondition(count <= Self.maximumPayloadBytes, "payload of \(count) bytes")
            terms.append(entries[position].term)
        }
        if pendingEntries.isEmpty {
            pendingBase = first - 1
            pendingEntries = Array(entries)
        } else {
            pendingEntries += entries
        }
    }

    /// Skips the entries that the log holds, and repairs damaged ones. Returns the position of the first new one.
    private func skipKnown(_ entries: [LogEntry]) -> Int {
        for place in entries.indices {
            let entry = entries[place]
            guard entry.index <= lastIndex else { return place }
            if let lost = damaged[entry.index] {
                guard lost.matches(entry), isBetweenNeighbours(entry) else { return place }
                stageRepair(entry)
            } else if terms.term(at: entry.index) != entry.term {
                return place
            }
        }
        return entries.count
    }

    private func isBetweenNeighbours(_ entry: LogEntry) -> Bool {
        let before = terms.term(at: entry.index - 1) ?? .zero
        guard entry.index < lastIndex, damaged[entry.index.next] == nil else { return before <= entry.term }
        return before <= entry.term && entry.term <= terms.term(at: entry.index.next) ?? entry.term
    }

    private func stageRepair(_ entry: LogEntry) {
        damaged[entry.index] = nil
        terms.replaceTerm(at: entry.index, with: entry.term)
        pendingRepairs.append(entry)
    }

    private func truncate(after index: LogIndex) {
        terms.truncate(after: index)
        quarantineEnd = min(quarantineEnd, index)
        if !damaged.isEmpty { damaged = damaged.filter { $0.key <= index } }
        if !pendingRepairs.isEmpty { pendingRepairs.removeAll { $0.index > index } }
        guard !pendingEntries.isEmpty else { return }
        pendingEntries.removeLast(min(pendingEntries.count, max(0, pendingBase + pendingEntries.count - index)))
    }

    /// Writes what is buffered, in batches of at most 32 MiB, and returns when it is on stable storage.
    ///
    /// - Throws: `LogError.diskFull` if there is no space. Nothing is lost, and the next call tries again.
    ///   `LogError.failed` if a write or the sync failed for another reason. The log is unusable from then on.
    package func sync() throws(LogError) {
        try requireHealthy()
        if hardState.lost != writtenLoss { try writeLoss() }
        while let entry = pendingRepairs.first {
            let base = pendingEntries.isEmpty ? terms.last : pendingPosition
            try write(.repair, after: base, entries: [entry], payloadBytes: entry.payload.count)
            pendingRepairs.removeFirst()
            hardStateIsPending = false
        }
        while hasPending {
            let taken = prefixThatFits()
            let base = pendingEntries.isEmpty ? terms.last : pendingPosition
            try write(.append, after: base, entries: pendingEntries[..<taken.count], payloadBytes: taken.payloadBytes)
            hardStateIsPending = false
            if taken.count == pendingEntries.count {
                pendingEntries = []
            } else {
                pendingEntries.removeFirst(taken.count)
                pendingBase = pendingBase + taken.count
            }
        }
    }

    /// Makes only the hard state durable, for when `sync` throws `diskFull`. Each segment reserves space for it.
    /// Returns false if there was nothing to write.
    package func syncHardState() throws(LogError) -> Bool {
        try requireHealthy()
        guard hardStateIsPending else { return false }
        try write(.append, after: files.last)
        hardStateIsPending = false
        return true
    }

    private func writeLoss() throws(LogError) {
        do { try LossFile.write(hardState.lost, disk) } catch {
            // Nothing that depends on the file was acknowledged, so the next call may try again.
            throw stop(after: error.isShortage ? .diskFull(error) : .failed(error))
        }
        writtenLoss = hardState.lost
    }

    /// Replaces damaged entries by intact copies, durably (rule P34). Returns the repaired indexes.
    ///
    /// - Parameter copies: entries from other servers, in any order; those that match no damaged entry are ignored. If
    ///   `DamagedEntry.term` is unknown, the copy must be a committed entry.
    package func repair(_ copies: [LogEntry]) throws(LogError) -> [LogIndex] {
        try requireHealthy()
        var repaired: [LogIndex] = []
        for entry in copies {
            guard let lost = damaged[entry.index], lost.matches(entry), isBetweenNeighbours(entry) else { continue }
            stageRepair(entry)
            repaired.append(entry.index)
        }
        try sync()
        return repaired
    }

    /// The position before the pending entries, after which the next batch truncates the files.
    private var pendingPosition: LogPosition {
        LogPosition(index: pendingBase, term: terms.term(at: pendingBase) ?? .zero)
    }

    /// Records a complete snapshot durably. With `replacingLog`, the log is then empty and starts after it.
    func record(_ snapshot: LogPosition, replacingLog: Bool) throws(LogError) {
        try sync()
        let base = replacingLog ? snapshot : terms.last
        try write(replacingLog ? .replacingSnapshot : .snapshot, after: base, snapshot: snapshot)
        if replacingLog {
            terms = TermRuns(start: snapshot)
            damaged = [:]
        }
    }
}

// MARK: Syncing in the background

extension WriteAheadLog {
    /// Enables `startSync`. From now on, frames are padded to the writer's sectors.
    package func use(_ writer: any BackgroundWriter) { files.background = writer }

    /// True between `startSync` and `finishSync`. During that time, the only other call allowed is `close`.
    package var isSyncing: Bool { files.inFlight != nil }

    /// Starts to make all that is buffered durable, without waiting. Returns false if the caller must use `sync`.
    package func startSync() throws(LogError) -> Bool {
        try requireHealthy()
        guard files.background != nil, hardState.lost == writtenLoss, pendingRepairs.isEmpty else { return false }
        let (count, bytes) = prefixThatFits()
        guard count == pendingEntries.count, bytes > 0 else { return false }
        return files.startWrite(after: pendingPosition, hardState, entries: pendingEntries[...], payloadBytes: bytes)
    }

    /// Returns when the batch of `startSync` is on stable storage.
    ///
    /// - Throws: as `sync` does.
    package func finishSync() throws(LogError) {
        do { try files.finishWrite() } catch { throw stop(after: error) }
        hardStateIsPending = false
        pendingEntries = []
    }
}

// MARK: Writing

extension WriteAheadLog {
    func requireHealthy() throws(LogError) {
        switch condition {
        case .healthy: precondition(!isSyncing, "the log was used before finishSync")
        case .failed(let error): throw .failed(error)
        case .closed: preconditionFailure("the log is closed")
        }
    }

    /// Stops the log unless the same call can succeed later. Returns the error.
    func stop(after error: LogError) -> LogError {
        if case .failed(let cause) = error { condition = .failed(cause) }
        return error
    }

    /// The number of pending entries that fit into the next frame, and their payload bytes.
    private func prefixThatFits() -> (count: Int, payloadBytes: Int) {
        let limit = FrameHeader.maximumLengthBytes - 2 * FrameHeader.sizeBytes
        var taken = (count: 0, payloadBytes: 0)
        for position in pendingEntries.indices {
            let payloadBytes = taken.payloadBytes + pendingEntries[position].payload.count
            if payloadBytes + (taken.count + 1) * FrameHeader.entrySizeBytes > limit { break }
            taken = (taken.count + 1, payloadBytes)
        }
        return taken
    }

    private func write(
        _ purpose: FrameHeader.Purpose,
        after base: LogPosition,
        snapshot: LogPosition = .start,
        entries: ArraySlice<LogEntry> = [],
        payloadBytes: Int = 0
    ) throws(LogError) {
        do {
            try files.write(
                purpose,
                after: base,
                hardState,
                snapshot: snapshot,
                entries: entries,
                payloadBytes: payloadBytes
            )
        } catch {
            throw stop(after: error)
        }
    }
}
