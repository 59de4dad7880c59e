import ConclaveCoding
import ConclaveText

/// Finds out whether the fields and cases of a search exist, so that a misspelled one is an error and not a result.
///
/// This server's type confirms what it knows. Anything else may be of another build, so a state must have it.
///
/// The record of a version's fields can also confirm a field.
struct FieldCheck {
    private struct Field {
        var field: StateField
        /// Nil for the field of a count.
        var condition: StateCondition?
        /// For the error: other fields, or the value that does not fit.
        var hint = ""

        var path: StatePath { field.path }

        func isConfirmed(by content: WireValue.Content, isPlain: Bool) -> Bool {
            guard let condition else { return Literal.text(of: content) != nil }
            guard condition.misfit != nil else { return condition.isComparable(with: content) }
            if field.hasCase != nil, condition.relation == .equal { return condition.admits(SortKey(content)) }
            return !isPlain && condition.isComparable(with: content)
        }
    }

    private var fields: [Field]
    /// See `SearchCursor`.
    private(set) var unconfirmed: UInt16
    private(set) var mismatched: UInt16

    init(_ filter: KeyFilter, at cursor: SearchCursor) {
        fields = filter.conditions.map { Field(field: $0.field, condition: $0) }
        if let counted = filter.counted { fields.append(Field(field: counted)) }
        unconfirmed = cursor.unconfirmed & ((1 << fields.count) - 1)
        mismatched = cursor.mismatched
    }

    /// Takes the types that the filter knows by now.
    mutating func confirm(byTypesOf filter: KeyFilter) {
        for (index, field) in filter.fields.enumerated() where field.type.isKnown {
            let condition = filter.conditions.dropFirst(index).first
            fields[index].field = field
            fields[index].condition = condition
            let isConfirmed = condition.map { $0.misfit == nil }
            if isConfirmed ?? (field.type != .composite) { unconfirmed &= ~(1 << index) }
        }
    }

    mutating func look(at state: WireValue) {
        for index in fields.indices where unconfirmed & 1 << index != 0 {
            let field = fields[index]
            var hasValue = false
            var fits = false
            var example: String?
            let isPlain = field.field.forEachValue(in: state) { _ in }
            field.field.forEachValue(in: state) { content in
                hasValue = true
                if example == nil, Literal.text(of: content) != nil { example = field.field.text(of: content) }
                if field.isConfirmed(by: content, isPlain: isPlain) { fits = true }
            }
            let isFound = field.path.exists(in: state)
            if fits || isFound && !hasValue && field.condition?.value.isNull != false {
                unconfirmed &= ~(1 << index)
            } else if hasValue, mismatched & 1 << index == 0 {
                mismatched |= 1 << index
                fields[index].hint = example.map { ". One state has \($0.excerpt) there" } ?? Self.names(field, state)
            } else if !isFound, field.hint.isEmpty {
                fields[index].hint = Self.names(field, state)
            }
        }
    }

    /// Call this after the last state. A field that the type declares may be nil or empty in all states.
    func finish(kind: String, declared: [UInt64: Set<UInt64>]) throws(ClusterError) {
        for (index, field) in fields.enumerated() where unconfirmed & 1 << index != 0 {
            if let misfit = field.condition?.misfit { throw ClusterError(.invalid, misfit.description + field.hint) }
            let name = "'\(field.path.text.excerpt)'"
            var problem = "no state of \(kind.jsonQuoted) has the field \(name)"
            if mismatched & 1 << index != 0 {
                let use = field.condition == nil ? "counted" : "compared with that value"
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
