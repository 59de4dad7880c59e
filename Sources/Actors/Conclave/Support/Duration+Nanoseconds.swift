extension Duration {
    /// Whole nanoseconds: 0 if the duration is negative, `UInt64.max` if it is too long.
    package var nanoseconds: UInt64 {
        // Up to 18 s fit into one word, whose division is many times as fast.
        if let short = UInt64(exactly: attoseconds) { return short / 1_000_000_000 }
        return UInt64(clamping: attoseconds / 1_000_000_000)
    }
}

extension UInt64 {
    package func addingWithoutOverflow(_ other: UInt64) -> UInt64 {
        let (sum, overflow) = addingReportingOverflow(other)
        return overflow ? .max : sum
    }
}
