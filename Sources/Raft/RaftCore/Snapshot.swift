/// Describes a snapshot: the state machine after the entry at `last`.
package struct SnapshotMetadata: Hashable, Sendable {
    package var last: LogPosition
    /// The configuration in force at `last` (rule P4).
    package var configuration: Configuration

    package init(last: LogPosition, configuration: Configuration) {
        self.last = last
        self.configuration = configuration
    }
}

/// Entries kept after a snapshot, so that slightly lagging followers can catch up from the log. Both limits apply.
package struct LogTail: Hashable, Sendable {
    package var entries: Int
    /// In memory, bytes of payload. On disk, bytes of whole segments.
    package var bytes: Int

    package init(entries: Int = 50_000, bytes: Int = 64 << 20) {
        self.entries = entries
        self.bytes = bytes
    }

    package static let none = LogTail(entries: 0, bytes: 0)
}

package struct SnapshotChunk: Hashable, Sendable {
    package var snapshot: SnapshotMetadata
    /// The position of `bytes` in the snapshot.
    package var offset: UInt64
    package var bytes: [UInt8]
    package var isLast: Bool
    /// Echoed in the response (rule P12).
    package var session: ReplicationSession

    package init(
        snapshot: SnapshotMetadata,
        offset: UInt64,
        bytes: [UInt8],
        isLast: Bool,
        session: ReplicationSession
    ) {
        self.snapshot = snapshot
        self.offset = offset
        self.bytes = bytes
        self.isLast = isLast
        self.session = session
    }
}

package struct SnapshotChunkRequest: Hashable, Sendable {
    package let from: NodeID
    package let term: Term
    let session: ReplicationSession
    package let to: NodeID
    let receiver: Listing
    /// Must stay readable while `RaftCore.snapshotsUnderWay` contains it, even if there are newer snapshots. Otherwise
    /// a transfer that takes longer than the next snapshot would never finish.
    package let snapshot: SnapshotMetadata
    package let offset: UInt64
    package let sizeBytes: Int
    /// Earlier chunks are in flight. The core does not know the snapshot's size, so this one may be past the end.
    package let isAhead: Bool

    /// Pass no bytes for an offset at or past the end. Returns nil if there is nothing to send.
    package func message(bytes: [UInt8], isLast: Bool) -> RaftMessage? {
        if bytes.isEmpty, isAhead { return nil }
        let chunk = SnapshotChunk(snapshot: snapshot, offset: offset, bytes: bytes, isLast: isLast, session: session)
        var message = RaftMessage(from: from, to: to, term: term, kind: .installSnapshot(chunk))
        message.receiver = receiver
        return message
    }
}

/// A chunk to store until the snapshot is complete.
package struct ReceivedChunk: Hashable, Sendable {
    let from: NodeID
    /// See `SnapshotReceipt.number`.
    let receipt: UInt64
    /// A chunk at offset 0 starts a new transfer. Discard the chunks of any earlier transfer.
    package let chunk: SnapshotChunk
}
