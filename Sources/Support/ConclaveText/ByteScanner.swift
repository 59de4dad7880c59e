/// A position in a text, with what all readers of JSON and EDN have in common.
///
/// The steps over single bytes are inlinable, because a history may have gigabytes.
@usableFromInline
package struct ByteScanner {
    @usableFromInline package let bytes: ArraySlice<UInt8>
    @usableFromInline package var position: Int
    /// The line at `position`.
    @usableFromInline package var line: Int

    package init(_ bytes: ArraySlice<UInt8>, line: Int) {
        self.bytes = bytes
        position = bytes.startIndex
        self.line = line
    }

    @inlinable package var peek: UInt8? { position < bytes.endIndex ? bytes[position] : nil }

    @inlinable package mutating func skip(while isSkipped: (UInt8) -> Bool) {
        var position = position
        var line = line
        let end = bytes.endIndex
        while position < end, case let byte = bytes[position], isSkipped(byte) {
            if byte == UInt8(ascii: "\n") { line += 1 }
            position += 1
        }
        self.position = position
        self.line = line
    }

    @inlinable package mutating func take(_ character: Unicode.Scalar) -> Bool {
        guard peek == UInt8(ascii: character) else { return false }
        position += 1
        return true
    }

    /// The text from `start` up to the position.
    package func text(from start: Int) -> String { String(exactly: bytes[start..<position]) }

    package func error(_ problem: String) -> TextError { TextError(line: line, problem) }

    /// Takes the rest of a string whose opening quote has been taken.
    /// - Parameter isStrict: whether an invalid escape is an error. Otherwise it stands for itself.
    package mutating func string(isStrict: Bool) throws(TextError) -> String {
        var content: [UInt8] = []
        while true {
            let start = position
            skip { $0 != UInt8(ascii: "\"") && $0 != UInt8(ascii: "\\") }
            let run = bytes[start..<position]
            if take("\"") { return String(exactly: content.isEmpty ? run : (content + run)[...]) }
            guard take("\\") else { throw error("the string does not end") }
            content += run
            let escape = position
            if let scalar = escapedScalar() {
                content += scalar.utf8
            } else if isStrict {
                throw error("a string has an unknown escape or half a surrogate pair")
            } else {
                content.append(UInt8(ascii: "\\"))
                position = escape
            }
        }
    }

    /// Takes an escape whose backslash has been taken.
    mutating func escapedScalar() -> Unicode.Scalar? {
        guard let kind = peek.map({ Unicode.Scalar($0) }) else { return nil }
        position += 1
        switch kind {
        case "\"", "\\", "/": return kind
        case "n": return "\n"
        case "r": return "\r"
        case "t": return "\t"
        case "b": return "\u{8}"
        case "f": return "\u{C}"
        case "u":
            guard let unit = hexadecimalUnit() else { return nil }
            if let scalar = Unicode.Scalar(unit) { return scalar }
            guard unit < 0xDC00, take("\\"), take("u"), let low = hexadecimalUnit(), (0xDC00..<0xE000).contains(low)
            else { return nil }
            return Unicode.Scalar(0x10000 + (unit - 0xD800) << 10 + (low - 0xDC00))
        default: return nil
        }
    }

    private mutating func hexadecimalUnit() -> UInt32? {
        var unit: UInt32 = 0
        for _ in 0..<4 {
            guard let digit = peek?.hexadecimalValue else { return nil }
            unit = unit << 4 | UInt32(digit)
            position += 1
        }
        return unit
    }
}
