internal import Conclave

/// A message as it would be written in code, shortened: `withdraw(50)`. Reply tokens are left out.
func messageText(_ message: Any) -> String { text(of: message, depth: 0) ?? "a request" }

private protocol ReplyToken {}

extension Reply: ReplyToken {}

private protocol AddressedMessage { var text: String? { get } }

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
