/// Decides how many of a stream's waiting bytes may pass a link with limited bandwidth.
struct Throttle {
    /// How often to ask again while bytes wait.
    static let interval = Duration.milliseconds(5)
    /// An idle link saves up the bytes of at most this time.
    private static let burst = Duration.milliseconds(20)

    private(set) var waitingBytes = 0
    /// The link's time is used up to here.
    private var usedUntil = Duration.zero

    /// Adds `bytes` to the waiting ones, then removes and returns those that may pass. Nil means no limit.
    mutating func release(adding bytes: Int, bitsPerSecond: Int?, at now: Duration) -> Int {
        waitingBytes += bytes
        guard let bitsPerSecond else { return exchange(&waitingBytes, with: 0) }
        let timePerByte = Duration.seconds(8) / bitsPerSecond
        usedUntil = max(usedUntil, now - Self.burst)
        let count = min(waitingBytes, Int((now - usedUntil) / timePerByte))
        usedUntil += timePerByte * count
        waitingBytes -= count
        return count
    }
}
