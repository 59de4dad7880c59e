import ConclaveCoding
import ConclaveText

/// Finds out whether the fields of a search exist, so that a misspelled one is an error and not an empty result.
///
/// A state confirms a field if it has a value there that the search can use. Usually the first state confirms all.
struct FieldCheck {
    private struct Field {
        let path: StatePath
        /// Nil for the field of a count.
        let literal: Literal?
        /// For the error: other fields, or the value that does not fit.
        var hint = ""
    }

    private var fields: [Field]
    /// See `SearchCursor`.
    private(set) var unconfirmed: UInt16
    private(set) var unfit: UInt16

    init(_ filter: KeyFilter, countedBy path: StatePath?, at cursor: SearchCursor) {
        fields = filter.conditions.map { Field(path: $0.path, literal: $0.value) }
        if let path { fields.append(Field(path: path, literal: nil)) }
        unconfirmed = cursor.unconfirmed & ((1 << fields.count) - 1)
        unfit = cursor.unfit
    }

    mutating func look(at state: WireValue) {
        for index in fields.indices where unconfirmed & 1 << index != 0 {
            let field = fields[index]
            var hasValue = false
            var fits = false
            var example: String?
            let isFound = field.path.forEachValue(in: state) { value in
                let content = value.content
                if case .null = content { return }
                hasValue = true
                example = example ?? Literal.text(of: content)
                let isUsable = field.literal.map { $0.isNull || $0.order(of: content) != nil } ?? (example != nil)
                if isUsable { fits = true }
            }
            if fits || isFound && !hasValue && field.literal?.isNull != false {
                unconfirmed &= ~(1 << index)
            } else if hasValue, unfit & 1 << index == 0 {
                unfit |= 1 << index
                fields[index].hint = example.map { ". One state has \($0.excerpt) there" } ?? Self.names(field, state)
            } else if !isFound, field.hint.isEmpty {
                fields[index].hint = Self.names(field, state)
            }
        }
    }

    /// Call this after the last state. A field that the type declares may be nil or empty in all states.
    func finish(kind: String, declared: [UInt64: Set<UInt64>]) throws(ClusterError) {
        for (index, field) in fields.enumerated() where unconfirmed & 1 << index != 0 {
            let name = "'\(field.path.text.excerpt)'"
            var problem = "no state of \(kind.jsonQuoted) has the field \(name)"
            if unfit & 1 << index != 0 {
                let use = field.literal == nil ? "counted" : "compared with that value"
                problem = "the field \(name) of \(kind.jsonQuoted) cannot be \(use)"
            } else if declared.values.contains(where: { $0.contains(field.path.digest) }) {
                continue
            }
            throw ClusterError(.invalid, problem + field.hint)
        }
    }

    private static func names(_ field: Field, _ state: WireValue) -> String {
        let names = field.path.neighbours(in: state).sorted().prefix(30).map(\.excerpt)
        return names.isEmpty ? "" : ". One state has these fields there: " + names.joined(separator: ", ")
    }
}
