import ConclaveCoding

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// What a field holds, or each element of it. The stored form alone cannot tell a `Date` from a `Double`.
enum FieldType: Sendable {
    case text, uuid, bool, integer, decimal, float, double, date, duration, enumCase
    /// A struct, a dictionary or bytes.
    case composite
    /// It lies in a nil, in an empty collection or in another case, and no state with a value was decoded yet.
    case unseen
    /// This server's type says nothing about it.
    case untyped

    /// Nil unless the type is a simple one of Swift or Foundation.
    init?(_ type: Any.Type) {
        guard let known = Self.known[ObjectIdentifier(type)] else { return nil }
        self = known
    }

    private static let known: [ObjectIdentifier: FieldType] = {
        let types: [FieldType: [Any.Type]] = [
            .text: [String.self, URL.self], .uuid: [UUID.self], .bool: [Bool.self], .decimal: [Decimal.self],
            .float: [Float.self], .double: [Double.self], .date: [Date.self], .duration: [Duration.self],
            .composite: [Data.self, [UInt8].self, Set<UInt8>.self],
            .integer: [
                Int.self, Int8.self, Int16.self, Int32.self, Int64.self, Int128.self,
                UInt.self, UInt8.self, UInt16.self, UInt32.self, UInt64.self, UInt128.self,
            ],
        ]
        return Dictionary(uniqueKeysWithValues: types.flatMap { own, all in all.map { (ObjectIdentifier($0), own) } })
    }()

    var isKnown: Bool { self != .unseen && self != .untyped }

    var isNumber: Bool { self == .integer || self == .decimal || self == .float || self == .double }

    /// The type's name in the text of an error.
    var phrase: String {
        switch self {
        case .text: "text"
        case .uuid: "a UUID"
        case .bool: "true or false"
        case .integer: "a number such as 7"
        case .decimal, .float, .double: "a number such as 19.99"
        case .date: "a date such as 2026-01-31 or 2026-01-31T12:00:00Z"
        case .duration: "a duration such as 90s or 2h"
        case .enumCase: "a case of an enum, which has no order"
        case .composite, .unseen, .untyped: "no simple value"
        }
    }

    func content(of value: WireValue) -> WireValue.Content {
        if self == .duration, let seconds = value.seconds { .exact(seconds) } else { value.content }
    }

    /// Whether this type writes values of such a form.
    func writes(_ content: WireValue.Content, as value: WireValue) -> Bool {
        switch (self, content) {
        case (.integer, .exact): !value.isRecord
        case (.decimal, .exact): value.isRecord
        case (.duration, .exact): value.isList
        case (.text, .text), (.uuid, .text), (.bool, .bool), (.float, .float), (.double, .double), (.date, .double),
            (.enumCase, .enumCase), (.composite, _), (.untyped, _):
            true
        default: false
        }
    }
}
