/// Decides when the bytes of one direction of a connection may pass, and when their end may.
struct LinkSchedule {
    /// Invariant: these two cover `waitingBytes`, and then the end as one more byte.
    private var delayed = DelayLine()
    private var throttle = Throttle()
    private var waitingBytes = 0
    private(set) var hasEnded = false
    private(set) var hasReleasedEnd = false

    mutating func add(bytes: Int, at now: Duration) {
        waitingBytes += bytes
        delayed.add(bytes: bytes, at: now)
    }

    mutating func end(at now: Duration) {
        if !exchange(&hasEnded, with: true) { delayed.add(bytes: 1, at: now) }
    }

    /// - Returns: how many bytes pass now, and when to ask again unless the condition changes.
    mutating func release(under condition: LinkCondition, at now: Duration) -> (bytes: Int, wait: Duration?) {
        var delay = Duration.zero
        var bitsPerSecond: Int?
        switch condition {
        case .cut: return (0, nil)
        case .slow(let time): delay = time
        case .thin(let rate): bitsPerSecond = rate
        case .healthy: break
        }
        let due = delayed.release(after: delay, at: now)
        let released = throttle.release(adding: due.bytes, bitsPerSecond: bitsPerSecond, at: now)
        let bytes = min(released, waitingBytes)
        if released > bytes { hasReleasedEnd = true }
        waitingBytes -= bytes
        return (bytes, throttle.waitingBytes > 0 ? Throttle.interval : due.wait)
    }
}
