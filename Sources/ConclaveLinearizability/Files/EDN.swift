/// A value in Clojure's extensible data notation, with only the distinctions that histories need.
enum EDN: Equatable {
    /// A number, keyword, symbol, character, Boolean or nil, as written.
    case atom(String)
    /// The text between the quotes. Escapes are kept, because values are only compared and joined.
    case string(String)
    /// A vector, list or set.
    case list([EDN])
    /// Keys and values alternate.
    case map([EDN])

    static let null = EDN.atom("nil")

    /// The value of a keyword in a map.
    subscript(keyword: String) -> EDN? {
        guard case .map(let items) = self else { return nil }
        return stride(from: 1, to: items.count, by: 2).first { items[$0 - 1] == .atom(keyword) }.map { items[$0] }
    }

    var pair: (first: EDN, second: EDN)? {
        if case .list(let items) = self, items.count == 2 { (items[0], items[1]) } else { nil }
    }

    var text: String {
        switch self {
        case .atom(let text), .string(let text): text
        case .list(let items): "[\(items.map(\.text).joined(separator: " "))]"
        case .map(let items): "{\(items.map(\.text).joined(separator: " "))}"
        }
    }
}

/// Parses EDN values from a text without comments. Ignores tags such as `#jepsen.history.Op`.
struct EDNParser {
    private static let maximumDepth = 32
    private static let spaces = Array(" \t\r\n,".utf8)
    private static let delimiters = spaces + "()[]{}\";".utf8

    private var rest: ArraySlice<UInt8>
    private let line: Int

    init(_ text: some StringProtocol, line: Int) {
        rest = ArraySlice(text.utf8)
        self.line = line
    }

    /// Skips the brackets of a list that spans lines. Returns whether a value follows.
    mutating func skipBrackets() -> Bool {
        repeat { skipSpace() } while take("[") || take("]") || take("(") || take(")")
        return !rest.isEmpty
    }

    mutating func value(depth: Int = 0) throws(HistoryFileError) -> EDN {
        guard depth < Self.maximumDepth else { throw error("values are nested more than \(Self.maximumDepth) deep") }
        skipSpace()
        if take("\"") { return try string() }
        if take("[") { return .list(try items(until: "]", depth)) }
        if take("(") { return .list(try items(until: ")", depth)) }
        if take("{") {
            let items = try items(until: "}", depth)
            guard items.count.isMultiple(of: 2) else { throw error("a map has a key without a value") }
            return .map(items)
        }
        guard take("#") else { return try atom() }
        if take("{") { return .list(try items(until: "}", depth)) }
        if take("#") { return try atom() }
        _ = try atom()
        return try value(depth: depth + 1)
    }

    private mutating func items(until end: Unicode.Scalar, _ depth: Int) throws(HistoryFileError) -> [EDN] {
        var items: [EDN] = []
        while true {
            skipSpace()
            if take(end) { return items }
            guard !rest.isEmpty else { throw error("\(end) is missing") }
            items.append(try value(depth: depth + 1))
        }
    }

    private mutating func atom() throws(HistoryFileError) -> EDN {
        let bytes = rest.prefix { !Self.delimiters.contains($0) }
        guard !bytes.isEmpty else { throw error("a value was expected") }
        rest.removeFirst(bytes.count)
        return .atom(String(decoding: bytes, as: UTF8.self))
    }

    private mutating func string() throws(HistoryFileError) -> EDN {
        let start = rest
        while !take("\"") {
            _ = take("\\")
            guard rest.popFirst() != nil else { throw error("the string does not end") }
        }
        return .string(String(decoding: start.dropLast(rest.count + 1), as: UTF8.self))
    }

    private mutating func skipSpace() { rest = rest.drop(while: Self.spaces.contains) }

    private mutating func take(_ character: Unicode.Scalar) -> Bool {
        guard rest.first == UInt8(ascii: character) else { return false }
        rest.removeFirst()
        return true
    }

    private func error(_ problem: String) -> HistoryFileError { HistoryFileError(line: line, problem: problem) }
}
