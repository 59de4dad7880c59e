/// A first-in, first-out queue. Its array doubles as needed, and is freed when the queue becomes empty.
@usableFromInline
package struct Ring<Element> {
    /// The array is kept up to this capacity.
    @inlinable static var keptCapacity: Int { 64 }

    /// Invariant: the length is 0 or a power of two. Only the `count` slots from `head` on are not nil.
    @usableFromInline var slots: [Element?] = []
    @usableFromInline var head = 0
    @usableFromInline package internal(set) var count = 0

    @inlinable
    package init() {}

    @inlinable package var isEmpty: Bool { count == 0 }
    @inlinable package var first: Element? { isEmpty ? nil : slots[head] }

    /// - Parameter expectedCount: how many elements to make space for, if the array must grow.
    @inlinable
    package mutating func append(_ element: Element, expecting expectedCount: Int = 0) {
        if count == slots.count { grow(toHold: expectedCount) }
        slots[(head + count) & (slots.count - 1)] = element
        count += 1
    }

    @inlinable
    package mutating func popFirst() -> Element? {
        guard count > 0 else { return nil }
        let element = slots[head].take()
        head = (head + 1) & (slots.count - 1)
        count -= 1
        if count == 0, slots.count > Self.keptCapacity { self = Ring() }
        return element
    }

    mutating func removeLast() {
        count -= 1
        slots[(head + count) & (slots.count - 1)] = nil
    }

    @inlinable
    subscript(offset: Int) -> Element {
        get { slots[(head + offset) & (slots.count - 1)].unsafelyUnwrapped }
        set { slots[(head + offset) & (slots.count - 1)] = newValue }
    }

    @inlinable @inline(never)
    mutating func grow(toHold expectedCount: Int) {
        var length = max(4, 2 * count)
        while length < expectedCount { length *= 2 }
        var larger = [Element?](repeating: nil, count: length)
        for offset in 0..<count { larger[offset] = self[offset] }
        slots = larger
        head = 0
    }
}

extension Ring: Sendable where Element: Sendable {}
