/// The hash of DIGEST, IFDEQ and IFDNE: XXH3 with 64 bits and seed 0, as the xxHash specification defines it.
/// Clients compute it too, so it must equal that of Redis.
struct ValueDigest {
    static let digitCount = 16

    private static let primes32: [UInt64] = [0x9E37_79B1, 0x85EB_CA77, 0xC2B2_AE3D]
    private static let primes64: [UInt64] = [
        0x9E37_79B1_85EB_CA87, 0xC2B2_AE3D_27D4_EB4F, 0x1656_67B1_9E37_79F9, 0x85EB_CA77_C2B2_AE63,
        0x27D4_EB2F_1656_67C5,
    ]
    private static let secretWords: [UInt64] = [
        0xB8FE_6C39_23A4_4BBE, 0x7C01_812C_F721_AD1C, 0xDED4_6DE9_8390_97DB, 0x7240_A4A4_B7B3_671F,
        0xCB79_E64E_CCC0_E578, 0x825A_D07D_CCFF_7221, 0xB808_4674_F743_248E, 0xE035_90E6_813A_264C,
        0x3C28_52BB_91C3_00CB, 0x88D0_658B_1B53_2EA3, 0x7164_4897_A20D_F94E, 0x3819_EF46_A9DE_ACD8,
        0xA8FA_763F_E39C_343F, 0xF9DC_BBC7_C70B_4F1D, 0x8A51_E04B_CDB4_5931, 0xC89F_7EC9_D978_7364,
        0xEAC5_AC83_34D3_EBC3, 0xC581_A0FF_FA13_63EB, 0x170D_DD51_B7F0_DA49, 0xD316_5526_29D4_689E,
        0x2B16_BE58_7D47_A1FC, 0x8FF8_B8D1_7AD0_31CE, 0x45CB_3A8F_9516_0428, 0xAFD7_FBCA_BB4B_407E,
    ]
    private static let defaultSecret = secretWords.flatMap { withUnsafeBytes(of: $0.bigEndian) { Array($0) } }
    /// What the hash of one to three bytes uses of the secret.
    static let shortSecret = (secretWords[0].byteSwapped & 0xFFFF_FFFF) ^ (secretWords[0].byteSwapped >> 32)

    private let input: UnsafeRawBufferPointer
    private let secret: UnsafeRawBufferPointer

    /// Hexadecimal, in lower case.
    static func digits(of value: Bytes) -> Bytes {
        let hash = value.withUnsafeBytes { input in
            defaultSecret.withUnsafeBytes { ValueDigest(input: input, secret: $0).hash }
        }
        let digits = String(hash, radix: 16)
        return Bytes(text: String(repeating: "0", count: digitCount - digits.count) + digits)
    }

    private var length: UInt64 { UInt64(input.count) }

    private var hash: UInt64 {
        let end = input.count
        var sum = length &* Self.primes64[0]
        switch end {
        case 0: return shortAvalanche(secretPair(at: 56))
        case 1...3:
            // Not a load from an array of these bytes: the optimizer of Swift 6.3 then keeps only the first.
            var word = UInt64(input[end - 1]) | length << 8
            word |= UInt64(input[0]) << 16
            word |= UInt64(input[end / 2]) << 24
            return shortAvalanche(word ^ Self.shortSecret)
        case 4...8:
            let prime: UInt64 = 0x9FB2_1C65_1E98_DF25
            var word = input.half(at: 0) << 32 | input.half(at: end - 4)
            word ^= secretPair(at: 8)
            word ^= word.rotated(49) ^ word.rotated(24)
            word &*= prime
            word ^= (word >> 35) &+ length
            return (word &* prime).xorShifted(28)
        case 9...16:
            let low = input.word(at: 0) ^ secretPair(at: 24)
            let high = input.word(at: end - 8) ^ secretPair(at: 40)
            sum = length &+ low.byteSwapped &+ high &+ low.foldedProduct(high)
        case 17...128:
            for offset in stride(from: 0, through: (end - 1) / 2, by: 16) {
                sum &+= mix(at: offset, secretAt: 2 * offset)
                sum &+= mix(at: end - 16 - offset, secretAt: 2 * offset + 16)
            }
        case 129...240:
            for offset in stride(from: 0, to: 128, by: 16) { sum &+= mix(at: offset, secretAt: offset) }
            sum = avalanche(sum) &+ mix(at: end - 16, secretAt: 119)
            for offset in stride(from: 128, through: end - 16, by: 16) {
                sum &+= mix(at: offset, secretAt: offset - 125)
            }
        default:
            let lanes = lanes
            for lane in stride(from: 0, to: 8, by: 2) {
                sum &+= mix(lanes[lane], lanes[lane + 1], secretAt: 11 + 8 * lane)
            }
        }
        return avalanche(sum)
    }

    /// Accumulates a long input in stripes of 64 bytes. The last stripe may overlap the one before.
    private var lanes: [UInt64] {
        let small = Self.primes32
        let large = Self.primes64
        var lanes: [UInt64] = [small[2], large[0], large[1], large[2], large[3], small[1], large[4], small[0]]
        func addStripe(at offset: Int, secretAt secretOffset: Int) {
            for lane in 0..<8 {
                let word = input.word(at: offset + 8 * lane)
                let keyed = word ^ secret.word(at: secretOffset + 8 * lane)
                lanes[lane ^ 1] &+= word
                lanes[lane] &+= (keyed & 0xFFFF_FFFF) &* (keyed >> 32)
            }
        }
        for stripe in 0..<((input.count - 1) / 64) {
            addStripe(at: 64 * stripe, secretAt: 8 * (stripe % 16))
            guard stripe % 16 == 15 else { continue }
            for lane in 0..<8 {
                let key = secret.word(at: 128 + 8 * lane)
                lanes[lane] = (lanes[lane].xorShifted(47) ^ key) &* small[0]
            }
        }
        addStripe(at: input.count - 64, secretAt: 121)
        return lanes
    }

    private func secretPair(at offset: Int) -> UInt64 { secret.word(at: offset) ^ secret.word(at: offset + 8) }

    private func mix(at offset: Int, secretAt secretOffset: Int) -> UInt64 {
        mix(input.word(at: offset), input.word(at: offset + 8), secretAt: secretOffset)
    }

    private func mix(_ first: UInt64, _ second: UInt64, secretAt offset: Int) -> UInt64 {
        (first ^ secret.word(at: offset)).foldedProduct(second ^ secret.word(at: offset + 8))
    }

    private func avalanche(_ word: UInt64) -> UInt64 { (word.xorShifted(37) &* 0x1656_6791_9E37_79F9).xorShifted(32) }

    private func shortAvalanche(_ word: UInt64) -> UInt64 {
        let mixed = word.xorShifted(33) &* Self.primes64[1]
        return (mixed.xorShifted(29) &* Self.primes64[2]).xorShifted(32)
    }
}

extension UInt64 {
    fileprivate func xorShifted(_ bits: UInt64) -> UInt64 { self ^ (self >> bits) }

    fileprivate func rotated(_ bits: UInt64) -> UInt64 { self << bits | self >> (64 - bits) }

    fileprivate func foldedProduct(_ other: UInt64) -> UInt64 {
        let (high, low) = multipliedFullWidth(by: other)
        return high ^ low
    }
}

extension UnsafeRawBufferPointer {
    fileprivate func word(at offset: Int) -> UInt64 { number(UInt64.self, at: offset) }

    fileprivate func half(at offset: Int) -> UInt64 { UInt64(number(UInt32.self, at: offset)) }
}
