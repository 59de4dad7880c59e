import ConclaveCoding
import ConclaveText

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// A comparison such as `step=charging` or `total>=100`. It reads the stored form, so no code of the program runs.
struct StateCondition: Equatable, Sendable {
    /// The longer ones first, because the parser takes the first that fits.
    private enum Relation: String, CaseIterable {
        case doubleEqual = "==", unequal = "!=", atMost = "<=", atLeast = ">=", equal = "=", below = "<", above = ">"
    }

    let path: StatePath
    let value: Literal
    private let relation: Relation

    init(_ text: String) throws(ClusterError) {
        var rest = Array(text.utf8)[...]
        path = try StatePath(reading: &rest)
        guard let relation = Relation.allCases.first(where: { rest.starts(with: $0.rawValue.utf8) }) else {
            let advice = "Write one like step=charging, with =, !=, <, <=, > or >="
            throw ClusterError(.invalid, "'\(text.excerpt)' is no condition. \(advice)")
        }
        self.relation = relation == .doubleEqual ? .equal : relation
        let literal = String(decoding: rest.dropFirst(relation.rawValue.utf8.count), as: UTF8.self).trimmed
        value = try Literal(literal, needsOrder: self.relation != .equal && relation != .unequal)
        if value.isNull, value.needsOrder {
            throw ClusterError(.invalid, "null has no order. Compare it with = or !=")
        }
    }

    /// Any value at the path may meet the condition, except that `!=` is the opposite of `=`. No value counts as null.
    func matches(_ state: WireValue) -> Bool {
        var hasValue = false
        var isMet = false
        path.forEachValue(in: state) { found in
            guard !isMet else { return }
            let content = found.content
            if case .null = content { return }
            hasValue = true
            guard let order = value.order(of: content) else { return }
            isMet =
                switch relation {
                case .equal, .doubleEqual, .unequal: order == 0
                case .below: order < 0
                case .atMost: order <= 0
                case .above: order > 0
                case .atLeast: order >= 0
                }
        }
        return (value.isNull ? !hasValue : isMet) != (relation == .unequal)
    }
}

/// The text after a comparison, in each form that it can stand for. The stored value chooses among them.
struct Literal: Equatable, Sendable {
    /// Dates are shown in milliseconds, and one that is copied from there must equal the stored one.
    private static let dateTolerance = 0.001

    /// Whether it follows `<` or `>`.
    let needsOrder: Bool
    private let bytes: [UInt8]
    private(set) var isNull = false
    private var bool: Bool?
    private var exact: ExactNumber?
    private var float: Float?
    private var double: Double?
    /// In seconds since 2001.
    private var date: Double?
    /// As `UUID` writes itself.
    private var uuid: [UInt8]?

    /// Text in double quotes is a JSON string, and stands for nothing else but a date.
    init(_ text: String, needsOrder: Bool = false) throws(ClusterError) {
        self.needsOrder = needsOrder
        var rest = Array(text.utf8)[...]
        if rest.first == UInt8(ascii: "\"") {
            guard let content = rest.takeQuoted(), rest.isEmpty else {
                throw ClusterError(.invalid, "'\(text.excerpt)' begins with a quote, but is no string of JSON")
            }
            bytes = content
        } else {
            bytes = Array(rest)
            isNull = text == "null"
            bool = Bool(text)
            exact = ExactNumber(text)
            float = Float(text)
            double = Double(text)
        }
        let content = String(decoding: bytes, as: UTF8.self)
        date = Self.date(content)?.timeIntervalSinceReferenceDate
        uuid = UUID(uuidString: content).map { Array($0.uuidString.utf8) }
    }

    /// The text that stands for a stored value. Nil for a list, a record and bytes.
    static func text(of content: WireValue.Content) -> String? {
        switch content {
        case .null: return "null"
        case .bool(let value): return "\(value)"
        case .exact(let value): return value.description
        case .float(let value): return "\(value)"
        case .double(let value): return "\(value)"
        case .text(let bytes), .enumCase(let bytes):
            let text = String(decoding: bytes, as: UTF8.self)
            let isPlain = bytes.first.map { $0 > 0x22 } == true && bytes[bytes.count - 1] > 0x20 && text != "null"
            return isPlain && text.printable.utf8.count == bytes.count ? text : text.jsonQuoted
        case .list, .record, .other: return nil
        }
    }

    /// Negative if the stored value is lower, and 0 if it is equal. Nil if the two cannot be compared.
    func order(of content: WireValue.Content) -> Int? {
        func order<Value: Comparable>(_ stored: Value, _ own: Value?) -> Int? {
            own.flatMap { stored == $0 ? 0 : stored < $0 ? -1 : stored > $0 ? 1 : nil }
        }
        switch content {
        case .bool(let value): return order(value ? 1 : 0, bool.map { $0 ? 1 : 0 })
        case .exact(let value): return order(value, exact)
        case .float(let value): return order(value, float)
        case .double(let value):
            guard let date else { return order(value, double) }
            return abs(value - date) < Self.dateTolerance ? 0 : order(value, date)
        // A struct whose only field is a struct is stored like an enum's case.
        case .enumCase where needsOrder: return nil
        case .text(let stored), .enumCase(let stored):
            if stored.elementsEqual(bytes) || uuid.map({ stored.elementsEqual($0) }) == true { return 0 }
            return stored.lexicographicallyPrecedes(bytes) ? -1 : 1
        case .null, .list, .record, .other: return nil
        }
    }

    /// Reads `2026-01-31`, `2026-01-31T12:00`, or these with seconds, their fraction and a zone. The default is UTC.
    private static func date(_ text: String) -> Date? {
        let shape = String(decoding: text.utf8.map { (0x30...0x39).contains($0) ? 0x30 : $0 }, as: UTF8.self)
        let head = "0000-00-00T00:00:00"
        guard shape.utf8.count <= 40,
            [10, 16].contains(shape.utf8.count) ? head.hasPrefix(shape) : shape.hasPrefix(head)
        else { return nil }
        var rest = Substring(text + head.dropFirst(text.utf8.count)).dropFirst(head.utf8.count)
        let start = (text + head.dropFirst(text.utf8.count)).prefix(head.utf8.count) + "Z"
        let fraction = rest.first == "." ? rest.prefix { $0 == "." || $0.isASCII && $0.isNumber } : ""
        rest.removeFirst(fraction.count)
        guard let date = try? Date.ISO8601FormatStyle().parse(String(start)),
            Date.ISO8601FormatStyle().format(date) == start, let seconds = Double("0" + fraction)
        else { return nil }
        if rest.isEmpty || rest == "Z" { return date + seconds }
        guard shape.hasSuffix("+00:00") || shape.hasSuffix("-00:00"), rest.count == 6,
            let hours = Double(rest.dropFirst().prefix(2)), let minutes = Double(rest.suffix(2))
        else { return nil }
        return date + seconds + (rest.first == "+" ? -60 : 60) * (60 * hours + minutes)
    }
}
