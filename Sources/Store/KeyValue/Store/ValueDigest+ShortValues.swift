// Old logs contain wrong digests of values of one to three bytes, which hash only the last byte. Those logs must replay
// as they were applied.

extension ValueDigest {
    /// The inverses of the factors in `shortAvalanche`, modulo 2^64, in the order in which they undo it.
    private static let inverses: (UInt64, UInt64) = (0xE9E9_F4C4_1D6D_F849, 0x0BA7_9078_168D_4BAF)

    /// Whether `digits` is the digest of `value`, or such a wrong one.
    static func matches(_ digits: Bytes, _ value: Bytes) -> Bool {
        if self.digits(of: value) == digits.lowercased { return true }
        guard (1...3).contains(value.count), let last = value.last else { return false }
        return shortWord(of: digits) == UInt64(last)
    }

    /// The word that `hash` has mixed, if the value has one to three bytes. Nil unless there are 16 hexadecimal digits.
    private static func shortWord(of digits: Bytes) -> UInt64? {
        // The conversion would also accept a sign.
        guard digits.count == digitCount, digits.first != UInt8(ascii: "+"), digits.first != UInt8(ascii: "-"),
            var word = UInt64(String(decoding: digits, as: UTF8.self), radix: 16)
        else { return nil }
        word = (word ^ word >> 32) &* inverses.0
        word = (word ^ word >> 29 ^ word >> 58) &* inverses.1
        return word ^ word >> 33 ^ shortSecret
    }
}
