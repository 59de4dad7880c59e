/// A follower's receipt of one snapshot (rule P42). Puts the chunks in order, and limits those that are in memory.
struct SnapshotReceipt: Sendable {
    /// The most chunks that wait for the caller's disk, and the most that wait for an earlier chunk.
    static let chunkLimit = 64
    /// Chunks in memory end at most this far after `stored`. A single chunk may be larger.
    static let windowBytes = 8 << 20

    let leader: NodeID
    let term: Term
    let snapshot: SnapshotMetadata
    /// Distinguishes the caller's reports from those for earlier receipts of the same snapshot.
    let number: UInt64
    /// Bytes that the caller has stored.
    private(set) var stored: UInt64 = 0
    /// Bytes that were passed to the caller. Invariant: at least `stored`.
    private var passed: UInt64 = 0
    private var storingCount = 0
    private var hasPassedLast = false
    /// Chunks after a gap. Invariant: they do not overlap.
    private var early: [SnapshotChunk] = []

    init(leader: NodeID, term: Term, snapshot: SnapshotMetadata, number: UInt64) {
        self.leader = leader
        self.term = term
        self.snapshot = snapshot
        self.number = number
    }

    /// Whether the chunk at `offset` is being stored, or is the next one. Its answer follows the caller's report.
    func isStoring(_ offset: UInt64) -> Bool { (stored...passed).contains(offset) }

    /// Returns the chunks that the caller must store now, in order. Discards a copy, and a chunk beyond the limits.
    mutating func take(_ chunk: SnapshotChunk) -> [SnapshotChunk] {
        guard chunk.offset >= passed, !hasPassedLast else { return [] }
        let fits = chunk.end <= stored + UInt64(Self.windowBytes)
        guard chunk.offset == passed else {
            let overlaps = early.contains { $0.offset < chunk.end && chunk.offset < $0.end }
            if fits, !overlaps, early.count < Self.chunkLimit { early.append(chunk) }
            return []
        }
        guard storingCount == 0 || fits && storingCount < Self.chunkLimit else { return [] }
        var ready: [SnapshotChunk] = []
        var following: SnapshotChunk? = chunk
        while let next = following {
            ready.append(next)
            passed = next.end
            storingCount += 1
            hasPassedLast = next.isLast
            early.removeAll { $0.offset < next.end || $0.offset == next.offset }
            following = next.isLast || storingCount == Self.chunkLimit ? nil : early.first { $0.offset == next.end }
        }
        return ready
    }

    /// The caller has stored the oldest chunk that it was passed.
    mutating func didStore(_ chunk: SnapshotChunk) {
        stored = chunk.end
        storingCount -= 1
    }
}

extension SnapshotChunk {
    var end: UInt64 { offset + UInt64(bytes.count) }
}
