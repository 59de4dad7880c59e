/// Ranges of stamps in which a feed has had no change. A pure value. No command's result depends on it.
///
/// If the data is put back from a copy, the lost changes lie between the copy's last change and the next one. That next
/// change follows the join of a new process, or is a repair, which needs no membership. So only those end a gap.
package struct FeedGaps: Equatable, Sendable {
    static let limit = 1024

    /// Invariant: ascending, not empty, and no two share a bound.
    private var ranges: [Range<UInt64>] = []
    /// The start of the gap that the next change ends.
    private var start: UInt64?

    /// Whether no position of this feed can have the stamp.
    package func contains(_ stamp: Microseconds) -> Bool { ranges.contains { $0.contains(stamp.count) } }

    mutating func begin(after lastChange: Microseconds) { start = lastChange.count + 1 }

    mutating func end(before change: Microseconds) {
        // A position within a command's changes has the stamp just before theirs.
        guard let first = start.take(), first + 1 < change.count else { return }
        ranges.append(first..<change.count - 1)
        guard ranges.count > Self.limit else { return }
        // The many short gaps of a migration must not displace that of a restart.
        let older = ranges.indices.prefix(Self.limit / 2)
        if let shortest = older.min(by: { ranges[$0].count < ranges[$1].count }) { ranges.remove(at: shortest) }
    }
}

// The stored form.
extension FeedGaps {
    var bounds: Set<UInt64> { Set(ranges.flatMap { [$0.lowerBound, $0.upperBound] } + (start.map { [$0] } ?? [])) }

    init(bounds: Set<UInt64>) throws(UnreadableClusterData) {
        var sorted = bounds.sorted()
        guard sorted.last ?? 0 <= UInt64(Int.max) else { throw UnreadableClusterData() }
        if !sorted.count.isMultiple(of: 2) { start = sorted.removeLast() }
        ranges = stride(from: 0, to: sorted.count, by: 2).map { sorted[$0]..<sorted[$0 + 1] }
    }
}
