/// Tracks when the waiting bytes of a stream arrived, and decides how many of them may pass.
struct DelayLine {
    /// Further arrivals are merged into the last one, which delays that one more.
    static let maximumArrivals = 1024

    private var arrivals: [(bytes: Int, time: Duration)] = []

    mutating func add(bytes: Int, at time: Duration) {
        guard bytes > 0 else { return }
        let merged = arrivals.count == Self.maximumArrivals ? arrivals.removeLast().bytes : 0
        arrivals.append((bytes + merged, time))
    }

    /// Removes the bytes that have waited for at least `delay`.
    /// - Returns: their number, and the time until more are due. `wait` is nil if no bytes remain.
    mutating func release(after delay: Duration, at now: Duration) -> (bytes: Int, wait: Duration?) {
        let due = arrivals.firstIndex { $0.time + delay > now } ?? arrivals.count
        let bytes = arrivals[..<due].reduce(0) { $0 + $1.bytes }
        arrivals.removeFirst(due)
        return (bytes, arrivals.first.map { $0.time + delay - now })
    }
}
