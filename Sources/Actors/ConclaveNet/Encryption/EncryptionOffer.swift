/// Decides whether a link's next connection is encrypted. A pure value.
///
/// With `.preferred`, a link tries TLS first, and plain text only if the peer answers that it has encryption off. A
/// closed connection is no such answer: the peer may be stopping, or a proxy's server may be starting.
struct EncryptionOffer {
    private let encryption: LinkEncryption
    private var isDeclined = false

    init(_ encryption: LinkEncryption) { self.encryption = encryption }

    var usesTLS: Bool { encryption != .off && !isDeclined }

    /// Returns true if the link should now try plain text.
    mutating func fallsBack(after failure: LinkFailure) -> Bool {
        guard encryption == .preferred, !isDeclined, case .refusedByPeer(.encryptionMissing) = failure else {
            return false
        }
        isDeclined = true
        return true
    }

    /// Call this when the link waits before its next attempt. The peer may restart with other options meanwhile.
    mutating func reset() { isDeclined = false }
}
