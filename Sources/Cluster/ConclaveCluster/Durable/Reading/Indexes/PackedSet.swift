import ConclaveClusterState
import ConclaveCollections

/// Distinct keys in ascending order. A pure value.
///
/// Like `SortedSet`, it is a B+ tree of two levels. A leaf packs its keys into one buffer, because an allocation for
/// each key would double their memory.
struct PackedSet: Sendable {
    private struct Leaf {
        var bytes: [UInt8]
        /// Where each key ends.
        var ends: [UInt16]

        var memoryBytes: Int {
            MemoryCost.element(Leaf.self) + MemoryCost.array(bytes.capacity) + MemoryCost.array(2 * ends.capacity)
        }

        func start(of index: Int) -> Int { index == 0 ? 0 : Int(ends[index - 1]) }

        /// SAFETY: the buffer is valid only during `body`.
        func withKey<Result>(at index: Int, _ body: (UnsafeRawBufferPointer) -> Result) -> Result {
            bytes.withUnsafeBytes { body(UnsafeRawBufferPointer(rebasing: $0[start(of: index)..<Int(ends[index])])) }
        }

        /// A copy without spare capacity.
        func part(_ range: Range<Int>) -> Leaf {
            let offset = start(of: range.lowerBound)
            let copy = bytes.withUnsafeBytes { Array($0[offset..<start(of: range.upperBound)]) }
            return Leaf(bytes: copy, ends: ends[range].map { $0 - UInt16(offset) })
        }

        mutating func insert(_ key: [UInt8], at index: Int) {
            let offset = start(of: index)
            // An array would double its capacity.
            if bytes.capacity < bytes.count + key.count { bytes.reserveCapacity(bytes.count + key.count + 512) }
            bytes.insert(contentsOf: key, at: offset)
            ends.insert(UInt16(offset), at: index)
            moveEnds(from: index, by: key.count)
        }

        mutating func remove(at index: Int) {
            let range = start(of: index)..<Int(ends[index])
            bytes.removeSubrange(range)
            ends.remove(at: index)
            moveEnds(from: index, by: -range.count)
            if 2 * bytes.count + 1024 < bytes.capacity { self = part(ends.indices) }
        }

        private mutating func moveEnds(from index: Int, by distance: Int) {
            // SAFETY: the indexes are those of `ends`. No end exceeds twice `leafBytes`.
            ends.withUnsafeMutableBufferPointer { ends in
                for later in index..<ends.count { ends[later] &+= UInt16(truncatingIfNeeded: distance) }
            }
        }
    }

    private typealias Place = (leaf: Int, index: Int)

    /// A larger leaf is split. No key is longer.
    private static let leafBytes = 4096

    /// Invariant: none is empty.
    private var leaves: [Leaf] = []
    private(set) var count = 0
    private(set) var memoryBytes = 0

    mutating func insert(_ key: SortKey) {
        precondition(key.bytes.count <= Self.leafBytes, "a key is too long for a packed set")
        if leaves.isEmpty { replace(0..<0, with: [Leaf(bytes: [], ends: [])]) }
        let place = place(of: key)
        guard !has(key, at: place) else { return }
        change(place.leaf) { $0.insert(key.bytes, at: place.index) }
        guard leaves[place.leaf].bytes.count > Self.leafBytes else { return }
        let full = leaves[place.leaf]
        let middle = max(1, full.ends.count { Int($0) <= full.bytes.count / 2 })
        replace(place.leaf..<place.leaf + 1, with: [full.part(0..<middle), full.part(middle..<full.ends.count)])
    }

    mutating func remove(_ key: SortKey) {
        guard !leaves.isEmpty, case let place = place(of: key), has(key, at: place) else { return }
        change(place.leaf) { $0.remove(at: place.index) }
        if leaves[place.leaf].ends.isEmpty { replace(place.leaf..<place.leaf + 1, with: []) }
    }

    /// Calls `body` with the keys of a range until it returns false. A buffer is valid only during its call.
    func forEach(in range: SortRange, descending: Bool = false, while body: (UnsafeRawBufferPointer) -> Bool) {
        guard let (first, end) = places(of: range) else { return }
        for offset in 0...(end.leaf - first.leaf) {
            let number = descending ? end.leaf - offset : first.leaf + offset
            let leaf = leaves[number]
            let lower = number == first.leaf ? first.index : 0
            let upper = number == end.leaf ? end.index : leaf.ends.count
            for step in 0..<(upper - lower) {
                guard leaf.withKey(at: descending ? upper - 1 - step : lower + step, body) else { return }
            }
        }
    }

    /// It visits each leaf of the range.
    func count(in range: SortRange) -> Int {
        guard let (first, end) = places(of: range) else { return 0 }
        return leaves[first.leaf..<end.leaf].reduce(end.index - first.index) { $0 + $1.ends.count }
    }

    /// A set with at least the keys of a range. It shares only their leaves.
    func covering(_ range: SortRange) -> PackedSet {
        var part = PackedSet()
        if let (first, end) = places(of: range) { part.replace(0..<0, with: Array(leaves[first.leaf...end.leaf])) }
        return part
    }

    private func places(of range: SortRange) -> (first: Place, end: Place)? {
        leaves.isEmpty || range.upper <= range.lower ? nil : (place(of: range.lower), place(of: range.upper))
    }

    /// Where the first key stands that is not lower. Without one, the place after the last key.
    private func place(of key: SortKey) -> Place {
        let number = (0..<leaves.count - 1).partitioningIndex {
            leaves[$0].withKey(at: leaves[$0].ends.count - 1) { !key.isAbove($0) }
        }
        let leaf = leaves[number]
        return (number, leaf.ends.indices.partitioningIndex { leaf.withKey(at: $0) { !key.isAbove($0) } })
    }

    private func has(_ key: SortKey, at place: Place) -> Bool {
        let leaf = leaves[place.leaf]
        return place.index < leaf.ends.count && leaf.withKey(at: place.index) { $0.elementsEqual(key.bytes) }
    }

    private mutating func change(_ leaf: Int, _ change: (inout Leaf) -> Void) {
        account(for: leaves[leaf], sign: -1)
        change(&leaves[leaf])
        account(for: leaves[leaf], sign: 1)
    }

    private mutating func replace(_ range: Range<Int>, with new: [Leaf]) {
        for leaf in range { account(for: leaves[leaf], sign: -1) }
        for leaf in new { account(for: leaf, sign: 1) }
        leaves.replaceSubrange(range, with: new)
    }

    private mutating func account(for leaf: Leaf, sign: Int) {
        count += sign * leaf.ends.count
        memoryBytes += sign * leaf.memoryBytes
    }
}

extension PackedSet {
    /// Makes a set of keys that arrive in ascending order. It searches nothing, and leaves no spare capacity.
    struct Packer {
        private var set = PackedSet()
        private var last = Leaf(bytes: [], ends: [])

        /// - Parameter key: is higher than all before it.
        mutating func append(_ key: UnsafeRawBufferPointer) {
            precondition(key.count <= PackedSet.leafBytes, "a key is too long for a packed set")
            if last.bytes.count + key.count > PackedSet.leafBytes { endLeaf() }
            last.bytes.append(contentsOf: key)
            last.ends.append(UInt16(last.bytes.count))
        }

        mutating func takeSet() -> PackedSet {
            if !last.ends.isEmpty { endLeaf() }
            return exchange(&set, with: PackedSet())
        }

        private mutating func endLeaf() {
            set.replace(set.leaves.count..<set.leaves.count, with: [last.part(last.ends.indices)])
            last.bytes.removeAll(keepingCapacity: true)
            last.ends.removeAll(keepingCapacity: true)
        }
    }
}
