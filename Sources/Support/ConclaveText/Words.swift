// Text as people type it. These functions look at bytes or scalars, never at Characters.

extension UInt8 {
    /// Whether this is an ASCII space, a tab or a line end.
    @inlinable package var isSpace: Bool { self == 0x20 || (self >= 0x09 && self <= 0x0D) }

    @inlinable package var isDigit: Bool { self >= 0x30 && self <= 0x39 }

    /// The byte, with an uppercase ASCII letter made lowercase.
    @inlinable package var folded: UInt8 { self >= 0x41 && self <= 0x5A ? self | 0x20 : self }

    /// The value of a hexadecimal digit in either letter case.
    package var hexadecimalValue: UInt8? {
        if isDigit { return self - 0x30 }
        return folded >= 0x61 && folded <= 0x66 ? folded - 0x61 + 10 : nil
    }
}

extension Unicode.Scalar {
    /// Whether this is a space of any kind, including those without a width.
    package var isSpace: Bool {
        isASCII ? UInt8(value).isSpace : properties.isWhitespace || value == 0x200B || value == 0xFEFF
    }
}

extension String {
    /// The text with its ASCII letters in lowercase.
    package var folded: String {
        utf8.allSatisfy { $0.folded == $0 } ? self : String(decoding: utf8.map(\.folded), as: UTF8.self)
    }

    /// The text without the spaces around it.
    package var trimmed: String {
        if utf8.allSatisfy({ $0 > 0x20 && $0 < 0x80 }) { return self }
        var scalars = unicodeScalars.drop(while: \.isSpace)
        while scalars.last?.isSpace == true { scalars.removeLast() }
        return String(scalars)
    }

    /// The parts between spaces.
    package var words: [String] { unicodeScalars.split(whereSeparator: \.isSpace).map { String($0) } }

    /// The words before the first `#`, in lowercase.
    package var commandWords: [String] { String(unicodeScalars.prefix { $0 != "#" }).folded.words }
}
