package import RaftCore

/// The content of a log when it was opened.
package struct Recovered: Sendable {
    /// The identity in the files, with their incarnation.
    package var identity: LogIdentity
    package var hardState: RaftHardState
    /// The position before `entries`: zero, or a position that the snapshot covers.
    package var start = LogPosition.start
    /// All entries after `start`. Those in `damaged` have their index, the lowest possible term and no payload.
    package var entries: [LogEntry]
    package var snapshot: SnapshotInfo?
    package var tornTail: TornTail?
    /// Nil with `IfEndIsLost.refuse`.
    package var lostEnd: LostEnd?
    /// Acknowledged entries whose content is lost, ascending. Empty without `IfDamaged.quarantine`. Until all are
    /// repaired (`WriteAheadLog.repair`), the server must not campaign or deny having them (rule P34).
    package var damaged: [DamagedEntry] = []
    /// The damage that recovery found, for error messages.
    package var corruptions: [Corruption] = []

    /// The entries before the first damaged one. A server in quarantine may use only these.
    package var intactEntries: [LogEntry] {
        damaged.first.map { Array(entries[..<($0.index - start.index - 1)]) } ?? entries
    }

    /// The last of the `intactEntries`, or the snapshot's last entry if that is newer.
    package var lastIntact: LogPosition {
        let entry = intactEntries.last.map { LogPosition(index: $0.index, term: $0.term) }
        return max(entry ?? .start, snapshot?.position ?? .start)
    }

    /// Removes the entries that the snapshot covers, to free memory for reading the snapshot.
    package mutating func dropEntriesInSnapshot() {
        guard let position = snapshot?.position, position.index > start.index else { return }
        entries.removeFirst(min(entries.count, position.index - start.index))
        start = position
    }

    /// The indexes after `intactEntries`; nil if nothing is damaged. This server may have acknowledged all of them.
    package var lost: ClosedRange<LogIndex>? {
        damaged.first.map { $0.index...(start.index + entries.count) }
    }

    /// The term of the last entry in `lost`. The term is known even if that entry is damaged: damage is reported only
    /// if a later batch exists, and that batch's header records the preceding position.
    package var lostTerm: Term? { lost == nil ? nil : entries.last?.term }
}

/// An acknowledged entry that can no longer be read.
package struct DamagedEntry: Hashable, Sendable, CustomStringConvertible {
    package var index: LogIndex
    /// With the index, the term identifies the entry (Raft §5.3, log matching). Nil if unknown.
    package var term: Term?
    /// The checksum of the payload. Nil if unknown.
    package var checksum: UInt32?

    package init(index: LogIndex, term: Term?, checksum: UInt32? = nil) {
        self.index = index
        self.term = term
        self.checksum = checksum
    }

    /// Whether a peer's copy matches what is known of this entry. If `term` is nil, pass only committed entries.
    package func matches(_ entry: LogEntry) -> Bool {
        guard entry.index == index, term == nil || entry.term == term else { return false }
        guard let checksum else { return true }
        return entry.payload.withUnsafeBytes { CRC32C.checksum($0) } == checksum
    }

    package var description: String { "\(index)@\(term?.description ?? "unknown term")" }
}

/// The last batch of the log, if it is incomplete. Recovery removes it.
///
/// Normally a crash interrupted its write before it was acknowledged. An acknowledged last batch that was damaged later
/// looks the same, because no later batch proves that its sync returned. The other servers still have its entries.
package struct TornTail: Hashable, Sendable, CustomStringConvertible {
    package var file: String
    package var offset: Int
    /// The length up to the last nonzero byte. In a recycled file, the length of the batch.
    package var lengthBytes: Int
    /// Nil if the batch's header is unreadable.
    package var entries: ClosedRange<LogIndex>?

    package var description: String {
        let what = entries.map { "entries \($0.lowerBound) to \($0.upperBound)" } ?? "an unreadable batch"
        return "removed \(what) from the end of \(file): "
            + "\(lengthBytes) bytes at byte \(offset) were not written completely"
    }
}
