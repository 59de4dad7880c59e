import ConclaveCoding
import ConclaveText

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// A program's value in a query. It is read as a field of its own type would be.
private struct QueryValue {
    private struct Holder<Value: Encodable>: Encodable { let value: Value }

    private(set) var type = FieldType.text
    /// See `StateField.ownTypes`.
    private(set) var ownTypes: [ObjectIdentifier] = []
    private(set) var key = SortKey.null
    /// Empty for nil.
    private(set) var text = ""

    /// Runs the program's code.
    init<Value: Encodable>(_ value: Value) throws(ClusterError) {
        if Value.self == String.self, let string = value as? String {
            key = SortKey(.text, text: string.utf8)
            text = string
            return
        }
        var field = StateField(try StatePath("value"))
        if let simple = FieldType(Value.self) {
            field.type = simple
        } else {
            field = StateField(field.path, in: Holder(value: value))
        }
        type = field.listDepth > 0 ? .composite : field.type
        ownTypes = field.ownTypes
        WireValue.read(try encodeDurable(Holder(value: value), as: "a value")) { holder -> Void in
            field.forEachValue(in: holder) { take($0) }
        }
    }

    private mutating func take(_ content: WireValue.Content) {
        key = SortKey(content)
        switch content {
        case .text(let bytes): text = String(decoding: bytes, as: UTF8.self)
        default: text = Literal.text(of: content) ?? ""
        }
    }
}

extension StateField {
    /// The stored values that equal a program's value, ascending. Only a `Decimal` beside a `Double` has several.
    ///
    /// A number fits each numeric field, and a string may name a UUID or a case. Runs the program's code.
    ///
    /// - Throws: with `invalid` if the field cannot hold the value.
    func keys(of value: some Encodable, needsOrder: Bool) throws(ClusterError) -> [SortKey] {
        let given = try QueryValue(value)
        let keys = keys(equalTo: given)
        guard !keys.isEmpty, !needsOrder || type != .enumCase && keys != [.null] else { throw refusal(of: "\(value)") }
        guard keys != [.null], type != .unseen else { return keys }
        if given.ownTypes.isEmpty {
            if !needsOrder, hasCase?(given.text) == false { throw unknownCase(given.text) }
        } else if !ownTypes.isEmpty, !ownTypes.contains(where: given.ownTypes.contains) {
            let problem = "holds another type than that of '\("\(value)".excerpt)'. Pass a value of the field's type"
            throw ClusterError(.invalid, "the field '\(path.text.excerpt)' \(problem)")
        }
        return keys
    }

    private func keys(equalTo given: QueryValue) -> [SortKey] {
        guard given.type != .composite, given.type != .untyped, given.key.family != .other else { return [] }
        if given.type == type || type == .unseen || given.key == .null { return [given.key] }
        let literal = Literal(plain: given.text)
        let nearest = literal.keys(as: type).map { [$0.lowerBound] } ?? []
        switch (given.type, type) {
        case (.integer, .decimal), (.decimal, .integer): return [given.key]
        case (.float, .decimal), (.double, .decimal): return literal.decimals
        case (.decimal, .double): return Set(nearest + Self.doubles(convertingTo: given)).sorted()
        case (.text, .uuid), (.text, .enumCase): return nearest
        case (.uuid, .text): return given.ownTypes.isEmpty ? [] : [given.key]
        default: return given.type.isNumber && type.isNumber ? nearest : []
        }
    }

    /// Each `x` for which `Decimal(x)` is this value. That conversion errs by a few units of the last place.
    private static func doubles(convertingTo given: QueryValue) -> [SortKey] {
        // A shorter number is the result only of its nearest Double.
        guard given.text.utf8.count > 15, let nearest = Double(given.text) else { return [] }
        let near = (-16...16).map { nearest + Double($0) * nearest.ulp }
        return near.filter { SortKey(decimalOf: $0) == given.key }.map { SortKey(.double($0)) }
    }
}

extension Literal {
    /// The decimals that the text stands for, ascending. Empty if it is no number.
    ///
    /// Swift converts the literal 19.99 to a `Double` first, and so to the `Decimal` 19.98999999999999488. So a number
    /// that is written as a `Double` prints stands for that result too. An integer stands only for itself.
    var decimals: [SortKey] {
        guard let exact = keys(as: .decimal)?.lowerBound else { return [] }
        guard text.utf8.contains(where: ".eE".utf8.contains), let double = Double(text),
            ExactNumber("\(double)") == ExactNumber(text), let converted = SortKey(decimalOf: double)
        else { return [exact] }
        return Set([exact, converted]).sorted()
    }
}

extension SortKey {
    /// Nil for NaN.
    init?(_ decimal: Decimal) {
        guard let bytes = try? encodeDurable(decimal), let key = WireValue.read(bytes, { SortKey($0.content) }),
            key.family == .exact
        else { return nil }
        self = key
    }

    /// Nil near and beyond the limits of `Decimal`.
    fileprivate init?(decimalOf double: Double) {
        guard (1e-100...1e100).contains(double.magnitude) else { return nil }
        self.init(Decimal(double))
    }
}
