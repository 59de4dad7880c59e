internal import Conclave

/// A message as it would be written in code, shortened: `withdraw(50)`. Reply tokens are left out.
package func messageText(_ message: Any) -> String { text(of: message, depth: 0) ?? "a request" }

private protocol ReplyToken {}

extension Reply: ReplyToken {}

/// The key of a message for keyed or durable actors, if that is a string.
func messageKey(_ message: Any) -> String? { (message as? any AddressedMessage)?.stringKey }

/// An actor's state as text, by property.
package struct StateText {
    private let properties: [(name: String, text: String)]

    package init(_ state: Any) {
        let mirror = Mirror(reflecting: state)
        properties =
            mirror.displayStyle == .struct || mirror.displayStyle == .class
            ? mirror.children.map { ($0.label ?? "", Self.text(of: $0.value)) } : [("state", messageText(state))]
    }

    /// `coins: 3 -> 4`, for each property whose shortened text differs.
    package func change(from old: StateText) -> String {
        let changes = zip(old.properties, properties).filter { !$0.text.utf8.elementsEqual($1.text.utf8) }
        if changes.isEmpty { return "changes its state" }
        return changes.map { "\($0.name): \($0.text) -> \($1.text)" }.joined(separator: ", ")
    }

    /// The start of a long collection rarely shows its change.
    private static func text(of value: Any) -> String {
        if !(value is String), let count = (value as? any Collection)?.count, count > 3 { return "\(count) elements" }
        return messageText(value)
    }
}

private protocol AddressedMessage {
    var text: String? { get }
    var stringKey: String? { get }
}

extension KeyedMessage: AddressedMessage {
    /// Nil unless this is a user's message: `deposit(1) to "ann", request id "7"`.
    fileprivate var text: String? {
        var text: String?
        open(
            message: { key, message, id, _ in
                text = "\(messageText(message)) to \(messageText(key))"
                if let id { text? += ", request id \(messageText(id.text))" }
            },
            keys: { _ in }
        )
        return text
    }

    fileprivate var stringKey: String? {
        var found: String?
        open(message: { key, _, _, _ in found = key as? String }, keys: { _ in })
        return found
    }
}

private let depthLimit = 4
private let childLimit = 6
private let characterLimit = 40

/// Nil for a reply token.
private func text(of value: Any, depth: Int) -> String? {
    if value is any ReplyToken { return nil }
    if let addressed = (value as? any AddressedMessage)?.text { return addressed }
    let mirror = Mirror(reflecting: value)
    let type = "\(mirror.subjectType)".prefix { $0 != "<" }
    func list(sorted: Bool = false) -> String {
        guard depth < depthLimit, !sorted || mirror.children.count <= childLimit else { return "..." }
        let parts = mirror.children.prefix(childLimit).compactMap { label, child -> String? in
            let prefix = label.map { $0.hasPrefix(".") ? "" : $0 + ": " } ?? ""
            return text(of: child, depth: depth + 1).map { prefix + $0 }
        }
        return (sorted ? parts.sorted() : parts).joined(separator: ", ")
            + (mirror.children.count > childLimit ? ", ..." : "")
    }
    switch mirror.displayStyle {
    case .optional:
        guard let wrapped = mirror.children.first?.value else { return "nil" }
        return text(of: wrapped, depth: depth)
    case .tuple: return "(\(list()))"
    case .collection: return "[\(list())]"
    case .set, .dictionary: return "[\(list(sorted: true))]"
    case .enum:
        guard let (name, payload) = mirror.children.first else { return shortened("\(value)") }
        guard depth < depthLimit else { return (name ?? "") + "(...)" }
        let isTuple = Mirror(reflecting: payload).displayStyle == .tuple
        let inner = text(of: payload, depth: isTuple ? depth : depth + 1) ?? ""
        return (name ?? "") + (inner.isEmpty || inner == "()" ? "" : isTuple ? inner : "(\(inner))")
    case .class: return String(type)
    default:
        if let string = value as? String { return "\"\(shortened(string))\"" }
        if value is any CustomStringConvertible || mirror.displayStyle == nil { return shortened("\(value)") }
        return mirror.children.isEmpty ? String(type) : "\(type)(\(list()))"
    }
}

private func shortened(_ text: String) -> String {
    let start = text.unicodeScalars.prefix(characterLimit)
    return String(start) + (start.endIndex < text.endIndex ? "..." : "")
}
