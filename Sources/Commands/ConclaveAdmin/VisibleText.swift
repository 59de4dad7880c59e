import Conclave
import ConclaveText

// Two keys that differ must not look the same. The escapes are valid in JSON too.

extension String {
    /// Like `printable`, and with escapes for zero-width characters, unusual spaces and others that have no glyph.
    package var visible: String { printable.escapingInvisible }

    /// Like `visible`, but keeps line feeds and tabs.
    package var visibleLines: String { printableLines.escapingInvisible }

    /// Like `visible`, and with an escape for a space at either end.
    package var visibleKey: String {
        var scalars = visible.unicodeScalars[...]
        let start = scalars.first == " " ? scalars.removeFirst().jsonEscape : ""
        let end = scalars.last == " " ? scalars.removeLast().jsonEscape : ""
        return start + String(scalars) + end
    }

    private var escapingInvisible: String {
        if utf8.allSatisfy({ $0 < 0x80 }) { return self }
        var text = ""
        for scalar in unicodeScalars {
            if !scalar.isASCII, scalar.isInvisible {
                text += scalar.jsonEscape
            } else {
                text.unicodeScalars.append(scalar)
            }
        }
        return text
    }
}

extension Unicode.Scalar {
    /// For `$'…'` in a shell, which knows no surrogates.
    package var shellEscape: String {
        if self == "\\" || self == "'" { return "\\\(self)" }
        return value > 0xFFFF && isInvisible ? "\\U" + Self.hexadecimal(value, digits: 8) : String(self).visible
    }

    fileprivate var jsonEscape: String { utf16.map { "\\u" + Self.hexadecimal(UInt32($0), digits: 4) }.joined() }

    private static func hexadecimal(_ value: UInt32, digits: Int) -> String {
        let text = String(value, radix: 16)
        return String(repeating: "0", count: digits - text.count) + text
    }
}
