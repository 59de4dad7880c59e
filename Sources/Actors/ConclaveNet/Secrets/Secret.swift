/// A password or a shared key.
///
/// ```swift
/// let secret = Secret(try Data(contentsOf: URL(filePath: "cluster-secret")))
/// ```
///
/// A secret prints as `<secret>`, also inside other values and in `dump`. It stays in ordinary memory, so a core dump
/// contains it.
public struct Secret: Sendable {
    /// The bytes themselves, for a client that must send its password.
    package let revealed: [UInt8]
    private let digest: [UInt8]

    /// Makes a secret of at least one byte. For a key, use at least 16 random bytes.
    public init(_ bytes: some Sequence<UInt8>) {
        revealed = Array(bytes)
        precondition(!revealed.isEmpty, "a secret must not be empty")
        digest = SHA256.hash(revealed)
    }

    /// Makes a secret from a string's UTF-8 bytes. The string must not be empty.
    public init(_ text: some StringProtocol) { self.init(text.utf8) }

    /// Whether `candidate` is this secret.
    ///
    /// The time depends only on the length of `candidate`. It reveals neither the length of the secret nor how many
    /// bytes are right.
    public func matches(_ candidate: some Sequence<UInt8>) -> Bool {
        var difference: UInt8 = 0
        for (own, other) in zip(digest, SHA256.hash(candidate)) { difference |= own ^ other }
        return difference == 0
    }
}

extension Secret: Equatable, CustomStringConvertible, CustomReflectable {
    /// Compares two secrets as ``matches(_:)`` does.
    public static func == (a: Secret, b: Secret) -> Bool { a.matches(b.revealed) }

    /// Always `<secret>`.
    public var description: String { "<secret>" }

    /// A mirror without children.
    public var customMirror: Mirror { Mirror(self, children: [:]) }
}
