/// Counts durations in buckets, two for each doubling from 32 µs to 12 s.
package struct LatencyHistogram: Hashable, Sendable {
    /// The inclusive upper bounds of the buckets, in ascending order.
    package static let bounds: [Duration] = boundsMicroseconds.map { .microseconds($0) }
    private static let boundsMicroseconds: [Int] = (4...22).flatMap { (shift: Int) in [2 << shift, 3 << shift] }

    /// One count for each bound, and a last one for longer durations. Not cumulative.
    package private(set) var counts = [Int](repeating: 0, count: bounds.count + 1)
    private var sumMicroseconds = 0

    package init() {}

    package var sum: Duration { .microseconds(sumMicroseconds) }

    mutating func add(microseconds: Int, count: Int) {
        let bucket = Self.boundsMicroseconds.firstIndex { microseconds <= $0 } ?? counts.count - 1
        counts[bucket] += count
        sumMicroseconds &+= microseconds &* count
    }
}
