// Any bytes as a string. A private-use scalar stands in for each byte that is not part of valid UTF-8.

extension Unicode.Scalar {
    private static let standInBase: UInt32 = 0x10FE00

    fileprivate init(standingInFor byte: UInt8) { self.init(Self.standInBase + UInt32(byte))! }

    /// The byte that this scalar stands in for, if any.
    var representedByte: UInt8? {
        value >= Self.standInBase + 0x80 && value <= Self.standInBase + 0xFF ? UInt8(value - Self.standInBase) : nil
    }
}

extension String {
    /// Decodes UTF-8 without loss: different bytes give different scalars.
    package init(exactly bytes: ArraySlice<UInt8>) {
        if bytes.allSatisfy({ $0 < 0x80 }) {
            self.init(decoding: bytes, as: UTF8.self)
        } else if !bytes.contains(0xF4), let text = String(validating: bytes, as: UTF8.self) {
            // Each stand-in begins with F4, so the text has none.
            self = text
        } else {
            self.init()
            var rest = bytes
            while let first = rest.first {
                let sequence = rest.prefix(Swift.max(1, (~first).leadingZeroBitCount))
                let scalar = String(validating: sequence, as: UTF8.self)?.unicodeScalars.first
                if let scalar, scalar.representedByte == nil {
                    unicodeScalars.append(scalar)
                    rest.removeFirst(sequence.count)
                } else {
                    unicodeScalars.append(Unicode.Scalar(standingInFor: rest.removeFirst()))
                }
            }
        }
    }

    /// The bytes from which `init(exactly:)` makes this string.
    package var exactBytes: [UInt8] {
        guard utf8.contains(0xF4) else { return Array(utf8) }
        return unicodeScalars.flatMap { scalar in scalar.representedByte.map { [$0] } ?? Array(scalar.utf8) }
    }
}
