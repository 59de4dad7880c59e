import ConclaveText

/// Several conditions in one text, such as `step=charging and total > 100`. The command and the page take these.
package enum ConditionList {
    private static let signs = Array("=<>".utf8)
    private static let separators = Array(",;&|".utf8)
    private static let quote = UInt8(ascii: "\"")

    /// A text with only one comparison is one condition, whose value may have spaces.
    ///
    /// - Throws: with `invalid` for syntax of other languages, which would silently become part of a value.
    package static func split(_ text: String) throws(ClusterError) -> [String] {
        let bytes = Array(text.utf8)
        let bare = withoutStrings(bytes)
        let words = words(in: bare)
        let conditions = words.filter { $0.contains(where: signs.contains) }
        let others = words.filter { !$0.contains(where: signs.contains) }
        let isJoined = others.allSatisfy { String(decoding: $0, as: UTF8.self).lowercased() == "and" }
        let hasSeparator = conditions.dropLast().contains { $0.last.map(separators.contains) == true }
        guard conditions.count < 2 || isJoined, !hasSeparator, conditions.allSatisfy(isPlain) else {
            let advice = "Put spaces or 'and' between conditions, and double quotes around a value with spaces or signs"
            throw ClusterError(.invalid, "'\(text.excerpt)' is ambiguous. \(advice)")
        }
        return conditions.count < 2 ? [text] : conditions.map { String(decoding: bytes[$0.indices], as: UTF8.self) }
    }

    /// False for `a='b'`, `a<>b` and `a=b,c=d`.
    private static func isPlain(_ condition: ArraySlice<UInt8>) -> Bool {
        var value = condition.drop { !signs.contains($0) }.dropFirst()
        if value.first == UInt8(ascii: "=") { value.removeFirst() }
        guard let first = value.first(where: { $0 > UInt8(ascii: " ") }) else { return true }
        let rest = value.drop { !separators.contains($0) }
        return first != UInt8(ascii: "'") && !signs.contains(first) && !rest.contains(where: signs.contains)
    }

    /// Overwrites the content of each string with quotes.
    private static func withoutStrings(_ bytes: [UInt8]) -> [UInt8] {
        var isInString = false
        var isEscaped = false
        return bytes.map { byte in
            if byte == quote, !isEscaped { isInString.toggle() }
            isEscaped = isInString && !isEscaped && byte == UInt8(ascii: "\\")
            return isInString ? quote : byte
        }
    }

    /// Splits at spaces, but not at those around a comparison's sign.
    private static func words(in bytes: [UInt8]) -> [ArraySlice<UInt8>] {
        var words: [ArraySlice<UInt8>] = []
        for word in bytes.split(whereSeparator: { $0 <= UInt8(ascii: " ") }) {
            let beginsWithSign = word.first.map(signs.contains) == true || word.starts(with: "!=".utf8)
            let isValue = words.last?.last.map(signs.contains) == true && !word.contains(where: signs.contains)
            let start = beginsWithSign || isValue ? words.popLast()?.startIndex : nil
            words.append(bytes[(start ?? word.startIndex)..<word.endIndex])
        }
        return words
    }
}
