/// Decides when a snapshot is due: when the log's growth since the last one reaches the limit for bytes or for entries.
///
/// A limit that is not set grows with the state, see `StateSize.intervalBytes`. With fixed limits, the cost of each
/// change would be proportional to all data. Beyond the base limits, the log thus grows until one of these holds:
///
/// - Commands have replaced half of the state's size, or the state has grown by half.
/// - The log's files have twice the size of a snapshot. A commit takes at least 4 KiB there.
/// - The disk has less free space than two snapshots and two segments.
/// - Without a memory limit, the state and the log take half of the memory of the machine or container.
/// - With a memory limit, the log takes a sixteenth of it, or has one entry for each 2 KiB of it.
///
/// So the log of a large state usually stays below half of a snapshot's size, and below five sixths of that size while
/// the state grows. Entries that arrive while a snapshot is written come on top.
package struct SnapshotPolicy: Hashable, Sendable {
    /// A fixed limit. Nil grows from `leastLogBytes`.
    package var logBytes: Int?
    /// A fixed limit. Nil grows from `leastEntries`.
    package var entries: Int?
    package var leastLogBytes = 128 << 20
    package var leastEntries = 500_000
    /// The log's share of a memory limit. It also lowers fixed limits.
    package var mostLogBytes = Int.max
    package var mostEntries = Int.max
    /// No limit grows while the state and the log take this much memory. For a server without a memory limit.
    package var mostMemoryBytes = Int.max
    /// If it is set, a small state has a short log: four times the size of the state, but at least this size.
    package var shortLogBytes: Int?
    /// In a limit that follows the state, an entry counts as at least this size.
    package var entryBytes = 256

    package init() {}

    /// The limits before they grow, for a state that takes this much memory.
    package func baseLimits(forStateBytes stateBytes: Int) -> (bytes: Int, entries: Int) {
        let short = shortLogBytes.map { max($0, 4 * stateBytes) } ?? .max
        return (
            min(logBytes ?? leastLogBytes, mostLogBytes, short),
            min(entries ?? leastEntries, mostEntries, short / entryBytes)
        )
    }

    /// - Parameter hasCapacity: whether the disk has space for a longer log. Called only if that decides.
    package func isDue(after log: LogGrowth, of state: StateSize, hasCapacity: () -> Bool) -> Bool {
        let base = baseLimits(forStateBytes: state.memoryBytes)
        // Small batches are mostly padding. It must not cause snapshots that are larger than the log that they free.
        let bytes = log.bytes < state.snapshotBytes ? log.bytes - log.paddingBytes : log.bytes
        let hasBytes = bytes >= base.bytes
        let hasEntries = log.appliedEntries >= base.entries
        guard hasBytes || hasEntries else { return false }
        let logMemoryBytes = max(log.contentBytes, log.entries * entryBytes)
        if max(state.memoryBytes, state.nextSnapshotBytes) >= mostMemoryBytes - logMemoryBytes { return true }
        let interval = state.intervalBytes
        if hasBytes {
            if logBytes != nil || log.contentBytes >= mostLogBytes { return true }
            if log.appliedPart(of: log.contentBytes) >= interval { return true }
            if log.appliedPart(of: log.bytes) >= state.paddedLogBytes { return true }
        }
        if hasEntries, entries != nil || log.appliedEntries >= min(interval / entryBytes, mostEntries) { return true }
        return !hasCapacity()
    }
}

/// What a log has gained since its last snapshot.
package struct LogGrowth: Hashable, Sendable {
    /// The growth on disk. After a restart, this is the whole log.
    package var bytes = 0
    /// The part of `bytes` that fills sectors, as far as it was written since the start.
    package var paddingBytes = 0
    /// Without padding, also after a restart. The entries take about this much memory, besides their overhead.
    package var contentBytes = 0
    package var entries = 0
    package var appliedEntries = 0

    package init() {}

    /// A snapshot frees only applied entries. Those are few while a server replays its log.
    func appliedPart(of bytes: Int) -> Int {
        guard appliedEntries < entries else { return bytes }
        return Int(Double(bytes) * Double(max(appliedEntries, 0)) / Double(max(entries, 1)))
    }
}

/// The size of a server's last snapshot, and how its state has changed since.
package struct StateSize: Hashable, Sendable {
    /// A machine that reports no memory has only that of its sessions, which says little about its snapshot.
    private static let mostSnapshotBytesPerMemoryByte = 4.0

    /// Zero without a snapshot.
    package var snapshotBytes: Int
    /// The memory of the state in that snapshot. Zero if it is unknown.
    package var memoryBytesAtSnapshot: Int
    package var memoryBytes: Int

    package init(snapshotBytes: Int, memoryBytesAtSnapshot: Int, memoryBytes: Int) {
        self.snapshotBytes = snapshotBytes
        self.memoryBytesAtSnapshot = memoryBytesAtSnapshot
        self.memoryBytes = memoryBytes
    }

    /// An estimate of the size of a snapshot that is taken now.
    package var nextSnapshotBytes: Int {
        guard memoryBytesAtSnapshot > 0 else { return snapshotBytes }
        let scale = min(Double(snapshotBytes) / Double(memoryBytesAtSnapshot), Self.mostSnapshotBytesPerMemoryByte)
        let change = scale * (Double(memoryBytes) - Double(memoryBytesAtSnapshot))
        // The bounds are for a machine that reports nonsense.
        return Int(min(max(Double(snapshotBytes) + change, 0), 0x1p56))
    }

    /// How long the log may become before a snapshot is worth its cost. Zero if it is worth that now.
    ///
    /// Entries either add data or replace it, and each kind may reach half a snapshot. So a logged byte costs at most
    /// three bytes of snapshots if it adds, and two if it replaces. With one limit for both, the first changes after
    /// an import would pay for the import's snapshot.
    package var intervalBytes: Int {
        let next = nextSnapshotBytes
        let added = max(next - snapshotBytes, 0)
        return added < snapshotBytes / 2 ? added + next / 2 : 0
    }

    /// The limit for the log with its padding. Padding takes no memory and is not replayed, so this limit is higher.
    package var paddedLogBytes: Int { 2 * nextSnapshotBytes }
}
