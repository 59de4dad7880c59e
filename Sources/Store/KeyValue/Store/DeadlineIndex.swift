import ConclaveCollections

/// The keys that have a deadline, ordered by deadline and then by key. The order is the same on every server.
struct DeadlineIndex: Sendable {
    struct Item: Comparable, Sendable {
        var deadline: UnixMilliseconds
        var key: [UInt8]

        static func < (left: Item, right: Item) -> Bool {
            if left.deadline != right.deadline { return left.deadline < right.deadline }
            return left.key.lexicographicallyPrecedes(right.key)
        }

        /// The key's allocation, the field in its pair, and a place in a leaf that is half full.
        fileprivate var memoryBytes: Int { key.count + 88 }
    }

    /// What the allocation of a key takes beyond its bytes.
    static let keyOverheadBytes = 48

    private var items = SortedSet<Item>()
    private var deadlineSum: Int128 = 0
    private(set) var memoryBytes = 0

    var count: Int { items.count }

    /// The part of `memoryBytes` that the set's leaves take without their keys.
    var chunkBytes: Int { 2 * count * MemoryLayout<Item>.stride }

    var first: Item? { items.first }

    var meanDeadline: UnixMilliseconds? { count == 0 ? nil : Int64(deadlineSum / Int128(count)) }

    mutating func insert(_ item: Item) {
        items.insert(item)
        account(for: item, sign: 1)
    }

    mutating func remove(_ item: Item) {
        let countBefore = count
        items.remove(item)
        precondition(count < countBefore, "a deadline is missing from the index")
        account(for: item, sign: -1)
    }

    private mutating func account(for item: Item, sign: Int) {
        memoryBytes += sign * item.memoryBytes
        deadlineSum += Int128(sign) * Int128(item.deadline)
    }
}
