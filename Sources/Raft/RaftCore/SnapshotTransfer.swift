/// A leader's transfer of a snapshot to one peer (rule P42).
///
/// The window has one chunk, plus one for each chunk that the peer has stored within the last two election timeouts. So
/// it doubles with each round trip on a fast link, and stays at two chunks on a thin one. After a loss, or an election
/// timeout without progress, it starts again with the first chunk that the peer lacks.
struct SnapshotTransfer: Sendable {
    let snapshot: SnapshotMetadata
    let startedAt: UInt64
    /// Bytes that the peer has stored.
    private(set) var stored: UInt64 = 0
    /// Where the next chunk starts. Invariant: at least `stored`.
    private var next: UInt64 = 0
    /// The ticks of the recent answers that reported progress, oldest first.
    private var progressTicks: [UInt64] = []
    /// Nothing is sent until the peer reports progress, or `resend` is due.
    private var isPaused = false
    /// The time until a resend counts from this tick.
    private var waitingSince: UInt64

    init(_ snapshot: SnapshotMetadata, now: UInt64) {
        self.snapshot = snapshot
        startedAt = now
        waitingSince = now
    }

    /// Returns the offset of a chunk if the window has space for it, and marks that chunk as sent.
    /// - Parameters:
    ///   - limit: the largest window, in chunks.
    ///   - horizon: for how many ticks a stored chunk widens the window. Must exceed a round trip.
    mutating func takeDueOffset(chunkBytes: Int, limit: Int, horizon: UInt64, now: UInt64) -> UInt64? {
        progressTicks = Array(progressTicks.suffix(limit - 1).drop { now - $0 > horizon })
        guard !isPaused, next - stored < UInt64((1 + progressTicks.count) * chunkBytes) else { return nil }
        if next == stored { waitingSince = now }
        defer { next += UInt64(chunkBytes) }
        return next
    }

    /// The peer answered the chunk at `offset`, and has stored `nextOffset` bytes. Returns whether that is progress.
    mutating func answered(offset: UInt64, nextOffset: UInt64, now: UInt64) -> Bool {
        guard nextOffset > stored else {
            // The peer refused the first open chunk, or lacks earlier ones. Its disk may be full, so there is a pause.
            // An answer to any other chunk is late, or only shows that the chunk arrived early.
            if offset == stored {
                stored = nextOffset
                pause(now: now)
            }
            return false
        }
        stored = nextOffset
        next = max(next, stored)
        progressTicks.append(now)
        isPaused = false
        waitingSince = now
        return true
    }

    /// Counts the chunks in flight as lost.
    mutating func pause(now: UInt64) {
        next = stored
        progressTicks = []
        isPaused = true
        waitingSince = now
    }

    /// Makes the first open chunk due if the peer has made no progress for `timeout` ticks. Returns whether it did.
    mutating func resend(now: UInt64, timeout: UInt64) -> Bool {
        guard now - waitingSince >= timeout else { return false }
        pause(now: now)
        isPaused = false
        return true
    }

    /// The chunks in flight may still be on their way, so the time until a resend starts anew.
    mutating func postponeResend(now: UInt64) { waitingSince = now }
}
