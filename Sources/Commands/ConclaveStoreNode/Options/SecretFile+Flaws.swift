import ConclaveNet
import ConclaveText

extension SecretFile {
    /// Says what the file has that its author probably does not see. Such bytes stay part of the secret: without
    /// them, a restarted server would lock out the servers and clients that use the same file.
    package var warning: String? {
        let flaws = Self.flaws(of: secret.revealed)
        guard !flaws.isEmpty else { return nil }
        return
            "\(path) \(flaws.joined(separator: " and ")). All these bytes are part of the secret, so the visible text "
            + "alone is refused. If you did not intend this, save it as one line of plain UTF-8, on all machines"
    }

    private static func flaws(of bytes: [UInt8]) -> [String] {
        switch TextEncoding(start: bytes) {
        case .wide(let unitBytes, _): return ["is saved as UTF-\(8 * unitBytes)"]
        case .compressed(let program): return ["is compressed with \(program)"]
        case .bytes: break
        }
        let hasMark = bytes.starts(with: TextEncoding.mark)
        var flaws = hasMark ? ["begins with a byte order mark"] : []
        let rest = bytes.dropFirst(hasMark ? TextEncoding.mark.count : 0)
        guard let text = String(validating: rest, as: UTF8.self)?.unicodeScalars else {
            // Random bytes are a good secret. Text in an old encoding is mostly ASCII.
            let isText = rest.allSatisfy { $0 >= 0x20 || $0.isSpace } && rest.count { $0 >= 0x80 } * 4 <= rest.count
            return flaws + (isText ? ["is not saved as UTF-8"] : [])
        }
        let isBreak: (Unicode.Scalar) -> Bool = { $0 == "\n" || $0 == "\r" }
        if let first = text.first, first.isSpace, !isBreak(first) { flaws.append("begins with a space") }
        if text.last?.isSpace == true { flaws.append("ends with a space") }
        if text.contains(where: isBreak) { flaws.append("has more than one line") }
        if text.contains(where: { !$0.isSpace && [.control, .format].contains($0.properties.generalCategory) }) {
            flaws.append("has an invisible character")
        }
        let visible = String(text).trimmed.utf8
        if visible.count > 1, visible.first == visible.last, "\"'".utf8.contains(visible.first ?? 0) {
            flaws.append("has quotes around its text")
        }
        return flaws
    }
}
