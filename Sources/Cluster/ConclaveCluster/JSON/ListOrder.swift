import ConclaveCoding
import ConclaveText

/// Which lists in a value's JSON are sets or dictionaries. Sorting those gives equal values the same text.
struct ListOrder: Sendable {
    private enum Step: Hashable {
        case name(String)
        /// A position in a list. In a set it is always 0, and in a dictionary 0 for a key and 1 for a value.
        case position(Int)
    }

    /// The raw value is the number of elements in one entry.
    private enum Kind: Int { case set = 1, dictionary = 2, list = 0x7FFF_FFFF }

    private var kinds: [[Step]: Kind] = [:]

    /// Runs the program's code. It learns nothing from a value that exceeds the limits of `JSONTree`.
    mutating func add(_ value: some Encodable) {
        guard let text = try? WireFormat.jsonWithOrderMarks(of: value, quote: \.jsonQuoted),
            let marked = try? JSONTree(parsing: Array(text.utf8))
        else { return }
        add(marked, at: [])
    }

    func sorted(_ json: String) -> String {
        guard kinds.values.contains(where: { $0 != .list }), let tree = try? JSONTree(parsing: Array(json.utf8)) else {
            return json
        }
        return sorted(tree, at: []).text
    }

    private mutating func add(_ marked: JSONTree, at path: [Step]) {
        switch marked {
        case .word, .string: break
        case .object(let members): for member in members { add(member.value, at: path + [.name(member.name)]) }
        case .array(let elements):
            let mark = elements.last?.string
            let kind: Kind = mark == WireFormat.setMark ? .set : mark == WireFormat.dictionaryMark ? .dictionary : .list
            // The cases of a compact enum may have different types at one place.
            if let earlier = kinds[path], earlier != kind { kinds[path] = .list } else { kinds[path] = kind }
            for (index, element) in elements.enumerated() {
                add(element, at: path + [.position(index % kind.rawValue)])
            }
        }
    }

    private func sorted(_ tree: JSONTree, at path: [Step]) -> JSONTree {
        switch tree {
        case .word, .string: return tree
        case .object(let members): return .object(members.map { ($0, sorted($1, at: path + [.name($0)])) })
        case .array(let elements):
            let kind = kinds[path] ?? .list
            let size = kind.rawValue
            let inner = elements.enumerated().map { sorted($1, at: path + [.position($0 % size)]) }
            guard kind != .list else { return .array(inner) }
            let entries = stride(from: 0, to: inner.count, by: size).map {
                (Self.key(inner[$0]), inner[$0...].prefix(size))
            }
            return .array(entries.sorted { $0.0.utf8.lexicographicallyPrecedes($1.0.utf8) }.flatMap(\.1))
        }
    }

    /// The text with sorted members, because a stored form has them in the order of their writer.
    private static func key(_ tree: JSONTree) -> String {
        switch tree {
        case .word, .string: tree.text
        case .array(let elements): "[" + elements.map(key).joined(separator: ",") + "]"
        case .object(let members):
            "{" + members.map { $0.name.jsonQuoted + ":" + key($0.value) }.sorted().joined(separator: ",") + "}"
        }
    }
}
