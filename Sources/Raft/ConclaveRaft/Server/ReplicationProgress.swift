package import RaftCore

/// How far the leader's log is replicated.
package struct ReplicationProgress: Hashable, Sendable {
    /// At least the index of every command that the asking server had acknowledged when it asked.
    package let committed: LogIndex
    /// For each follower and learner, the last entry that it has synced.
    let synced: [LogIndex]

    /// How many servers besides the leader have synced this committed entry.
    package func replicaCount(of index: LogIndex) -> Int { synced.count { $0 >= index } }
}

package typealias ProgressCompletion = EntryCompletion<ReplicationProgress>

extension ReplicationProgress {
    /// Nil unless the core leads and has committed an entry of its term. Until then, its commit index may be too low.
    init?(_ core: RaftCore) {
        guard core.role == .leader, core.term(at: core.commitIndex) == core.term else { return nil }
        self.init(committed: core.commitIndex, synced: core.peerStatus.map(\.match))
    }

    /// `committed`, then `synced`, in 8 bytes each, little-endian.
    var encoded: [UInt8] {
        ([committed] + synced).flatMap { withUnsafeBytes(of: $0.rawValue.littleEndian) { [UInt8]($0) } }
    }

    init?(decoding bytes: [UInt8]) {
        guard !bytes.isEmpty, bytes.count.isMultiple(of: 8) else { return nil }
        let indexes = stride(from: 0, to: bytes.count, by: 8).map { offset in
            let number = bytes.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: offset, as: UInt64.self) }
            return LogIndex(UInt64(littleEndian: number))
        }
        self.init(committed: indexes[0], synced: Array(indexes.dropFirst()))
    }
}
