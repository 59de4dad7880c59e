/// A decimal number with a unit, as people type it: `64MiB`, `1 GB`, `1.5s`. The unit may be missing.
package struct Quantity {
    /// The number is `digits / divisor`.
    private let digits: Int
    private let divisor: Int
    /// In lowercase.
    package let unit: String

    /// Nil unless the text begins with a number that is not negative and has at most 18 digits.
    package init?(_ text: String) {
        let bytes = Array(text.trimmed.utf8)
        let unsigned = bytes.dropFirst(bytes.first == UInt8(ascii: "+") ? 1 : 0)
        let number = unsigned.prefix { $0.isDigit || $0 == UInt8(ascii: ".") }
        let parts = number.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
        let all = Array(parts.joined())
        guard parts.count <= 2, all.count <= 18, let digits = Int(String(decoding: all, as: UTF8.self)) else {
            return nil
        }
        self.digits = digits
        divisor = parts.dropFirst().joined().reduce(1) { power, _ in power * 10 }
        unit = String(decoding: bytes[number.endIndex...], as: UTF8.self).trimmed.folded
    }

    /// The size in bytes, rounded down. Every unit is a power of 1024. Nil if this is not a size.
    package var bytes: Int? {
        if ["", "b", "byte", "bytes"].contains(unit) { return scaled(by: 1, isExact: true) }
        for (place, prefix) in ["k", "m", "g", "t"].enumerated()
        where [prefix, prefix + "b", prefix + "i", prefix + "ib"].contains(unit) {
            return scaled(by: 1 << (10 * (place + 1)), isExact: false)
        }
        return nil
    }

    /// Nil unless this is a time of whole milliseconds. A number without a unit has `defaultUnit`.
    package func milliseconds(defaultUnit: String) -> Int? {
        let factor: Int? =
            switch unit.isEmpty ? defaultUnit : unit {
            case "ms", "msec", "millisecond", "milliseconds": 1
            case "s", "sec", "secs", "second", "seconds": 1_000
            case "m", "min", "mins", "minute", "minutes": 60_000
            case "h", "hour", "hours": 3_600_000
            default: nil
            }
        return factor.flatMap { scaled(by: $0, isExact: true) }
    }

    /// Whether `word` is the unit of a size or a time.
    package static func isUnit(_ word: String) -> Bool {
        guard let one = Quantity("1 " + word), !one.unit.isEmpty else { return false }
        return one.bytes != nil || one.milliseconds(defaultUnit: "") != nil
    }

    private func scaled(by factor: Int, isExact: Bool) -> Int? {
        let (quotient, remainder) = (Int128(digits) * Int128(factor)).quotientAndRemainder(dividingBy: Int128(divisor))
        return isExact && remainder != 0 ? nil : Int(exactly: quotient)
    }
}
