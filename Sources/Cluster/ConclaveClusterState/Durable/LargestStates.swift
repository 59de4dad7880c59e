/// A key and the size of its state. Ordered by the size.
@usableFromInline
package struct SizedKey: Comparable, Sendable {
    package let key: ClusterName
    private let size: Int32
    /// Orders equal sizes, so that deleting keys in their own order does not remove the largest each time.
    private let tag: UInt16

    init(_ key: ClusterName, bytes: Int) {
        self.key = key
        size = Int32(clamping: bytes)
        tag = key.tag
    }

    package var bytes: Int { Int(size) }

    @usableFromInline
    package static func < (a: Self, b: Self) -> Bool {
        if a.size != b.size { return a.size < b.size }
        return a.tag == b.tag ? a.key < b.key : a.tag < b.tag
    }
}

/// The few largest states of one shard. A pure value.
///
/// It keeps three at first, so that loading is cheap. After all of them have shrunk or gone, a refill reads the shard
/// and keeps one in 64 states. So refills read about 64 states for each change at most, in any order of changes.
struct LargestStates: Sendable {
    /// Ascending. Invariant: these are all states of the shard that are above `floor`.
    private var largest: [SizedKey] = []
    private var floor: SizedKey?
    private var capacity = 3

    /// The largest state of the shard. Nil if it has none, or if only a refill can find it.
    var first: SizedKey? { largest.last }

    /// Whether a refill could find a state above `known`.
    func needsRefill(above known: SizedKey?) -> Bool {
        guard largest.isEmpty, let floor else { return false }
        return known.map { floor > $0 } ?? true
    }

    /// Returns whether `first` has changed.
    ///
    /// - Parameters:
    ///   - old: the size of the key's state until now. Nil if it had none.
    ///   - new: nil for a deletion.
    mutating func follow(_ key: ClusterName, from old: Int?, to new: Int?) -> Bool {
        var hasChanged = false
        if let old, let entry = entryAboveFloor(key, bytes: old) {
            let index = place(of: entry)
            largest.remove(at: index)
            hasChanged = index == largest.count
        }
        if let new, add(key, bytes: new) { hasChanged = true }
        return hasChanged
    }

    mutating func refill(from states: [ClusterName: StoredState]) {
        self = LargestStates()
        capacity += states.count / 64
        for (key, state) in states { _ = add(key, bytes: state.bytes.count) }
    }

    /// Returns whether it is the largest.
    private mutating func add(_ key: ClusterName, bytes: Int) -> Bool {
        guard let entry = entryAboveFloor(key, bytes: bytes) else { return false }
        let index = place(of: entry)
        let isLargest = index == largest.count
        largest.insert(entry, at: index)
        if largest.count > capacity { floor = largest.removeFirst() }
        return isLargest
    }

    private func entryAboveFloor(_ key: ClusterName, bytes: Int) -> SizedKey? {
        guard let floor else { return SizedKey(key, bytes: bytes) }
        guard bytes >= floor.bytes else { return nil }
        let entry = SizedKey(key, bytes: bytes)
        return entry > floor ? entry : nil
    }

    private func place(of entry: SizedKey) -> Int { largest.indices.partitioningIndex { largest[$0] >= entry } }
}
