internal import ConclaveText

/// A JSON value, with only the distinctions that histories need.
enum JSONValue {
    case null
    case whole(UInt64)
    /// A string, or any other number as it is written.
    case text(String)
    /// A Boolean, an array or an object.
    case other
}

/// Parses a line that holds one JSON object, in linear time.
struct JSONParser {
    private var input: ByteScanner

    /// Takes the opening brace.
    init(_ line: TextLine) throws(TextError) {
        input = ByteScanner(line.bytes, line: line.number)
        try expect("{")
    }

    /// Takes the opening quote of the next member's name. Returns false after the last member.
    mutating func nextMember(isFirst: Bool) throws(TextError) -> Bool {
        if take("}") { return false }
        if !isFirst { try expect(",") }
        try expect("\"")
        return true
    }

    /// Takes the member's name if it is one of `keywords`.
    mutating func name<Word>(in keywords: Keywords<Word>) throws(TextError) -> Word? {
        guard let word = input.take(keywords, until: { $0 == UInt8(ascii: "\"") }) else { return nil }
        try expect("\"")
        return word
    }

    mutating func name() throws(TextError) -> String { try input.string(isStrict: true) }

    /// Takes the value after a name.
    mutating func member(depth: Int = 0) throws(TextError) -> JSONValue {
        try expect(":")
        return try value(depth: depth + 1)
    }

    /// Call this after the last member.
    mutating func finish() throws(TextError) {
        input.skip { $0.isSpace }
        guard input.peek == nil else { throw error("there is more after the object") }
    }

    private mutating func value(depth: Int) throws(TextError) -> JSONValue {
        if take("\"") { return .text(try input.string(isStrict: true)) }
        if let byte = input.peek, byte.isDigit || byte == UInt8(ascii: "-") { return number() }
        try input.check(depth: depth)
        if take("{") {
            var isFirst = true
            while try nextMember(isFirst: isFirst) {
                _ = (try name(), try member(depth: depth))
                isFirst = false
            }
        } else if take("[") {
            if take("]") { return .other }
            repeat { _ = try value(depth: depth + 1) } while take(",")
            try expect("]")
        } else {
            let start = input.position
            input.skip { $0.folded >= UInt8(ascii: "a") && $0.folded <= UInt8(ascii: "z") }
            let word = input.text(from: start).folded
            if word == "null" { return .null }
            guard ["true", "false", "nan", "infinity"].contains(word) else { throw error("a value was expected") }
        }
        return .other
    }

    private mutating func number() -> JSONValue {
        let start = input.position
        var number: UInt64 = 0
        input.skip { byte in
            if byte.isDigit { number = number &* 10 &+ UInt64(byte - UInt8(ascii: "0")) }
            return byte.isDigit
        }
        let end = input.position
        input.skip { byte in
            switch Unicode.Scalar(byte) {
            case "+", "-", ".", "e", "E": true
            default: byte.isDigit
            }
        }
        // Up to 19 digits cannot overflow.
        return input.position == end && end - start <= 19 ? .whole(number) : .text(input.text(from: start))
    }

    private mutating func take(_ character: Unicode.Scalar) -> Bool {
        input.skip { $0.isSpace }
        return input.take(character)
    }

    private mutating func expect(_ character: Unicode.Scalar) throws(TextError) {
        guard !take(character) else { return }
        throw error(input.peek == nil ? "the line ends where \(character) was expected" : "\(character) was expected")
    }

    private func error(_ problem: String) -> TextError {
        input.error("\(problem), at byte \(input.position - input.bytes.startIndex); each line must be one JSON object")
    }
}
