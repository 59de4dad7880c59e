/// Distinct elements in ascending order. A pure value.
///
/// It is a B+ tree of two levels. So a change moves few elements, and after a copy it copies only one leaf.
@frozen
@usableFromInline
package struct SortedSet<Element: Comparable & Sendable>: Sendable {
    @inlinable static var leafLimit: Int { 256 }

    /// Invariant: none is empty.
    @usableFromInline var leaves: [[Element]] = []
    @usableFromInline package internal(set) var count = 0

    @inlinable package init() {}

    @inlinable package var isEmpty: Bool { leaves.isEmpty }

    @inlinable package var first: Element? { leaves.first?.first }

    /// The lowest element for which `isBefore` is false. It must be true for all lower elements, and for no higher one.
    @inlinable
    package func first(after isBefore: (Element) -> Bool) -> Element? {
        let (leaf, index) = place(isBefore)
        return leaf < leaves.count && index < leaves[leaf].count ? leaves[leaf][index] : nil
    }

    /// The number of elements for which `isBefore` is true. It visits each leaf before them.
    @inlinable
    package func count(before isBefore: (Element) -> Bool) -> Int {
        let (leaf, index) = place(isBefore)
        return leaves[..<leaf].reduce(index) { $0 + $1.count }
    }

    /// The elements for which `isBefore` is false, ascending.
    @inlinable
    package func elements(after isBefore: (Element) -> Bool) -> [Element] {
        guard !leaves.isEmpty else { return [] }
        let (leaf, index) = place(isBefore)
        return leaves[(leaf + 1)...].reduce(into: Array(leaves[leaf][index...])) { $0 += $1 }
    }

    @inlinable
    package mutating func insert(_ element: Element) {
        if leaves.isEmpty {
            leaves.append([element])
            count = 1
            return
        }
        let (leaf, index) = place { $0 < element }
        guard index == leaves[leaf].count || leaves[leaf][index] != element else { return }
        leaves[leaf].insert(element, at: index)
        count += 1
        guard leaves[leaf].count == Self.leafLimit else { return }
        let halves = [Array(leaves[leaf][..<(Self.leafLimit / 2)]), Array(leaves[leaf][(Self.leafLimit / 2)...])]
        leaves.replaceSubrange(leaf...leaf, with: halves)
    }

    @inlinable
    package mutating func remove(_ element: Element) {
        let (leaf, index) = place { $0 < element }
        guard leaf < leaves.count, index < leaves[leaf].count, leaves[leaf][index] == element else { return }
        leaves[leaf].remove(at: index)
        count -= 1
        if leaves[leaf].isEmpty {
            leaves.remove(at: leaf)
        } else if leaves[leaf].count < leaves[leaf].capacity / 4 {
            // A few survivors must not keep the memory of a full leaf.
            leaves[leaf] = leaves[leaf].map { $0 }
        }
    }

    /// Where the first element stands that is not before. Without one, the place after the last element.
    @inlinable
    func place(_ isBefore: (Element) -> Bool) -> (leaf: Int, index: Int) {
        guard !leaves.isEmpty else { return (0, 0) }
        let leaf = (0..<leaves.count - 1).partitioningIndex { !isBefore(leaves[$0][leaves[$0].count - 1]) }
        return (leaf, leaves[leaf].indices.partitioningIndex { !isBefore(leaves[leaf][$0]) })
    }
}
