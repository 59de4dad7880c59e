/// Whether servers encrypt the traffic between them, with TLS 1.3 and keys derived from the cluster secret.
///
/// Encryption needs a secret of at least 16 bytes, and OpenSSL 3 or 4 with a configuration that allows the handshake.
/// Certificates are not needed.
///
/// When all links of a cluster are encrypted, restart one server after the other with `required`.
public enum LinkEncryption: String, Sendable, CaseIterable {
    /// All links are plain text. OpenSSL is not loaded.
    case off
    /// Links are encrypted if both servers can encrypt. This is the default.
    ///
    /// A server with a secret warns of each link that stays plain. An attacker who can change the traffic can force
    /// plain text.
    case preferred
    /// All links are encrypted. A server that cannot encrypt does not start, and is refused by the others.
    case required
}

extension LinkEncryption {
    /// Loads OpenSSL and tries a handshake, unless encryption is off.
    package func loadLibrary() throws(TLSError) {
        if self != .off { _ = try OpenSSL.shared.get() }
    }
}

extension Secret {
    /// Shorter secrets cause a warning, and are never used for encryption.
    package static let minimumKeyBytes = 16

    package var isTooShortForKey: Bool { revealed.count < Self.minimumKeyBytes }
}

extension LinkRefusal {
    package static let encryptionMissing = LinkRefusal(
        0xFF03,
        "only one side uses encryption: set it to preferred or required on all servers"
    )
}
