/// A number for INCRBYFLOAT: decimal, with 17 digits after the point.
///
/// Redis computes with C's `long double`, whose precision depends on the processor. Servers on different processors
/// would then store different sums. This type has about the same range and prints the same number of digits.
struct FixedPoint {
    private static let fractionDigits = 17
    private static let maximumDigits = 4932 + fractionDigits
    private static let maximumTextBytes = 5 << 10

    private var isNegative: Bool
    /// Least significant first. Invariant: the last digit is not 0.
    private var digits: [Int8]

    /// Adds two numbers such as `-1.5` and `2e3`. Returns the sum without an exponent or trailing zeros.
    static func sum(_ left: Bytes, _ right: Bytes) throws(ReplyError) -> [UInt8] {
        let left = try parse(left)
        let right = try parse(right)
        guard let left, let right else { throw .notFinite }
        let sum = left.hasSmallerMagnitude(than: right) ? right.adding(smaller: left) : left.adding(smaller: right)
        guard sum.digits.count <= maximumDigits else { throw .notFinite }
        return sum.text
    }

    private init(isNegative: Bool, digits: [Int8]) {
        self.isNegative = isNegative
        self.digits = digits
        while self.digits.last == 0 { self.digits.removeLast() }
    }

    /// Returns nil for an infinity. Rounds half away from zero.
    private static func parse(_ text: Bytes) throws(ReplyError) -> FixedPoint? {
        guard text.count < maximumTextBytes else { throw .notAFloat }
        let isNegative = text.first == ASCII.minus
        var rest = text.dropFirst(isNegative || text.first == UInt8(ascii: "+") ? 1 : 0)
        if rest.isWord("inf") || rest.isWord("infinity") { return nil }
        let whole = rest.prefix(while: ASCII.isDigit)
        rest = rest.dropFirst(whole.count)
        if rest.first == UInt8(ascii: ".") { rest = rest.dropFirst() }
        let fraction = rest.prefix(while: ASCII.isDigit)
        rest = rest.dropFirst(fraction.count)
        guard whole.count + fraction.count > 0 else { throw .notAFloat }
        var shift = fractionDigits - fraction.count
        if let letter = rest.popFirst() {
            guard ASCII.lowercased(letter) == UInt8(ascii: "e"), let exponent = Int(rest.text),
                exponent.magnitude <= maximumDigits
            else { throw .notAFloat }
            shift += exponent
        }
        // Keeps one more digit, for rounding.
        let written = (whole + fraction).reversed().map { Int8($0 - ASCII.zero) }
        let digits = [Int8](repeating: 0, count: max(0, shift + 1)) + written.dropFirst(max(0, -shift - 1))
        let number = FixedPoint(isNegative: isNegative, digits: Array(digits.dropFirst()))
        guard number.digits.count <= maximumDigits else { throw .notAFloat }
        guard let extra = digits.first, extra >= 5 else { return number }
        return number.adding(smaller: FixedPoint(isNegative: isNegative, digits: [1]))
    }

    private func hasSmallerMagnitude(than other: FixedPoint) -> Bool {
        if digits.count != other.digits.count { return digits.count < other.digits.count }
        return digits.reversed().lexicographicallyPrecedes(other.digits.reversed())
    }

    private func adding(smaller other: FixedPoint) -> FixedPoint {
        let sign: Int8 = isNegative == other.isNegative ? 1 : -1
        var sum: [Int8] = []
        var carry: Int8 = 0
        for place in 0...digits.count {
            let column = self[place] + sign * other[place] + carry
            carry = column < 0 ? -1 : column / 10
            sum.append(column - 10 * carry)
        }
        return FixedPoint(isNegative: isNegative, digits: sum)
    }

    private subscript(place: Int) -> Int8 { place < digits.count ? digits[place] : 0 }

    private var text: [UInt8] {
        guard let lowest = digits.firstIndex(where: { $0 != 0 }) else { return [ASCII.zero] }
        var text = isNegative ? [ASCII.minus] : []
        let ones = Self.fractionDigits
        for place in (min(lowest, ones)...max(digits.count - 1, ones)).reversed() {
            if place == ones - 1 { text.append(UInt8(ascii: ".")) }
            text.append(ASCII.zero + UInt8(self[place]))
        }
        return text
    }
}
