import ConclaveCoding

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Adds numbers without rounding, so their order does not matter. A `Float` or a `Double` counts as it prints.
struct ExactSum {
    /// The column of the ones. The columns cover each `Double`, and the carries of any number of them.
    private static let ones = 400
    private static let decimalDigits = 38
    private static let decimalExponents = -128...127

    /// For each power of ten, the sum of the digits with their signs.
    private var columns = [Int](repeating: 0, count: 2 * ones)
    private var isFinite = true
    private var hasFloatingPoint = false

    /// Adds the number with whose `SortKey` the bytes begin. Nil counts as zero.
    mutating func add(_ key: UnsafeRawBufferPointer) {
        switch SortKey.Family(rawValue: key[0]) {
        case .null: break
        case .exact: add(exact: key)
        case .float: add(printed: "\(Float(Self.double(key)))")
        case .double: add(printed: "\(Self.double(key))")
        default: isFinite = false
        }
    }

    mutating func add(_ key: SortKey) { key.bytes.withUnsafeBytes { add($0) } }

    /// Nil if no `Decimal` is the sum. A sum of `Float`s or `Double`s first loses the digits that do not fit.
    var decimal: Decimal? {
        let positive = Self.digits(of: columns)
        guard isFinite, let digits = positive ?? Self.digits(of: columns.map { -$0 }) else { return nil }
        guard let highest = digits.lastIndex(where: { $0 != 0 }) else { return 0 }
        let finest = max(highest + 1 - Self.decimalDigits, Self.ones + Self.decimalExponents.lowerBound)
        guard let last = digits[(hasFloatingPoint ? finest : 0)...].firstIndex(where: { $0 != 0 }) else { return 0 }
        let lowest = min(last, Self.ones + Self.decimalExponents.upperBound)
        let mantissa = digits[lowest...highest].reversed().map { String($0) }.joined()
        let text = "\(positive == nil ? "-" : "")\(mantissa)e\(lowest - Self.ones)"
        guard let exact = ExactNumber(text), let decimal = Decimal(string: text) else { return nil }
        return SortKey(decimal) == SortKey(.exact(exact)) ? decimal : nil
    }

    /// Reads the form of `ExactNumber.appendOrderedBytes`: the sign, the magnitude in two bytes, the digits, an end.
    private mutating func add(exact key: UnsafeRawBufferPointer) {
        let sign = Int(key[1]) - 1
        guard sign != 0 else { return }
        let mask: UInt8 = sign < 0 ? 0xFF : 0
        var column = Self.ones + (Int(key[2] ^ mask) << 8 | Int(key[3] ^ mask)) - 0x8000
        for digit in key[4...] {
            guard digit != mask else { return }
            column -= 1
            columns[column] += sign * Int((digit ^ mask) - UInt8(ascii: "0"))
        }
    }

    private mutating func add(printed text: String) {
        hasFloatingPoint = true
        if let number = ExactNumber(text) { add(SortKey(.exact(number))) } else { isFinite = false }
    }

    private static func double(_ key: UnsafeRawBufferPointer) -> Double {
        let bits = key[1...8].reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
        return Double(bitPattern: bits >> 63 == 1 ? bits ^ (1 << 63) : ~bits)
    }

    /// Carries each column over. Nil if the sum is negative.
    private static func digits(of columns: [Int]) -> [Int]? {
        var carry = 0
        let digits = columns.map { column -> Int in
            let digit = ((column + carry) % 10 + 10) % 10
            carry = (column + carry - digit) / 10
            return digit
        }
        return carry < 0 ? nil : digits
    }
}
