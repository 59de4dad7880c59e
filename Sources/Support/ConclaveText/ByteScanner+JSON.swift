// The tokens of JSON, exactly as RFC 8259 has them. After an error, the position is at its cause.
extension ByteScanner {
    package mutating func skipJSONSpaces() { skip { $0 == 0x20 || $0 == 0x09 || $0 == 0x0A || $0 == 0x0D } }

    /// Takes a string with its quotes. Returns nil if none begins here.
    package mutating func jsonString() throws(TextError) -> String? {
        let start = position
        guard take("\"") else { return nil }
        var content: [UInt8] = []
        while true {
            let run = position
            skip { $0 >= 0x20 && $0 != UInt8(ascii: "\"") && $0 != UInt8(ascii: "\\") }
            content += bytes[run..<position]
            if take("\"") { break }
            content += try jsonEscape().utf8
        }
        guard let text = String(validating: content, as: UTF8.self) else {
            position = start
            throw error("the text is not UTF-8. Save it as UTF-8")
        }
        return text
    }

    /// Takes a number, true, false or null, and returns it as it is written.
    package mutating func jsonWord() throws(TextError) -> String {
        let start = position
        if takeNumber() { return text(from: start) }
        position = start
        guard let word = ["true", "false", "null"].first(where: { bytes[start...].starts(with: $0.utf8) }) else {
            throw error("a value is expected")
        }
        position += word.utf8.count
        return word
    }

    private mutating func jsonEscape() throws(TextError) -> Unicode.Scalar {
        let start = position
        guard peek != nil else { throw error("a string has no closing quote") }
        guard take("\\") else { throw error("a control character in a string needs an escape") }
        if let scalar = escapedScalar() { return scalar }
        position = start
        throw error("this escape does not exist, or is half of a character")
    }

    private mutating func takeNumber() -> Bool {
        _ = take("-")
        guard take("0") || takeDigits(), !take(".") || takeDigits() else { return false }
        guard take("e") || take("E") else { return true }
        _ = take("+") || take("-")
        return takeDigits()
    }

    private mutating func takeDigits() -> Bool {
        let start = position
        skip { $0 &- UInt8(ascii: "0") < 10 }
        return position > start
    }
}
