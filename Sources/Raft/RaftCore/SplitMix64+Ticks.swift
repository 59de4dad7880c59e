internal import ConclaveSeededRandom

extension SplitMix64 {
    /// A tick count from `range`. `Int.random(in:using:)` may change with the standard library, and old seeds would
    /// then give other numbers. Modulo bias does not matter here.
    mutating func ticks(in range: Range<Int>) -> UInt64 {
        UInt64(range.lowerBound) + next() % UInt64(range.count)
    }
}
