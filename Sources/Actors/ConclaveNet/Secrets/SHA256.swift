/// The hash function SHA-256 (FIPS 180-4) and its HMAC (RFC 2104), for short messages.
///
/// The Swift toolchain has no cryptography on Linux. No branch and no memory address here depends on the content of a
/// message or key, only on its length.
package enum SHA256 {
    package static let digestSizeBytes = 32
    private static let blockSizeBytes = 64

    package static func hash(_ message: some Sequence<UInt8>) -> [UInt8] {
        // Padding, section 5.1.1.
        var bytes = Array(message)
        let sizeBits = UInt64(bytes.count) * 8
        bytes.append(0x80)
        while bytes.count % blockSizeBytes != blockSizeBytes - 8 { bytes.append(0) }
        bytes += bigEndianBytes(sizeBits)

        var state = initialState
        for start in stride(from: 0, to: bytes.count, by: blockSizeBytes) {
            compress(bytes[start..<start + blockSizeBytes], into: &state)
        }
        return state.flatMap(bigEndianBytes)
    }

    package static func hmac(_ message: [UInt8], key: [UInt8]) -> [UInt8] {
        var block = key.count > blockSizeBytes ? hash(key) : key
        block += [UInt8](repeating: 0, count: blockSizeBytes - block.count)
        let innerKey: [UInt8] = block.map { $0 ^ 0x36 }
        let outerKey: [UInt8] = block.map { $0 ^ 0x5C }
        return hash(outerKey + hash(innerKey + message))
    }

    /// Section 6.2.2, with the names of its variables.
    private static func compress(_ block: ArraySlice<UInt8>, into state: inout [UInt32]) {
        var w = [UInt32](repeating: 0, count: 64)
        for (offset, byte) in block.enumerated() { w[offset / 4] = (w[offset / 4] << 8) | UInt32(byte) }
        for t in 16..<64 {
            let early = w[t - 15]
            let late = w[t - 2]
            let sigma0: UInt32 = rotate(early, 7) ^ rotate(early, 18) ^ (early >> 3)
            let sigma1: UInt32 = rotate(late, 17) ^ rotate(late, 19) ^ (late >> 10)
            w[t] = w[t - 16] &+ sigma0
            w[t] &+= w[t - 7] &+ sigma1
        }
        var a = state[0]
        var b = state[1]
        var c = state[2]
        var d = state[3]
        var e = state[4]
        var f = state[5]
        var g = state[6]
        var h = state[7]
        for t in 0..<64 {
            let sum0 = rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)
            let sum1 = rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)
            let choice: UInt32 = (e & f) ^ (~e & g)
            let majority: UInt32 = (a & b) ^ (a & c) ^ (b & c)
            let t1: UInt32 = h &+ sum1 &+ choice &+ roundConstants[t] &+ w[t]
            let t2 = sum0 &+ majority
            h = g
            g = f
            f = e
            e = d &+ t1
            d = c
            c = b
            b = a
            a = t1 &+ t2
        }
        for (place, word) in [a, b, c, d, e, f, g, h].enumerated() { state[place] &+= word }
    }

    private static func rotate(_ word: UInt32, _ bits: UInt32) -> UInt32 { (word >> bits) | (word << (32 - bits)) }

    private static func bigEndianBytes(_ number: some FixedWidthInteger) -> [UInt8] {
        withUnsafeBytes(of: number.bigEndian) { Array($0) }
    }

    /// The first 32 fractional bits of the square roots of the first 8 primes (section 5.3.3).
    private static let initialState: [UInt32] = [
        0x6A09_E667, 0xBB67_AE85, 0x3C6E_F372, 0xA54F_F53A, 0x510E_527F, 0x9B05_688C, 0x1F83_D9AB, 0x5BE0_CD19,
    ]

    /// The first 32 fractional bits of the cube roots of the first 64 primes (section 4.2.2).
    private static let roundConstants: [UInt32] = [
        0x428A_2F98, 0x7137_4491, 0xB5C0_FBCF, 0xE9B5_DBA5, 0x3956_C25B, 0x59F1_11F1, 0x923F_82A4, 0xAB1C_5ED5,
        0xD807_AA98, 0x1283_5B01, 0x2431_85BE, 0x550C_7DC3, 0x72BE_5D74, 0x80DE_B1FE, 0x9BDC_06A7, 0xC19B_F174,
        0xE49B_69C1, 0xEFBE_4786, 0x0FC1_9DC6, 0x240C_A1CC, 0x2DE9_2C6F, 0x4A74_84AA, 0x5CB0_A9DC, 0x76F9_88DA,
        0x983E_5152, 0xA831_C66D, 0xB003_27C8, 0xBF59_7FC7, 0xC6E0_0BF3, 0xD5A7_9147, 0x06CA_6351, 0x1429_2967,
        0x27B7_0A85, 0x2E1B_2138, 0x4D2C_6DFC, 0x5338_0D13, 0x650A_7354, 0x766A_0ABB, 0x81C2_C92E, 0x9272_2C85,
        0xA2BF_E8A1, 0xA81A_664B, 0xC24B_8B70, 0xC76C_51A3, 0xD192_E819, 0xD699_0624, 0xF40E_3585, 0x106A_A070,
        0x19A4_C116, 0x1E37_6C08, 0x2748_774C, 0x34B0_BCB5, 0x391C_0CB3, 0x4ED8_AA4A, 0x5B9C_CA4F, 0x682E_6FF3,
        0x748F_82EE, 0x78A5_636F, 0x84C8_7814, 0x8CC7_0208, 0x90BE_FFFA, 0xA450_6CEB, 0xBEF9_A3F7, 0xC671_78F2,
    ]
}
