package import ConclaveKeyValue

extension RESPReply {
    package func field(_ name: String) -> RESPReply? {
        guard case .map(let pairs) = self else { return nil }
        return pairs.first { $0.key == .bulk(text: name) }?.value
    }

    /// A text, number or Boolean as text. Nil for anything else.
    package var plainText: String? {
        switch self {
        case .simple(let text): text
        case .bulk(let bytes): bytes.text
        case .integer(let number): String(number)
        case .boolean(let flag): flag ? "true" : "false"
        default: nil
        }
    }

    package var number: Int64? { if case .integer(let number) = self { number } else { nil } }

    package var elements: [RESPReply] { if case .array(let elements) = self { elements } else { [] } }
}
