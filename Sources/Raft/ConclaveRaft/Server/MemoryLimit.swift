import ConclaveRaftLog
import RaftCore

/// The memory limit of one server, and how it is divided.
///
/// Half of the limit is for the state. The other half is for data that grows and shrinks: the log in memory, old values
/// while a snapshot is written, commands and messages in progress, and the overhead of `malloc`. A restart also stays
/// within the limit, because it reads the snapshot and then the entries after it.
package struct MemoryLimit: Hashable, Sendable {
    /// The smallest limit with which a server can run.
    package static let minimumBytes = 64 << 20

    package var totalBytes: Int

    /// - Parameter totalBytes: at least `minimumBytes`.
    package init(totalBytes: Int) {
        precondition(totalBytes >= Self.minimumBytes, "a server cannot work with \(totalBytes) bytes of memory")
        self.totalBytes = totalBytes
    }

    /// The limit for the state. Above it, only commands that free space are accepted.
    package var stateBytes: Int { totalBytes / 2 }

    /// The limit for the state together with the old values that its copies keep. Above it, commands may wait.
    ///
    /// It leaves a quarter to the log. A limit that includes the program also leaves 24 MiB to that, and a sixteenth to
    /// the overhead of `malloc`.
    func stateAndCopiesBytes(includesProgram: Bool) -> Int {
        includesProgram ? max(totalBytes / 16 * 11 - (24 << 20), stateBytes) : totalBytes / 4 * 3
    }

    /// The limit for the log in memory. Above it, commands on a leader wait for the next snapshot.
    var logBytes: Int { totalBytes / 8 }

    /// The limit for older entries that a leader keeps besides, while a follower catches up.
    var keptLogBytes: Int { totalBytes / 8 }
}

extension ConsensusOptions {
    /// Small entries take more memory than their payload, see `EntryLog.memoryBytes`.
    private static let entryOverheadBytes = 128

    /// The memory for the entries that a snapshot spares for a follower, if the log had grown this much before it.
    ///
    /// A follower that receives the previous snapshot needs all of them, however fast it is. So the part of a long
    /// interval that exceeds the usual one does not count against it.
    func keptLogBytes(after growth: LogGrowth) -> ClosedRange<Int> {
        let memoryBytes = growth.contentBytes + growth.appliedEntries * Self.entryOverheadBytes
        let extra = max(memoryBytes - snapshotPolicy.leastLogBytes, 0)
        let range = limits.keptLogBytes
        guard extra > 0 else { return range }
        let most = memoryLimit?.keptLogBytes ?? .max
        return (range.lowerBound + extra...range.upperBound + extra).clamped(to: 1...most)
    }

    /// The same options with smaller limits if the memory limit requires them.
    ///
    /// With 16 GiB or more, it limits only how far the interval between snapshots grows.
    var withinMemory: ConsensusOptions {
        guard let limit = memoryLimit else { return self }
        let entryBytes = Self.entryOverheadBytes
        func fit(_ tail: LogTail, _ bytes: Int) -> LogTail {
            LogTail(entries: min(tail.entries, bytes / entryBytes), bytes: min(tail.bytes, bytes))
        }
        var options = self
        let log = limit.logBytes
        options.snapshotPolicy.mostLogBytes = log / 2
        options.snapshotPolicy.mostEntries = log / 2 / entryBytes
        options.logTail = fit(logTail, log / 8)
        options.limits.keptLogBytes = limits.keptLogBytes.clamped(to: 1...limit.keptLogBytes)
        options.limits.uncommittedBytes = min(limits.uncommittedBytes, log)
        options.limits.unappliedBytes = min(limits.unappliedBytes, log)
        options.limits.inflightBytes = min(limits.inflightBytes, log / 8)
        options.pendingBytes = min(pendingBytes, log)
        return options
    }
}
