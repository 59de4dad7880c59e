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

    /// The limit for the log in memory. Above it, commands on a leader wait for the next snapshot.
    var logBytes: Int { totalBytes / 8 }

    /// The limit for older entries that a leader keeps besides, while a follower catches up.
    var keptLogBytes: Int { totalBytes / 8 }
}

extension ConsensusOptions {
    /// The same options with smaller limits if the memory limit requires them. With 16 GiB or more, nothing changes.
    var withinMemory: ConsensusOptions {
        guard let limit = memoryLimit else { return self }
        // Small entries take more memory than their payload, see `EntryLog.memoryBytes`.
        let entryBytes = 128
        func fit(_ tail: LogTail, _ bytes: Int) -> LogTail {
            LogTail(entries: min(tail.entries, bytes / entryBytes), bytes: min(tail.bytes, bytes))
        }
        var options = self
        let log = limit.logBytes
        options.snapshotPolicy.logBytes = min(snapshotPolicy.logBytes, log / 2)
        options.snapshotPolicy.entries = min(snapshotPolicy.entries, log / 2 / entryBytes)
        options.logTail = fit(logTail, log / 8)
        options.limits.keptLogBytes = limits.keptLogBytes.clamped(to: 1...limit.keptLogBytes)
        options.limits.uncommittedBytes = min(limits.uncommittedBytes, log)
        options.limits.unappliedBytes = min(limits.unappliedBytes, log)
        options.limits.inflightBytes = min(limits.inflightBytes, log / 8)
        options.pendingBytes = min(pendingBytes, log)
        return options
    }
}
