#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Reads the record of a `Decimal`, if it has exactly the fields that Foundation writes, in their order.
struct DecimalReader {
    private let input: WireBytes
    private var cursor: Int
    private let end: Int

    /// Nil unless public initializers give the value that encodes to this record again: zero, or a compact number
    /// whose digits fit into 64 bits.
    static func read(at offset: Int, in input: WireBytes) -> Decimal? {
        let content = input.content(at: offset)
        var reader = DecimalReader(input: input, cursor: content.lowerBound, end: content.upperBound)
        guard reader.skip(name: "exponent"), let exponent = reader.integer(), abs(exponent) <= 127,
            reader.skip(name: "length"), let length = reader.integer(),
            reader.skip(name: "isNegative"), let isNegative = reader.bool(),
            reader.skip(name: "isCompact"), let isCompact = reader.bool(),
            reader.skip(name: "mantissa"), let digits = reader.mantissa(),
            length == (UInt64.bitWidth - digits.leadingZeroBitCount + 15) / 16
        else { return nil }
        if digits == 0 && exponent == 0 && !isNegative && !isCompact { return Decimal() }
        guard isCompact, !digits.isMultiple(of: 10) else { return nil }
        return Decimal(sign: isNegative ? .minus : .plus, exponent: exponent, significand: Decimal(digits))
    }

    @inline(__always)
    private mutating func skip(name: StaticString) -> Bool {
        let count = name.utf8CodeUnitCount
        guard cursor < end, input[cursor] == count else { return false }
        // SAFETY: both names have `count` bytes.
        for index in 0..<count where input[cursor &+ 1 &+ index] != name.utf8Start[index] { return false }
        cursor += 1 + count
        return true
    }

    @inline(__always)
    private mutating func byte() -> UInt8 {
        defer { cursor += 1 }
        return input[cursor]
    }

    private mutating func bool() -> Bool? {
        let tag = byte()
        return tag == Tag.yes || tag == Tag.no ? tag == Tag.yes : nil
    }

    /// From -256 to 65,535.
    @inline(__always)
    private mutating func integer() -> Int? {
        switch byte() {
        case let tag where tag < Tag.positive: return Int(tag)
        case Tag.negative: return ~Int(byte())
        case Tag.positive: return Int(byte())
        case Tag.positive + 1:
            let low = Int(byte())
            return Int(byte()) << 8 | low
        default: return nil
        }
    }

    /// A list of eight words of 16 bits, lowest first, which ends the record.
    private mutating func mantissa() -> UInt64? {
        guard input[cursor] == Tag.list, input.end(at: cursor) == end else { return nil }
        cursor = input.content(at: cursor).lowerBound
        var digits: UInt64 = 0
        for index in 0..<8 {
            guard cursor < end, let word = integer(), index < 4 ? word >= 0 : word == 0 else { return nil }
            digits |= UInt64(word) << (16 * index)
        }
        return cursor == end ? digits : nil
    }
}
