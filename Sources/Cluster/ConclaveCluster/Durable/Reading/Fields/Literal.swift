import ConclaveCoding
import ConclaveText

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// The text after a comparison. The field's type decides what it stands for.
struct Literal: Equatable, Sendable {
    /// Dates are shown in milliseconds, and one that is copied from there must equal the stored one.
    private static let dateTolerance = 0.001
    /// The length of a date without a time, such as `2026-01-31`.
    private static let dayBytes = 10

    let text: String
    /// Quoted text is no number, Boolean or null.
    private let isQuoted: Bool

    /// Text in double quotes is a JSON string.
    init(_ text: String) throws(ClusterError) {
        var rest = Array(text.utf8)[...]
        isQuoted = rest.first == UInt8(ascii: "\"")
        guard let content = isQuoted ? rest.takeQuoted() : Array(rest), !isQuoted || rest.isEmpty else {
            throw ClusterError(.invalid, "'\(text.excerpt)' begins with a quote, but is no string of JSON")
        }
        self.text = String(decoding: content, as: UTF8.self)
    }

    init(plain text: String) {
        self.text = text
        isQuoted = false
    }

    var isNull: Bool { !isQuoted && text == "null" }

    /// All dates of the day in UTC. Nil unless the text is a date without a time.
    var day: ClosedRange<SortKey>? {
        guard text.utf8.count == Self.dayBytes, let start = Date(searchText: text)?.timeIntervalSinceReferenceDate
        else { return nil }
        return SortKey(.double(start))...SortKey(.double((start + 86_400).nextDown))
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

    /// The stored values that count as equal. Nil if the text is no value of the type.
    func keys(as type: FieldType) -> ClosedRange<SortKey>? {
        guard type == .date else { return key(as: type).map { $0...$0 } }
        guard let seconds = Date(searchText: text)?.timeIntervalSinceReferenceDate else { return nil }
        // The margin keeps rounding from reaching the next millisecond.
        let reach = Self.dateTolerance - 5e-7
        return SortKey(.double(seconds - reach))...SortKey(.double(seconds + reach))
    }

    private func key(as type: FieldType) -> SortKey? {
        switch type {
        case .text: SortKey(.text, text: text.utf8)
        case .enumCase: SortKey(.enumCase, text: text.utf8)
        case .uuid: UUID(uuidString: text).map { SortKey(.text, text: $0.uuidString.utf8) }
        case .duration: (ExactNumber(text) ?? Duration(text: text).map(ExactNumber.init)).map { SortKey(.exact($0)) }
        case _ where isQuoted: nil
        case .bool: Bool(text).map { SortKey(.bool($0)) }
        case .integer, .decimal: ExactNumber(text).map { SortKey(.exact($0)) }
        case .float: Float(text).flatMap { $0.isNaN ? nil : SortKey(.float($0)) }
        case .double: Double(text).flatMap { $0.isNaN ? nil : SortKey(.double($0)) }
        case .date, .composite, .unseen, .untyped: nil
        }
    }
}

extension Duration {
    /// Reads a time of at most 100 years, such as `90s`, `1.5h` or `7d`. A bare number means seconds.
    init?(text: String) {
        let limitMilliseconds = 100 * 366 * 86_400_000
        var milliseconds = Quantity(text)?.milliseconds(defaultUnit: "s")
        if let unit = Quantity(text)?.unit, ["d", "day", "days"].contains(unit) {
            let asHours = Quantity(text.trimmed.dropLast(unit.count) + "h")?.milliseconds(defaultUnit: "")
            milliseconds = asHours.map { min($0, limitMilliseconds) * 24 }
        }
        guard let milliseconds, milliseconds <= limitMilliseconds else { return nil }
        self = .milliseconds(milliseconds)
    }
}

extension StateField {
    /// A stored value as a condition names it.
    func text(of content: WireValue.Content) -> String {
        if type == .date, case .double(let seconds) = content,
            let text = Date(timeIntervalSinceReferenceDate: seconds).exactText
        {
            return text
        }
        return Literal.text(of: content) ?? "{…}"
    }
}
