internal import ConclaveText

/// Any value as one word without spaces. Nil is `-`, and special bytes are `%` and two hexadecimal digits.
enum TextToken {
    static func text(_ value: String?) -> String {
        guard let value else { return "-" }
        if value.isEmpty || value == "-" { return value.isEmpty ? "%" : "%2D" }
        if value.utf8.allSatisfy(isPlain) { return value }
        var text = ""
        for byte in value.exactBytes {
            if !isPlain(byte) {
                let digits = String(byte, radix: 16, uppercase: true)
                text += digits.count == 1 ? "%0\(digits)" : "%\(digits)"
            } else {
                text.unicodeScalars.append(Unicode.Scalar(byte))
            }
        }
        return text
    }

    /// `.some(nil)` is the value nil. Nil means that the word is invalid.
    static func value(_ word: String) -> String?? {
        if word.utf8.allSatisfy({ $0 != UInt8(ascii: "%") }) { return word == "-" ? .some(nil) : word }
        if word == "%" { return "" }
        var bytes: [UInt8] = []
        var rest = word.exactBytes[...]
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%") else {
                bytes.append(byte)
                continue
            }
            guard let high = rest.popFirst()?.hexadecimalValue, let low = rest.popFirst()?.hexadecimalValue else {
                return nil
            }
            bytes.append(high << 4 | low)
        }
        return .some(String(exactly: bytes[...]))
    }

    /// The words between ASCII spaces, the first one in lowercase. Nil unless there are 1 to `limit` words.
    static func words(_ text: String, limit: Int) -> [String]? {
        var text = text
        var words: [String] = []
        words.reserveCapacity(min(limit, 4))
        // SAFETY: the pointer does not leave the closure, and both indexes stay within its count.
        text.withUTF8 { bytes in
            var start = 0
            for end in 0...bytes.count where end == bytes.count || bytes[end].isSpace {
                let word = UnsafeBufferPointer(rebasing: bytes[start..<end])
                if !word.isEmpty { words.append(String(decoding: word, as: UTF8.self)) }
                start = end + 1
            }
        }
        guard !words.isEmpty, words.count <= limit else { return nil }
        words[0] = words[0].folded
        return words
    }

    private static func isPlain(_ byte: UInt8) -> Bool { byte > 0x20 && byte < 0x7F && byte != UInt8(ascii: "%") }
}
