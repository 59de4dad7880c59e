internal import ConclaveText

/// Joins the lines of an EDN map, because Clojure's pretty printer spreads a long map over several.
struct EDNLines {
    private static let maximumBytes = TextLimits.history.lineBytes

    private var bytes: [UInt8] = []
    private var firstLine = 0
    private var openBraces = 0
    private var isInString = false

    /// Takes the next line. Returns a parser for the collected lines, without comments, once all their maps are closed.
    mutating func append(_ line: TextLine) throws(TextError) -> EDNParser? {
        let content = line.bytes[..<scan(line.bytes)]
        if bytes.isEmpty {
            if openBraces <= 0 {
                self = EDNLines()
                return EDNParser(content, line: line.number)
            }
            firstLine = line.number
        }
        guard bytes.count + content.count <= Self.maximumBytes else {
            throw TextError(line: firstLine, "the event does not end within \(Self.maximumBytes) bytes")
        }
        bytes += content
        bytes.append(UInt8(ascii: "\n"))
        return openBraces > 0 ? nil : takeRest()
    }

    /// A parser for the collected lines, even if a map is still open.
    mutating func takeRest() -> EDNParser {
        defer { self = EDNLines() }
        return EDNParser(bytes[...], line: firstLine)
    }

    /// Counts the braces of a line. Returns where its comment begins, or else its end.
    private mutating func scan(_ line: ArraySlice<UInt8>) -> Int {
        var isEscaped = false
        var isInString = isInString
        var openBraces = openBraces
        defer {
            self.isInString = isInString
            self.openBraces = openBraces
        }
        for place in line.indices {
            switch Unicode.Scalar(line[place]) {
            case _ where isEscaped: isEscaped = false
            case "\\": isEscaped = true
            case "\"": isInString.toggle()
            case ";" where !isInString: return place
            case "{" where !isInString: openBraces += 1
            case "}" where !isInString: openBraces -= 1
            default: break
            }
        }
        return line.endIndex
    }
}
