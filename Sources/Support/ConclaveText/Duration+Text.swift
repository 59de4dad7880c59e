extension Duration {
    /// Seconds as a decimal number, rounded down to milliseconds, without trailing zeros: `0.4`, `5`.
    /// A negative duration is `0`.
    package var secondsText: String {
        let milliseconds = max(0, attoseconds) / 1_000_000_000_000_000
        let (whole, fraction) = milliseconds.quotientAndRemainder(dividingBy: 1000)
        guard fraction != 0 else { return String(whole) }
        var digits = String(fraction)
        digits = String(repeating: "0", count: 3 - digits.count) + digits
        while digits.hasSuffix("0") { digits.removeLast() }
        return "\(whole).\(digits)"
    }
}
