// Optimized builds of releases up to 0.5.0 hash only the last byte of a value of one to three bytes. Their logs must
// replay as they were applied, and their replicas must stay equal to those of this build during an upgrade.

extension ValueDigest {
    /// The inverses of the factors in `shortAvalanche`, modulo 2^64, in the order in which they undo it.
    private static let inverses: (UInt64, UInt64) = (0xE9E9_F4C4_1D6D_F849, 0x0BA7_9078_168D_4BAF)

    /// Whether `digits` is the digest of `value`, or the one that those releases have given to their clients.
    static func matches(_ digits: Bytes, _ value: Bytes) -> Bool {
        if self.digits(of: value) == digits.lowercased { return true }
        guard (1...3).contains(value.count), let last = value.last else { return false }
        return shortWord(of: digits) == UInt64(last)
    }

    /// The value of one to three bytes that has this digest, if there is one. All releases compare values alike.
    static func shortValue(withDigits digits: Bytes) -> Bytes? {
        guard let word = shortWord(of: digits) else { return nil }
        let count = Int(UInt8(truncatingIfNeeded: word >> 8))
        guard (1...3).contains(count) else { return nil }
        let value = Bytes([word >> 16, word >> 24, word].prefix(count).map { UInt8(truncatingIfNeeded: $0) })
        return self.digits(of: value) == digits.lowercased ? value : nil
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
