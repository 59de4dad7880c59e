extension SortedSet {
    /// Consecutive elements of a set, ascending. It shares the set's memory.
    @frozen
    @usableFromInline
    package struct Run: Collection, Sendable {
        @frozen
        @usableFromInline
        package struct Index: Comparable, Sendable {
            @usableFromInline var leaf: Int
            @usableFromInline var offset: Int
            /// The distance from the start of the run.
            @usableFromInline var number: Int

            @inlinable
            init(leaf: Int, offset: Int, number: Int) {
                self.leaf = leaf
                self.offset = offset
                self.number = number
            }

            @inlinable package static func == (a: Self, b: Self) -> Bool { a.number == b.number }

            @inlinable package static func < (a: Self, b: Self) -> Bool { a.number < b.number }
        }

        @usableFromInline let leaves: [[Element]]
        @usableFromInline package let startIndex: Index
        @usableFromInline package let count: Int

        @inlinable
        init(_ leaves: [[Element]], from start: (leaf: Int, index: Int), count: Int) {
            self.leaves = leaves
            startIndex = Index(leaf: start.leaf, offset: start.index, number: 0)
            self.count = count
        }

        @inlinable package var endIndex: Index { Index(leaf: 0, offset: 0, number: count) }

        @inlinable package subscript(index: Index) -> Element { leaves[index.leaf][index.offset] }

        @inlinable
        package func index(after index: Index) -> Index {
            guard index.offset + 1 == leaves[index.leaf].count else {
                return Index(leaf: index.leaf, offset: index.offset + 1, number: index.number + 1)
            }
            return Index(leaf: index.leaf + 1, offset: 0, number: index.number + 1)
        }
    }

    /// - Precondition: `isBefore` is false for at least `count` elements.
    @inlinable
    package func run(after isBefore: (Element) -> Bool, count: Int) -> Run {
        Run(leaves, from: count == 0 ? (0, 0) : place(isBefore), count: count)
    }
}
