extension Dictionary {
    /// Call this after a removal. A dictionary never gives memory back by itself.
    @inlinable
    package mutating func shrinkIfSparse() {
        guard capacity > 12, count < capacity / 3 else { return }
        var smaller = Self(minimumCapacity: count)
        for (key, value) in self { smaller[key] = value }
        self = smaller
    }
}
