import ConclaveRaftLog

/// Decides when a server takes a snapshot only to give disk space back.
///
/// A busy log is compacted because it grows. A quiet one would keep a snapshot of deleted data, and the large segments
/// of an earlier load. So a quiet log gets a snapshot in two cases:
///
/// - The last snapshot has at least `leastBytes`, and the state has shrunk by half and by `leastBytes`.
/// - The log's files take `leastBytes` more than four segments that fit the state, and twice the size of a snapshot.
///   Such a segment has twice the state's size, rounded up to a power of two. Only an actor cluster that runs alone
///   has segments of several sizes.
///
/// If that snapshot fails, the server retries for about two minutes, and again after the next write.
struct Reclamation {
    static let interval = Duration.seconds(1)
    /// Less space is not worth a snapshot.
    private static let leastBytes = 4 << 20
    /// A log is quiet if it grows by less than this in one `interval`.
    private static let quietBytes = 512 << 10
    private static let retryLimit = 7

    /// The largest size of the state since the last snapshot began.
    var peakStateBytes: Int
    /// `WriteAheadLog.writtenBytes` when the timer was set. Nil if it is not set.
    var waitingSinceBytes: Int?
    /// A fitted segment has begun, and waits for a snapshot. No segment that this snapshot covers is kept.
    var isUnderWay = false
    private var retries = 0

    init(peakStateBytes: Int) { self.peakStateBytes = peakStateBytes }

    /// Returns a delay that doubles each time. Returns nil after the last retry, and then begins again.
    mutating func nextRetry() -> Duration? {
        guard retries < Self.retryLimit else {
            retries = 0
            return nil
        }
        defer { retries += 1 }
        return Self.interval * (1 << retries)
    }

    mutating func end() {
        isUnderWay = false
        retries = 0
    }

    /// Whether entries that are not applied yet could make a snapshot due.
    static func mayBecomeDue(in log: WriteAheadLog) -> Bool {
        max(log.snapshot?.sizeBytes ?? 0, log.surplusBytes(forStateBytes: 0)) >= leastBytes
    }

    func isQuiet(writtenBytes: Int) -> Bool { writtenBytes - (waitingSinceBytes ?? 0) < Self.quietBytes }

    func isDue(in log: WriteAheadLog, _ state: StateSize) -> Bool {
        let stateBytes = log.stateBytes
        let hasSurplus = log.surplusBytes(forStateBytes: stateBytes) >= Self.leastBytes
        // The log of one slow caller is always quiet. It must become as long as a busy one.
        if hasSurplus, log.allocatedBytes >= state.paddedLogBytes { return true }
        let hasHalved = peakStateBytes - stateBytes >= max(stateBytes, Self.leastBytes)
        return hasHalved && log.snapshot?.sizeBytes ?? 0 >= Self.leastBytes
    }
}
