/// Finds the stored properties, at any depth, whose values an encoding loses. It uses only the value that it is given.
///
/// 1. For each ``CodedForm``, it matches the properties with what `encode(to:)` writes. If each property has an entry,
///    the form is complete, and is not judged again.
/// 2. It compares each property without an entry with that of a decoded copy. So a constant passes, and so does a
///    cache that `init(from:)` rebuilds.
package final class PropertyCheck {
    /// The properties of one type that have no entry of their own name.
    private struct Doubt {
        let type: Any.Type
        /// These have no entry at all.
        let missing: [String]
        /// These have a key of another name. That key may also be a computed one, which the type does not read.
        let renamed: [String]
    }

    private let outermost: Any.Type
    private let unreadKeys: Set<String>
    private let reflection: Reflection
    private var doubts: [CodedForm: [Doubt]] = [:]

    /// Throws if the value would lose a property that is not listed.
    ///
    /// - Parameters:
    ///   - listed: returns a type's `unstoredProperties`.
    ///   - unreadKeys: keys that the value is known to write, but not to read.
    ///   - roundTrip: returns a decoded copy, and whether it has read all keys apart from `unreadKeys`. Nil if there is
    ///     no copy, which leaves the value unchecked. Called only if a property has no key of its own name.
    package static func run<Value: Encodable>(
        on value: Value,
        listed: @escaping (Any.Type) -> Set<String>,
        unreadKeys: Set<String> = [],
        roundTrip: () -> (copy: Any, readsAll: Bool)?
    ) throws(LostProperties) {
        guard !isPlain(Value.self) else { return }
        let check = PropertyCheck(Value.self, unreadKeys, Reflection(outermost: Value.self, listed: listed))
        check.visit(value)
        guard check.doubts.values.contains(where: { !$0.isEmpty }), let (copy, readsAll) = roundTrip() else { return }
        var suspects: [ObjectIdentifier: Set<String>] = [:]
        for (form, doubts) in check.doubts {
            var isComplete = true
            for doubt in doubts where !doubt.missing.isEmpty || !readsAll {
                suspects[ObjectIdentifier(doubt.type), default: []].formUnion(doubt.missing + doubt.renamed)
                isComplete = false
            }
            if isComplete { form.markComplete() }
        }
        guard !suspects.isEmpty else { return }
        let own = PropertyValues(of: suspects, in: value, check.reflection).digests
        let copied = PropertyValues(of: suspects, in: copy, check.reflection).digests
        let lost = own.filter { !$0.value.isSubset(of: copied[$0.key] ?? []) }.keys
        if !lost.isEmpty { throw LostProperties(properties: lost.sorted { $0.description < $1.description }) }
    }

    private init(_ outermost: Any.Type, _ unreadKeys: Set<String>, _ reflection: Reflection) {
        self.outermost = outermost
        self.unreadKeys = unreadKeys
        self.reflection = reflection
    }

    func visit(_ value: some Encodable) {
        let written = Written(by: value, for: self)
        let form = CodedForm(type(of: value), nestedKeys: written.nestedKeys, in: outermost)
        guard !(unreadKeys.isEmpty && form.isComplete), doubts[form] == nil else { return }
        let found = judge(value, written.entries)
        doubts[form] = found
        if found.isEmpty { form.markComplete() }
    }

    /// Gives each property an entry: by its name, by its own encoding, by its type, and at last by their number.
    private func judge(_ value: Any, _ all: [Written.Entry]) -> [Doubt] {
        guard reflection.showsProperties(of: value) else { return [] }
        let mirror = Mirror(reflecting: value)
        var entries = all.filter { $0.name.map(unreadKeys.contains) != true }
        var properties = reflection.properties(in: mirror).filter { property in
            !entries.takeFirst { $0.name == property.name || $0.name == property.label }
        }
        properties.removeAll { reflection.isListed($0, in: mirror.subjectType) }
        var doubts: [Doubt] = []
        // A wrapper may pass its encoder to a property, which no `visit` sees then.
        properties.removeAll { property in
            guard !isPlain(type(of: property.value)), let content = property.value as? any Encodable else {
                return false
            }
            let own = Written(by: content).entries
            let read = own.filter { $0.name.map(unreadKeys.contains) != true }
            guard !read.isEmpty, entries.takeRun(read) else { return false }
            doubts += judge(content, own)
            return true
        }
        entries.removeAll { $0.type == nil }
        let renamed = entries.contains { $0.name != nil } ? properties.map(\.name) : []
        properties.removeAll { property in entries.takeFirst { $0.type == unwrapped(type(of: property.value)) } }
        // An enum may also write its case.
        if entries.count == properties.count || mirror.displayStyle == .enum && entries.count > properties.count {
            properties = []
        }
        guard !properties.isEmpty || !renamed.isEmpty else { return doubts }
        return doubts + [Doubt(type: mirror.subjectType, missing: properties.map(\.name), renamed: renamed)]
    }
}

extension [Written.Entry] {
    /// Removes the first match, and returns whether there is one.
    fileprivate mutating func takeFirst(where matches: (Element) -> Bool) -> Bool {
        guard let index = firstIndex(where: matches) else { return false }
        remove(at: index)
        return true
    }

    /// Removes these entries if they follow each other, and returns whether they do.
    fileprivate mutating func takeRun(_ run: Self) -> Bool {
        guard let start = indices.dropLast(run.count - 1).first(where: { self[$0...].starts(with: run) }) else {
            return false
        }
        removeSubrange(start..<start + run.count)
        return true
    }
}

/// A value has stored properties that its encoding loses.
package struct LostProperties: Error, CustomStringConvertible {
    struct Property: Hashable, CustomStringConvertible {
        let type: String
        let name: String

        var description: String { "\(type).\(name)" }
    }

    /// Never empty.
    let properties: [Property]

    package var description: String {
        let type = properties[0].type
        let names = properties.filter { $0.type == type }.map(\.name.debugDescription).joined(separator: ", ")
        return """
            encoding and decoding would lose the value of \(properties.map(\.description).joined(separator: ", ")). \
            Add each property to CodingKeys, and to your own encode(to:) and init(from:). If it is only a cache, let \
            \(type) adopt HasUnstoredProperties, with `static let unstoredProperties: Set<String> = [\(names)]`
            """
    }
}
