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
