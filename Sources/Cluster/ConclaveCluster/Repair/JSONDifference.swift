import ConclaveCoding
import ConclaveText

/// One value that differs between two JSON texts.
struct JSONDifference: Sendable {
    /// Such as `items[2].price`.
    let path: String
    let old: String?
    let new: String?

    /// The order of members is no difference.
    static func all(from old: String, to new: String) -> [Self] {
        if old.utf8.elementsEqual(new.utf8) { return [] }
        guard let before = try? JSONTree(parsing: Array(old.utf8)), let after = try? JSONTree(parsing: Array(new.utf8))
        else { return [Self(path: "", old: old, new: new)] }
        return all(from: before, to: after, at: "")
    }

    private static func all(from old: JSONTree?, to new: JSONTree?, at path: String) -> [Self] {
        switch (old, new) {
        case (.object(let before)?, .object(let after)?):
            var pairs: [[UInt8]: (old: JSONTree?, new: JSONTree?)] = [:]
            for member in before { pairs[Array(member.name.utf8), default: (nil, nil)].old = member.value }
            for member in after { pairs[Array(member.name.utf8), default: (nil, nil)].new = member.value }
            return pairs.sorted { $0.key.lexicographicallyPrecedes($1.key) }.flatMap { name, pair in
                let inner = (path.isEmpty ? "" : path + ".") + String(decoding: name, as: UTF8.self).excerpt
                return all(from: pair.old, to: pair.new, at: inner)
            }
        case (.array(var before)?, .array(var after)?):
            // An insertion or a removal does not change the elements behind it.
            let sameEnd = zip(before.reversed(), after.reversed()).prefix { $0.text.utf8.elementsEqual($1.text.utf8) }
            before.removeLast(sameEnd.count)
            after.removeLast(sameEnd.count)
            return (0..<max(before.count, after.count)).flatMap { index in
                all(from: before.dropFirst(index).first, to: after.dropFirst(index).first, at: "\(path)[\(index)]")
            }
        default:
            let difference = Self(path: path, old: old?.text, new: new?.text)
            return (difference.old ?? "").utf8.elementsEqual((difference.new ?? "").utf8) ? [] : [difference]
        }
    }
}

extension TypedJSON {
    /// Sorts the sets and dictionaries in the JSON of `value`, so that equal values have the same text.
    static func ordered(_ json: String, of value: some Encodable) -> String {
        guard json.utf8.contains(UInt8(ascii: "[")), let tree = try? JSONTree(parsing: Array(json.utf8)),
            let text = try? WireFormat.jsonWithOrderMarks(of: value, quote: \.jsonQuoted),
            let marked = try? JSONTree(parsing: Array(text.utf8))
        else { return json }
        return ordered(tree, like: marked).text
    }

    private static func ordered(_ tree: JSONTree, like marked: JSONTree?) -> JSONTree {
        switch (tree, marked) {
        case (.object(let members), .object(let others)?):
            let byName = Dictionary(others.map { ($0.name, $0.value) }) { $1 }
            return .object(members.map { ($0.name, ordered($0.value, like: byName[$0.name])) })
        case (.array(let elements), .array(let others)?) where others.count >= elements.count:
            let inner = zip(elements, others).map { ordered($0, like: $1) }
            let mark = others.count == elements.count + 1 ? others.last?.string : nil
            guard mark == WireFormat.setMark || mark == WireFormat.dictionaryMark else { return .array(inner) }
            let size = mark == WireFormat.setMark ? 1 : 2
            let entries = stride(from: 0, to: inner.count, by: size).map { (inner[$0].text, inner[$0...].prefix(size)) }
            return .array(entries.sorted { $0.0.utf8.lexicographicallyPrecedes($1.0.utf8) }.flatMap(\.1))
        default: return tree
        }
    }
}
