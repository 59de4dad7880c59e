/// Joins the lines of an EDN map, because Clojure's pretty printer spreads a long map over several.
struct EDNLines {
    private static let maximumBytes = HistoryFile<RegisterModel>.maximumLineBytes

    private var bytes: [UInt8] = []
    private var firstLine = 0
    private var openBraces = 0
    private var isInString = false

    /// Takes the next line. Returns a parser for the collected lines, without comments, once all their maps are closed.
    mutating func append(_ text: String, number: Int) throws(HistoryFileError) -> EDNParser? {
        if bytes.isEmpty { firstLine = number }
        guard bytes.count + text.utf8.count <= Self.maximumBytes else {
            throw HistoryFileError(line: firstLine, problem: "the event does not end within \(Self.maximumBytes) bytes")
        }
        var isEscaped = false
        scanning: for byte in text.utf8 {
            switch Unicode.Scalar(byte) {
            case _ where isEscaped: isEscaped = false
            case "\\": isEscaped = true
            case "\"": isInString.toggle()
            case _ where isInString: break
            case ";": break scanning
            case "{": openBraces += 1
            case "}": openBraces -= 1
            default: break
            }
            bytes.append(byte)
        }
        bytes.append(UInt8(ascii: "\n"))
        return openBraces > 0 ? nil : takeRest()
    }

    /// A parser for the collected lines, even if a map is still open.
    mutating func takeRest() -> EDNParser {
        defer { self = EDNLines() }
        return EDNParser(String(decoding: bytes, as: UTF8.self), line: firstLine)
    }
}
