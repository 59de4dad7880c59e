import ConclaveCoding
import ConclaveText

/// A comparison such as `step=charging` or `total>=100`. Like a query of an index, it is a range of `SortKey`s.
struct StateCondition: Equatable, Sendable {
    /// The longer ones first, because the parser takes the first that fits.
    private static let signs: KeyValuePairs<String, SortRange.Relation> = [
        "==": .equal, "!=": .equal, "<=": .atMost, ">=": .atLeast, "=": .equal, "<": .below, ">": .above,
    ]

    private(set) var field: StateField
    let value: Literal
    let relation: SortRange.Relation
    let isNegated: Bool
    /// What the value stands for. Without the field's type it has several forms, and the stored value chooses.
    private(set) var forms: [ClosedRange<SortKey>] = []
    private(set) var ranges: [SortRange] = []
    /// Why this server's type cannot hold the value. A state of another build may still have it.
    private(set) var misfit: ClusterError?

    init(_ text: String) throws(ClusterError) {
        var rest = Array(text.utf8)[...]
        field = StateField(try StatePath(reading: &rest))
        guard let sign = Self.signs.first(where: { rest.starts(with: $0.key.utf8) }) else {
            let advice = "Write one like step=charging, with =, !=, <, <=, > or >="
            throw ClusterError(.invalid, "'\(text.excerpt)' is no condition. \(advice)")
        }
        relation = sign.value
        isNegated = sign.key == "!="
        value = try Literal(String(decoding: rest.dropFirst(sign.key.utf8.count), as: UTF8.self).trimmed)
        if value.isNull, relation != .equal {
            throw ClusterError(.invalid, "null has no order. Compare it with = or !=")
        }
        bind(to: field)
    }

    var path: StatePath { field.path }

    var readsStoredForm: Bool { field.type == .untyped || misfit != nil }

    /// Reads the value as one of the field's type, or else in all forms. Runs the program's code.
    mutating func bind(to field: StateField) {
        self.field = field
        misfit = nil
        guard !value.isNull else {
            ranges = [SortRange(.equal, .null ... .null)]
            return
        }
        // A UUID is ordered as its text, and text may hold a UUID.
        let alsoText = field.type == .uuid && relation != .equal && value.keys(as: .uuid) == nil
        let uuid: [FieldType] = relation == .equal ? [.uuid] : []
        forms = keys(as: field.type == .text || alsoText ? [.text] + uuid : [field.type])
        if forms.isEmpty {
            if field.type.isKnown { misfit = field.refusal(of: value.text) }
            forms = keys(as: [.text, .enumCase, .bool, .decimal, .float, .double, .date] + uuid)
        } else if relation == .equal, field.hasCase?(value.text) == false {
            misfit = field.unknownCase(value.text)
            forms += keys(as: [.text, .enumCase])
        }
        ranges = forms.map { SortRange(relation, $0) }
    }

    private func keys(as types: [FieldType]) -> [ClosedRange<SortKey>] {
        types.filter { $0 != .enumCase || relation == .equal }.flatMap { type -> [ClosedRange<SortKey>] in
            if type == .date, relation == .equal, let day = value.day { return [day] }
            let decimals = type == .decimal ? value.decimals : []
            guard decimals.count > 1 else { return value.keys(as: type).map { [$0] } ?? [] }
            return relation == .equal ? decimals.map { $0...$0 } : [decimals[0]...decimals[1]]
        }
    }

    /// Any value at the path may meet the condition, except that `!=` is the opposite of `=`. No value counts as null.
    ///
    /// - Returns: `isPlain` as for `StateField.forEachValue`.
    func test(_ state: WireValue) -> (isMet: Bool, isPlain: Bool) {
        var hasValue = false
        var isMet = false
        let isPlain = field.forEachValue(in: state, includingNil: value.isNull) { content in
            hasValue = true
            if !isMet { isMet = admits(SortKey(content)) }
        }
        return ((isMet || value.isNull && !hasValue) != isNegated, isPlain)
    }

    func admits(_ key: SortKey) -> Bool { ranges.contains { $0.contains(key) } }

    func isComparable(with content: WireValue.Content) -> Bool {
        let family = SortKey(content).bytes[0]
        return value.isNull || forms.contains { $0.lowerBound.bytes[0] == family }
    }

    static func == (a: Self, b: Self) -> Bool {
        (a.path, a.value, a.relation, a.isNegated) == (b.path, b.value, b.relation, b.isNegated)
    }
}
