internal import ConclaveText

/// A value in Clojure's extensible data notation, with only the distinctions that histories need.
enum EDN {
    case null
    /// A number, keyword, symbol, character or Boolean.
    case atom(String)
    case string(String)
    /// A vector or a list.
    case list([EDN])
    case set([EDN])
    /// Keys and values alternate.
    case map([EDN])

    var pair: (first: EDN, second: EDN)? {
        if case .list(let items) = self, items.count == 2 { (items[0], items[1]) } else { nil }
    }

    /// Equal values have the same bytes, in whatever order they were written.
    var text: String {
        switch self {
        case .null: return "nil"
        case .atom(let text), .string(let text): return text
        case .list(let items): return "[\(items.map(\.nestedText).joined(separator: " "))]"
        case .set(let items): return "#{\(Self.sorted(items.map(\.nestedText)))}"
        case .map(let items):
            let entries = stride(from: 1, to: items.count, by: 2).map {
                "\(items[$0 - 1].nestedText) \(items[$0].nestedText)"
            }
            return "{\(Self.sorted(entries))}"
        }
    }

    /// Quotes keep `["a b"]` apart from `["a" "b"]`.
    private var nestedText: String { if case .string(let text) = self { text.jsonQuoted } else { text } }

    private static func sorted(_ texts: [String]) -> String {
        texts.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }.joined(separator: " ")
    }
}

/// Parses EDN values from a text without comments. Ignores tags such as `#jepsen.history.Op`.
struct EDNParser {
    private var input: ByteScanner

    init(_ bytes: ArraySlice<UInt8>, line: Int) { input = ByteScanner(bytes, line: line) }

    var line: Int { input.line }

    /// Skips the brackets of a list that spans lines, and counts those that are open. Returns whether a value follows.
    mutating func skipBrackets(open: inout Int) throws(TextError) -> Bool {
        while true {
            try skipSpace(depth: 0)
            if input.take("[") || input.take("(") {
                open += 1
            } else if input.take("]") || input.take(")") {
                open -= 1
            } else {
                return input.peek != nil
            }
        }
    }

    /// Takes the start of a map. Returns false if the next value is something else.
    mutating func beginMap() throws(TextError) -> Bool {
        if input.take("#") { _ = try atom() }
        try skipSpace(depth: 0)
        return input.take("{")
    }

    /// Whether the map that began in `line` has another key. If not, takes its end.
    mutating func hasEntry(since line: Int) throws(TextError) -> Bool {
        try hasItem(before: "}", depth: 0, since: line)
    }

    /// Takes the next word if it is one of `keywords`.
    mutating func take<Word>(_ keywords: Keywords<Word>) -> Word? { input.take(keywords, until: Self.endsAtom) }

    /// Takes the value after a key of the map that began in `line`.
    mutating func entry(since line: Int) throws(TextError) -> EDN {
        guard try hasEntry(since: line) else { throw keyWithoutValue }
        return try value(depth: 1)
    }

    /// Whether more than spaces is left.
    mutating func hasMore() -> Bool {
        input.skip { $0.isSpace }
        return input.peek != nil
    }

    mutating func value(depth: Int = 0) throws(TextError) -> EDN {
        try input.check(depth: depth)
        try skipSpace(depth: depth)
        if input.take("\"") { return .string(try input.string(isStrict: false)) }
        if input.take("[") { return .list(try items(until: "]", depth)) }
        if input.take("(") { return .list(try items(until: ")", depth)) }
        if input.take("{") {
            let items = try items(until: "}", depth)
            guard items.count.isMultiple(of: 2) else { throw keyWithoutValue }
            return .map(items)
        }
        guard input.take("#") else { return try atom() }
        if input.take("{") { return .set(try items(until: "}", depth)) }
        if input.take("#") { return try atom() }
        _ = try atom()
        return try value(depth: depth + 1)
    }

    private var keyWithoutValue: TextError { input.error("a map has a key without a value") }

    private mutating func items(until end: Unicode.Scalar, _ depth: Int) throws(TextError) -> [EDN] {
        let first = line
        var items: [EDN] = []
        while try hasItem(before: end, depth: depth, since: first) { items.append(try value(depth: depth + 1)) }
        return items
    }

    /// Returns false after it has taken `end`.
    private mutating func hasItem(before end: Unicode.Scalar, depth: Int, since line: Int) throws(TextError) -> Bool {
        try skipSpace(depth: depth)
        guard input.peek != nil else { throw TextError(line: line, "\(end) is missing") }
        return !input.take(end)
    }

    private mutating func atom() throws(TextError) -> EDN {
        let start = input.position
        // A character such as \" may be a delimiter.
        if input.take("\\"), input.peek?.isSpace == false { input.position += 1 }
        input.skip { !Self.endsAtom($0) }
        guard input.position > start else { throw input.error("a value was expected") }
        let first = input.bytes[start]
        let last = input.bytes[input.position - 1]
        let text = input.text(from: start)
        if first.folded == UInt8(ascii: "n"), text == "nil" || text.folded == "nil" { return .null }
        // +5 and 5N are 5.
        guard first == UInt8(ascii: "+") || last == UInt8(ascii: "N") else { return .atom(text) }
        return .atom(Int128(last.isDigit ? text[...] : text.dropLast()).map { String($0) } ?? text)
    }

    private static func endsAtom(_ byte: UInt8) -> Bool {
        switch Unicode.Scalar(byte) {
        case ",", "(", ")", "[", "]", "{", "}", "\"", ";": true
        default: byte.isSpace
        }
    }

    /// Also skips the values after `#_`, which are comments.
    private mutating func skipSpace(depth: Int) throws(TextError) {
        while true {
            input.skip { $0.isSpace || $0 == UInt8(ascii: ",") }
            guard input.peek == UInt8(ascii: "#"), input.bytes[input.position...].starts(with: "#_".utf8) else {
                return
            }
            input.position += 2
            _ = try value(depth: depth + 1)
        }
    }
}
