/// The keys that have a deadline, ordered by deadline and then by key. The order is the same on every server.
///
/// A sorted list in chunks: a change moves or copies only one chunk.
struct DeadlineIndex: Sendable {
    struct Item: Comparable, Sendable {
        var deadline: UnixMilliseconds
        var key: [UInt8]

        static func < (left: Item, right: Item) -> Bool {
            if left.deadline != right.deadline { return left.deadline < right.deadline }
            return left.key.lexicographicallyPrecedes(right.key)
        }

        /// The key's allocation, the field in its pair, and a place in a chunk that is half full.
        fileprivate var memoryBytes: Int { key.count + 88 }
    }

    /// What the allocation of a key takes beyond its bytes.
    static let keyOverheadBytes = 48
    private static let itemsPerChunk = 256

    /// Invariant: no chunk is empty.
    private var chunks: [[Item]] = []
    private var deadlineSum: Int128 = 0
    private(set) var count = 0
    private(set) var memoryBytes = 0

    /// The part of `memoryBytes` that the chunks take without their keys.
    var chunkBytes: Int { 2 * count * MemoryLayout<Item>.stride }

    var first: Item? { chunks.first?.first }

    var meanDeadline: UnixMilliseconds? { count == 0 ? nil : Int64(deadlineSum / Int128(count)) }

    mutating func insert(_ item: Item) {
        account(for: item, sign: 1)
        guard !chunks.isEmpty else { return chunks.append([item]) }
        let (chunk, position) = place(of: item)
        chunks[chunk].insert(item, at: position)
        guard chunks[chunk].count == Self.itemsPerChunk else { return }
        let items = chunks[chunk]
        let half = Self.itemsPerChunk / 2
        chunks.replaceSubrange(chunk...chunk, with: [Array(items[..<half]), Array(items[half...])])
    }

    mutating func remove(_ item: Item) {
        account(for: item, sign: -1)
        let (chunk, position) = place(of: item)
        let removed = chunks[chunk].remove(at: position)
        precondition(removed == item, "a deadline is missing from the index")
        if chunks[chunk].isEmpty {
            chunks.remove(at: chunk)
        } else if chunks[chunk].count < chunks[chunk].capacity / 4 {
            // A new array releases the unused capacity.
            chunks[chunk] = chunks[chunk].map { $0 }
        }
    }

    private mutating func account(for item: Item, sign: Int) {
        count += sign
        memoryBytes += sign * item.memoryBytes
        deadlineSum += Int128(sign) * Int128(item.deadline)
    }

    /// Where the item is or belongs.
    private func place(of item: Item) -> (chunk: Int, position: Int) {
        let chunk = Self.firstIndex(below: chunks.count - 1) { item < chunks[$0 + 1][0] }
        return (chunk, Self.firstIndex(below: chunks[chunk].count) { item <= chunks[chunk][$0] })
    }

    /// A binary search. Returns `end` if no index satisfies the condition.
    private static func firstIndex(below end: Int, where isReached: (Int) -> Bool) -> Int {
        var low = 0
        var high = end
        while low < high {
            let middle = (low + high) / 2
            if isReached(middle) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
