package import RaftCore

extension WriteAheadLog {
    /// Makes a sealed snapshot the server's current one, durably, and removes the previous one. A crash leaves the old
    /// or the new snapshot, with a log that matches it (rule P29). Call `removeOldSegments` to truncate the log.
    ///
    /// A snapshot at the same position replaces the current file, which may be damaged.
    ///
    /// - Parameter replacingLog: required if the log does not hold the snapshot's last entry. Removes all entries.
    /// - Throws: `LogError.diskFull` if there is no space for the record; the snapshot can be adopted later.
    ///   `LogError.failed` as in `sync`.
    package func adopt(_ sealed: SealedSnapshot, replacingLog: Bool) throws(LogError) {
        let position = sealed.info.position
        let isReplacement = position == snapshot?.position
        precondition(
            position.index > snapshot?.position.index ?? .zero || isReplacement && !replacingLog,
            "\(position) is not after \(snapshot as Any)"
        )
        precondition(
            replacingLog || terms.term(at: position.index) == position.term,
            "the log does not contain \(position); pass replacingLog"
        )
        if !isReplacement { try record(position, replacingLog: replacingLog) }
        do { try files.moveMark() } catch { throw stop(after: error) }
        do {
            try disk.rename(sealed.temporaryName, to: sealed.info.fileName)
            try disk.syncDirectory()
        } catch {
            throw stop(after: .failed(error))
        }
        files.hasUnsyncedMark = false
        if let old = snapshot, !isReplacement { try? disk.remove(old.fileName) }
        snapshot = sealed.info
        bytesAtSnapshot = (files.totalBytes, files.paddingBytes)
        openedOverheadBytes = 0
    }

    /// Removes the segments that the snapshot covers, except the last ones that `tail` asks for. Only whole segments
    /// are removed, so the kept tail may exceed `tail.entries` by up to one segment. It never exceeds `tail.bytes`.
    package func removeOldSegments(keeping tail: LogTail = LogTail()) throws(LogError) {
        try requireHealthy()
        guard let index = snapshot?.position.index else { return }
        do {
            guard try files.removeSegments(upTo: index, keeping: tail) else { return }
        } catch {
            throw stop(after: error)
        }
        let first = files.base
        if first.index > start.index, let term = terms.term(at: first.index) {
            let newStart = LogPosition(index: first.index, term: term)
            terms.drop(upTo: newStart)
            damaged = damaged.filter { $0.key > first.index }
        }
    }

    /// Frees the space of the spare segments until the next `allocateSpareSegment`.
    package func removeSpareSegments() { files.removeSpares() }

    /// How much space the files take beyond four segments that suit such a state. May be negative.
    package func surplusBytes(forStateBytes bytes: Int) -> Int { files.surplusBytes(forStateBytes: bytes) }

    /// The space that the log's files take, with spares and unused parts.
    package var allocatedBytes: Int { files.allocatedBytes }

    /// The size of the log when it was opened, plus all bytes written since.
    package var writtenBytes: Int { files.totalBytes }

    /// Continues in the smallest segment that suits `stateBytes`, so that the next snapshot frees all earlier ones.
    package func startFittedSegment() throws(LogError) {
        try requireHealthy()
        do { try files.startFittedSegment() } catch { throw stop(after: error) }
    }

    /// Frees unused space of the last segment for a snapshot of about this size, which can then free the older
    /// segments. Returns false if it has freed nothing.
    package func freeSpace(forSnapshotBytes bytes: Int) throws(LogError) -> Bool {
        try requireHealthy()
        guard segmentCount > 1, needsSpareSegment else { return false }
        do { return try files.shortenActive(freeingAtLeast: bytes) } catch { throw stop(after: error) }
    }

    /// Whether the last segment is about to be full.
    package var isNearItsEnd: Bool { files.isNearItsEnd }

    /// Makes space for more entries if the last segment is about to be full. Returns false if there is no space.
    package func extendAhead() throws(LogError) -> Bool {
        try requireHealthy()
        guard isNearItsEnd else { return true }
        do { return try files.extend() } catch { throw stop(after: error) }
    }

    package var needsSpareSegment: Bool { !files.hasSpare }

    /// Creates a spare segment if there is not one yet, so that the next segment starts fast. Call it between batches.
    /// If there is no space, sets `isLowOnSpace` until a segment is created or becomes free.
    package func allocateSpareSegment() throws(LogError) {
        try requireHealthy()
        guard needsSpareSegment else { return }
        do { try files.allocateSpare() } catch { throw stop(after: error) }
    }
}
