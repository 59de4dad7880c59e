import ConclaveText

/// The name of an actor, a singleton or a group.
///
/// Names are compared as bytes, because the equality of strings depends on the Unicode version of each server.
struct ClusterName: Hashable, Comparable, Sendable, CustomStringConvertible {
    static let limitBytes = 255

    /// Invariant: 1 to `limitBytes` bytes.
    let bytes: [UInt8]

    init?(bytes: some Collection<UInt8>) {
        guard (1...Self.limitBytes).contains(bytes.count) else { return nil }
        self.bytes = Array(bytes)
    }

    init(_ text: String) throws(ClusterError) {
        guard let name = ClusterName(bytes: text.utf8) else {
            throw ClusterError(.invalid, "a name has 1 to \(Self.limitBytes) bytes of UTF-8, not \(text.utf8.count)")
        }
        self = name
    }

    var text: String { String(decoding: bytes, as: UTF8.self) }

    /// Quoted and escaped, for logs and errors.
    var description: String { text.jsonQuoted }

    static func < (a: Self, b: Self) -> Bool { a.bytes.lexicographicallyPrecedes(b.bytes) }
}
