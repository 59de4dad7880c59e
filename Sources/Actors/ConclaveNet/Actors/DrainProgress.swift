/// Decides how long the end of an actor waits for output. A pure value. Times are in nanoseconds.
struct DrainProgress: Sendable {
    /// The kernel has no event for an acknowledgement, so a drain asks at this interval.
    static let acknowledgementInterval: UInt64 = 20_000_000
    /// A drain ends if the other side has taken nothing for this time.
    private static let stallLimit: UInt64 = 5_000_000_000

    private var last: (time: UInt64, leftBytes: Int)?

    /// When the drain ends unless it makes further progress.
    mutating func end(leftBytes: Int, now: UInt64, deadline: UInt64) -> UInt64 {
        if last?.leftBytes != leftBytes { last = (now, leftBytes) }
        return min(deadline, (last?.time ?? now) + Self.stallLimit)
    }
}
