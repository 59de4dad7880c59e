// Text from files and servers, made safe for a terminal. The escapes of control characters are valid in JSON too.

extension String {
    /// The text as one line, with escapes for control characters and for bytes that are not UTF-8.
    package var printable: String { escaping { _ in true } }

    /// Like `printable`. It is cut and ends with three dots if it needs more than `limitBytes`.
    package func printable(limitBytes: Int) -> String {
        var text = ""
        for scalar in unicodeScalars {
            let piece = String(scalar).printable
            guard text.utf8.count + piece.utf8.count <= limitBytes else { return text + "..." }
            text += piece
        }
        return text
    }

    /// Like `printable`, but keeps line feeds and tabs.
    package var printableLines: String { escaping { $0 != "\n" && $0 != "\t" } }

    /// The start of the text, for a message that quotes it.
    package var excerpt: String {
        let start = unicodeScalars.prefix(80)
        return String(start).printable + (start.endIndex < endIndex ? "…" : "")
    }

    private func escaping(_ isWanted: (Unicode.Scalar) -> Bool) -> String {
        if utf8.allSatisfy({ $0 >= 0x20 && $0 < 0x7F }) { return self }
        var text = ""
        for scalar in unicodeScalars {
            if let byte = scalar.representedByte {
                text += "%" + String(byte, radix: 16, uppercase: true)
            } else if scalar.controlsTerminal, isWanted(scalar) {
                text += scalar.escape
            } else {
                text.unicodeScalars.append(scalar)
            }
        }
        return text
    }
}

extension Unicode.Scalar {
    /// Whether this is a control character, ends a line, or changes the direction of the text after it.
    var controlsTerminal: Bool {
        switch value {
        case 0..<0x20, 0x7F...0x9F, 0x2028...0x202E, 0x2066...0x2069: true
        default: false
        }
    }

    /// The scalar's escape sequence in JSON. Only for scalars below U+10000.
    var escape: String {
        switch self {
        case "\n": return "\\n"
        case "\r": return "\\r"
        case "\t": return "\\t"
        default:
            let digits = String(value, radix: 16)
            return "\\u" + String(repeating: "0", count: 4 - digits.count) + digits
        }
    }
}
