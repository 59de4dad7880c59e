import ConclaveSystem

/// Why an encrypted connection ended, or could not be made.
package enum TLSError: Error, Equatable, Sendable {
    /// OpenSSL cannot be loaded, for this reason.
    case unavailable(String)
    /// With the configuration in `file`, OpenSSL completes no handshake, for this reason.
    case forbidden(String, file: String)
    /// The other side closed the connection before it sent a byte.
    case unanswered
    /// The handshake failed, for this reason.
    case handshake(String)
    /// An established connection failed, for this reason.
    case record(String)
}

extension TLSError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .unavailable(let reason):
            "encryption needs OpenSSL 3 or 4, which cannot be used: \(reason). Install it: \(Platform.openSSLPackage)"
        case .forbidden(let reason, let file):
            "encryption cannot start, because OpenSSL's configuration forbids the handshake: \(reason). In \(file), "
                + "allow TLS 1.3 with a pre-shared key, AES-128-GCM, and X25519 or P-256. Or set OPENSSL_CONF to a "
                + "file that does"
        case .unanswered:
            "the other side closed the connection without answering TLS. "
                + "If this repeats, check the address, or upgrade that server"
        case .handshake(let reason): "the TLS handshake failed: \(reason)"
        case .record(let reason): "encrypted bytes were changed on the way, or TLS failed: \(reason)"
        }
    }
}
