import ConclaveBytes

/// A hash to compare the contents of servers, with fixed constants: the same in every process and on every machine.
/// FNV-1a over the bytes (Fowler, Noll, Vo), then the mixer of MurmurHash3. It does not resist deliberate collisions.
enum ContentHash {
    static func pair(_ key: Bytes, _ value: Bytes) -> UInt64 {
        var hash = FNV1a()
        // The length distinguishes ("a", "bc") from ("ab", "c").
        hash.add(word: UInt64(key.count))
        hash.add(key)
        hash.add(value)
        return mix(hash.value)
    }

    static func numbers(_ numbers: [UInt64]) -> UInt64 { numbers.reduce(0) { mix($0 ^ $1) } }

    private static func mix(_ state: UInt64) -> UInt64 {
        var word = state
        word = (word ^ (word >> 33)) &* 0xFF51_AFD7_ED55_8CCD
        word = (word ^ (word >> 33)) &* 0xC4CE_B9FE_1A85_EC53
        return word ^ (word >> 33)
    }
}
