/// An integer or a `Decimal`, without rounding: `digits` times ten to the power of `exponent`.
package struct ExactNumber: Comparable, Sendable, CustomStringConvertible {
    private static var exponentLimit: Int { 400 }

    /// Invariant: false for zero.
    private let isNegative: Bool
    private let digits: UInt128
    private let exponent: Int

    init(isNegative: Bool, digits: UInt128, exponent: Int = 0) {
        self.isNegative = isNegative && digits > 0
        self.digits = digits
        self.exponent = exponent
    }

    package init(secondsOf duration: Duration) {
        self.init(isNegative: duration < .zero, digits: duration.attoseconds.magnitude, exponent: -18)
    }

    /// Reads text such as `-19.99` or `1e6`. Nil for other text, and if the digits need more than 128 bits.
    package init?(_ text: String) {
        let parts = text.utf8.split(maxSplits: 1, omittingEmptySubsequences: false) { $0 | 0x20 == UInt8(ascii: "e") }
        let isNegative = parts[0].first == UInt8(ascii: "-")
        let halves = parts[0].dropFirst(isNegative ? 1 : 0)
            .split(separator: UInt8(ascii: "."), maxSplits: 1, omittingEmptySubsequences: false)
        let all = Array(halves.joined())
        guard all.allSatisfy({ (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }),
            let digits = UInt128(String(decoding: all, as: UTF8.self)),
            let power = parts.count == 1 ? 0 : Int16(String(decoding: parts[1], as: UTF8.self)),
            case let exponent = Int(power) - (halves.count == 1 ? 0 : halves[1].count),
            abs(exponent) <= Self.exponentLimit
        else { return nil }
        self.init(isNegative: isNegative, digits: digits, exponent: exponent)
    }

    /// Equal numbers have equal texts. It has no exponent.
    package var description: String {
        var digits = digits
        var exponent = digits == 0 ? 0 : exponent
        while exponent < 0, digits.isMultiple(of: 10) {
            digits /= 10
            exponent += 1
        }
        let sign = isNegative ? "-" : ""
        let text = String(digits)
        guard exponent < 0 else { return sign + text + String(repeating: "0", count: exponent) }
        let padded = String(repeating: "0", count: max(0, 1 - exponent - text.utf8.count)) + text
        return "\(sign)\(padded.dropLast(-exponent)).\(padded.suffix(-exponent))"
    }

    /// Appends bytes whose order is that of the numbers. Those of one number never begin with those of another.
    package func appendOrderedBytes(to bytes: inout [UInt8]) {
        guard digits > 0 else { return bytes.append(1) }
        let text = UInt64(exactly: digits).map { String($0) } ?? String(digits)
        let magnitude = 0x8000 + text.utf8.count + exponent
        let mask: UInt8 = isNegative ? 0xFF : 0
        bytes.append(isNegative ? 0 : 2)
        bytes.append(UInt8(magnitude >> 8) ^ mask)
        bytes.append(UInt8(magnitude & 0xFF) ^ mask)
        for digit in text.utf8 { bytes.append(digit ^ mask) }
        while bytes.last == UInt8(ascii: "0") ^ mask { bytes.removeLast() }
        bytes.append(mask)
    }

    package static func == (a: Self, b: Self) -> Bool { a.isNegative == b.isNegative && compareSizes(a, b) == 0 }

    package static func < (a: Self, b: Self) -> Bool {
        guard a.isNegative == b.isNegative else { return a.isNegative }
        return compareSizes(a, b) == (a.isNegative ? 1 : -1)
    }

    /// Returns -1, 0 or 1, and ignores the signs.
    private static func compareSizes(_ a: Self, _ b: Self) -> Int {
        guard a.exponent >= b.exponent else { return -compareSizes(b, a) }
        var scaled = a.digits
        for _ in 0..<(scaled == 0 ? 0 : a.exponent - b.exponent) {
            let (product, overflow) = scaled.multipliedReportingOverflow(by: 10)
            if overflow { return 1 }
            scaled = product
        }
        return scaled == b.digits ? 0 : scaled < b.digits ? -1 : 1
    }
}
