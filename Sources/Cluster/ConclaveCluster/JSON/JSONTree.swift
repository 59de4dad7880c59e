import ConclaveText

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// JSON that an operator has written (RFC 8259). It keeps the digits of numbers, and refuses a repeated name.
indirect enum JSONTree: Sendable {
    typealias Member = (name: String, value: JSONTree)

    /// The maximum size of one text.
    static let limitBytes = 4 << 20
    /// Twice as deep as a stored value.
    private static let depthLimit = 128

    /// A number, true, false or null, as it is written.
    case word(String)
    case string(String)
    case array([JSONTree])
    case object([Member])

    static let null = word("null")

    /// - Throws: `ClusterError` with `invalid` or `limit`.
    init(parsing bytes: [UInt8]) throws(ClusterError) {
        guard bytes.count <= Self.limitBytes else { throw ClusterError(.limit, "the JSON has more than 4 MiB") }
        var parser = Parser(input: ByteScanner(bytes[...], line: 1))
        self = try parser.value(depth: 0)
        parser.input.skipJSONSpaces()
        guard parser.input.peek == nil else { throw parser.error("more text follows the value") }
    }

    /// One line, with escapes for all characters that control a terminal.
    var text: String {
        switch self {
        case .word(let word): word
        case .string(let string): string.jsonQuoted
        case .array(let elements): "[" + elements.map(\.text).joined(separator: ",") + "]"
        case .object(let members):
            "{" + members.map { $0.name.jsonQuoted + ":" + $0.value.text }.joined(separator: ",") + "}"
        }
    }

    var isNull: Bool { if case .word("null") = self { true } else { false } }
    var string: String? { if case .string(let string) = self { string } else { nil } }
    var members: [Member]? { if case .object(let members) = self { members } else { nil } }

    subscript(name: String) -> JSONTree? { members?.first { $0.name.utf8.elementsEqual(name.utf8) }?.value }

    /// The tree with one more member. Nil unless the path leads to an object that lacks it.
    func adding(_ value: JSONTree, at path: ArraySlice<any CodingKey>) -> JSONTree? {
        guard let key = path.first else { return nil }
        if case .array(var elements) = self, let index = key.intValue, elements.indices.contains(index) {
            guard let changed = elements[index].adding(value, at: path.dropFirst()) else { return nil }
            elements[index] = changed
            return .array(elements)
        }
        guard var members else { return nil }
        guard let index = members.firstIndex(where: { $0.name == key.stringValue }) else {
            return path.count == 1 ? .object(members + [(key.stringValue, value)]) : nil
        }
        guard let changed = members[index].value.adding(value, at: path.dropFirst()) else { return nil }
        members[index].value = changed
        return .object(members)
    }

    /// Turns an edited stored form into the JSON of the type.
    ///
    /// It gets the fields that only `typed` has, which are defaults. It loses those that only `stored` has, unless
    /// they were edited.
    func carried(from stored: JSONTree, to typed: JSONTree) -> JSONTree {
        guard let members, stored.members != nil, let own = typed.members else { return self }
        func byName(_ tree: JSONTree) -> [String: JSONTree] { Dictionary((tree.members ?? []).map { ($0, $1) }) { $1 } }
        let edited = byName(self)
        let old = byName(stored)
        let known = byName(typed)
        let kept = members.compactMap { name, value -> Member? in
            guard let before = old[name] else { return (name, value) }
            guard let counterpart = known[name] else { return value.matches(before) ? nil : (name, value) }
            return (name, value.carried(from: before, to: counterpart))
        }
        return .object(kept + own.filter { old[$0.name] == nil && edited[$0.name] == nil })
    }

    /// The outermost paths at which this tree has more values than `other`, sorted. Null is no value.
    ///
    /// All elements of an array share the path `[]`, because a set may change its order.
    func paths(lostIn other: JSONTree) -> [String] {
        var counts: [String: Int] = [:]
        count(at: "", by: 1, in: &counts)
        other.count(at: "", by: -1, in: &counts)
        var outermost: [String] = []
        for path in counts.filter({ $0.value > 0 }).keys.sorted() {
            guard outermost.count < 20 else { break }
            if !outermost.contains(where: { path.hasPrefix($0 + ".") || path.hasPrefix($0 + "[]") }) {
                outermost.append(path)
            }
        }
        return outermost.map { String($0.dropFirst($0.hasPrefix(".") ? 1 : 0)) }
    }

    private func count(at path: String, by step: Int, in counts: inout [String: Int]) {
        guard !isNull else { return }
        if !path.isEmpty { counts[path, default: 0] += step }
        switch self {
        case .word, .string: break
        case .array(let elements):
            let inner = path + "[]"
            for element in elements { element.count(at: inner, by: step, in: &counts) }
        case .object(let members):
            // The cut bounds the memory for long names in deep objects.
            let outer = String(decoding: path.utf8.suffix(300), as: UTF8.self)
            for member in members { member.value.count(at: outer + "." + member.name, by: step, in: &counts) }
        }
    }

    /// Whether both have the same values, apart from the order of members and the spelling of numbers.
    ///
    /// `other` may have a date's text where this tree has its stored number.
    func matches(_ other: JSONTree) -> Bool {
        switch (self, other) {
        case (.word(let a), .word(let b)):
            if let a = Int128(a), let b = Int128(b) { return a == b }
            return a == b || Double(a) != nil && Double(a) == Double(b)
        case (.word(let a), .string(let b)):
            return Double(a) != nil && Double(a) == Date(exactText: b)?.timeIntervalSinceReferenceDate
        case (.string(let a), .string(let b)): return a.utf8.elementsEqual(b.utf8)
        case (.array(let a), .array(let b)): return a.elementsEqual(b) { $0.matches($1) }
        case (.object(let a), .object(let b)):
            return a.sorted { $0.name < $1.name }
                .elementsEqual(b.sorted { $0.name < $1.name }) { $0.name == $1.name && $0.value.matches($1.value) }
        default: return false
        }
    }
}

extension JSONTree {
    private struct Parser {
        var input: ByteScanner

        func error(_ problem: String) -> ClusterError {
            guard input.peek != nil else { return ClusterError(.invalid, "the JSON ends too early: \(problem)") }
            let place = input.position
            let rest = String(exactly: input.bytes[place...].prefix(20)).printable
            return ClusterError(.invalid, "the JSON is invalid at byte \(place + 1), at '\(rest)': \(problem)")
        }

        mutating func value(depth: Int) throws(ClusterError) -> JSONTree {
            guard depth <= JSONTree.depthLimit else { throw error("it is nested too deeply") }
            if let text = try string() { return .string(text) }
            if skip("{") { return try object(depth: depth) }
            guard skip("[") else { return try word() }
            var elements: [JSONTree] = []
            while !skip("]") {
                guard elements.isEmpty || skip(",") else { throw error("a comma or ] is expected") }
                elements.append(try value(depth: depth + 1))
            }
            return .array(elements)
        }

        private mutating func object(depth: Int) throws(ClusterError) -> JSONTree {
            var members: [Member] = []
            // Compared as strings, as the keys of a decoded dictionary are.
            var names = Set<String>()
            while !skip("}") {
                guard members.isEmpty || skip(",") else { throw error("a comma or } is expected") }
                guard let name = try string() else { throw error("a name in double quotes is expected") }
                guard names.insert(name).inserted else {
                    throw ClusterError(.invalid, "an object has the name '\(name.excerpt)' twice")
                }
                guard skip(":") else { throw error("a colon is expected") }
                members.append((name, try value(depth: depth + 1)))
            }
            return .object(members)
        }

        private mutating func skip(_ character: Unicode.Scalar) -> Bool {
            input.skipJSONSpaces()
            return input.take(character)
        }

        private mutating func word() throws(ClusterError) -> JSONTree {
            do { return .word(try input.jsonWord()) } catch { throw self.error(error.problem) }
        }

        private mutating func string() throws(ClusterError) -> String? {
            input.skipJSONSpaces()
            do { return try input.jsonString() } catch { throw self.error(error.problem) }
        }
    }
}
