extension RESPReply {
    /// The reply as redis-cli prints it: `"hello"`, `(integer) 1`, `(nil)`, `1) "a"`. Does not end with a newline.
    package var text: String { text(indent: "") }

    /// - Parameter indent: the indentation of every line but the first.
    private func text(indent: String) -> String {
        switch self {
        case .simple(let text): text
        case .failure(let error):
            error.message.isEmpty ? "(error) \(error.code)" : "(error) \(error.code) \(error.message)"
        case .integer(let value): "(integer) \(value)"
        case .bulk(let content): Self.quoted(content)
        case .null, .nullArray: "(nil)"
        case .boolean(let value): value ? "(true)" : "(false)"
        case .double(let value): "(double) \(value)"
        case .verbatim(_, let text): text.text
        case .array(let elements): Self.list(elements, "(empty array)", separator: ")", indent)
        case .set(let elements): Self.list(elements, "(empty set)", separator: "~", indent)
        case .push(let elements): Self.list(elements, "(empty push)", separator: ")", indent)
        case .map(let pairs): Self.list(pairs, indent)
        }
    }

    private static func list(_ elements: [RESPReply], _ empty: String, separator: String, _ indent: String) -> String {
        if elements.isEmpty { return empty }
        let width = "\(elements.count)".count
        let inner = indent + String(repeating: " ", count: width + 2)
        return elements.enumerated().map { index, element in
            number(index + 1, width) + separator + " " + element.text(indent: inner)
        }.joined(separator: "\n" + indent)
    }

    private static func list(_ pairs: [Pair], _ indent: String) -> String {
        if pairs.isEmpty { return "(empty hash)" }
        let width = "\(pairs.count)".count
        let inner = indent + String(repeating: " ", count: width + 2)
        return pairs.enumerated().map { index, pair in
            number(index + 1, width) + "# " + pair.key.text(indent: inner) + " => " + pair.value.text(indent: inner)
        }.joined(separator: "\n" + indent)
    }

    private static func number(_ value: Int, _ width: Int) -> String {
        let digits = "\(value)"
        return String(repeating: " ", count: width - digits.count) + digits
    }

    /// The bytes in quotes. Unprintable bytes are escaped so that `CommandWords` can parse them.
    private static func quoted(_ content: Bytes) -> String {
        var text = "\""
        for byte in content {
            switch byte {
            case UInt8(ascii: "\\"), UInt8(ascii: "\""):
                text += "\\"
                text.unicodeScalars.append(UnicodeScalar(byte))
            case 0x0A: text += "\\n"
            case 0x0D: text += "\\r"
            case 0x09: text += "\\t"
            case 0x07: text += "\\a"
            case 0x08: text += "\\b"
            case 0x20..<0x7F: text.unicodeScalars.append(UnicodeScalar(byte))
            default:
                let digits = String(byte, radix: 16)
                text += "\\x" + (digits.count == 1 ? "0" : "") + digits
            }
        }
        return text + "\""
    }
}
