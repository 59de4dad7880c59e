package import RaftCore

extension WriteAheadLog {
    /// The disk's free space is read again when the log has grown by this much.
    private static let spaceCheckBytes = 1 << 20

    package func growth(appliedUpTo applied: LogIndex) -> LogGrowth {
        let last = snapshot?.position.index ?? .zero
        var growth = LogGrowth()
        growth.bytes = files.totalBytes - bytesAtSnapshot.total
        growth.paddingBytes = files.paddingBytes - bytesAtSnapshot.padding
        growth.contentBytes = growth.bytes - growth.paddingBytes - openedOverheadBytes
        growth.entries = lastIndex - last
        growth.appliedEntries = applied - last
        return growth
    }

    /// - Parameter state: nil assumes that the state still has the size of the last snapshot.
    package func needsSnapshot(_ policy: SnapshotPolicy, appliedUpTo applied: LogIndex, state: StateSize? = nil) -> Bool
    {
        let state = state ?? StateSize(snapshotBytes: files.snapshotBytes, memoryBytesAtSnapshot: 0, memoryBytes: 0)
        return policy.isDue(after: growth(appliedUpTo: applied), of: state) {
            hasCapacity(forSnapshotBytes: state.nextSnapshotBytes)
        }
    }

    /// A long log must never take the space of the snapshot that would free it. The margin is for the entries that
    /// arrive during that snapshot, and for other servers on this disk.
    private func hasCapacity(forSnapshotBytes bytes: Int) -> Bool {
        if isLowOnSpace { return false }
        if files.totalBytes >= freeSpace.validUpToBytes {
            freeSpace = (disk.freeBytes ?? .max, files.totalBytes + Self.spaceCheckBytes)
        }
        return freeSpace.bytes >= 2 * bytes + 2 * files.nextSegmentBytes
    }

    /// Call this once, when the log has been opened with these entries and `snapshot` is set.
    func recordOpened(with entries: [LogEntry]) {
        let covered = snapshot?.position.index ?? .zero
        var contentBytes = 0
        for place in entries.indices where entries[place].index > covered {
            contentBytes += entries[place].payload.count + FrameHeader.entrySizeBytes
        }
        openedOverheadBytes = files.totalBytes - contentBytes
    }
}
