/// Decides whether a link's next connection is encrypted. A pure value.
///
/// With `.preferred`, a link tries TLS first, and then plain text if the peer declines. Servers before version 7 of the
/// protocol decline by closing the connection. So does a server that is stopping, or a proxy whose server is starting.
/// If the plain connection then finds a newer server, the link tries TLS once more, so that an accident does not leave
/// it plain.
struct EncryptionOffer {
    private enum State {
        case first
        /// The peer closed the connection without an answer.
        case plainInDoubt
        case second
        /// The peer refused TLS, or closed the connection twice.
        case plain
    }

    private let encryption: LinkEncryption
    private var state = State.first

    init(_ encryption: LinkEncryption) { self.encryption = encryption }

    var usesTLS: Bool {
        switch encryption {
        case .off: false
        case .preferred: state == .first || state == .second
        case .required: true
        }
    }

    /// Returns true if the link should now try plain text.
    mutating func fallsBack(after failure: LinkFailure) -> Bool {
        guard encryption == .preferred, usesTLS else { return false }
        switch failure {
        case .refusedByPeer(.encryptionMissing): state = .plain
        case .encryption(.unanswered): state = state == .first ? .plainInDoubt : .plain
        default: return false
        }
        return true
    }

    /// Returns true if the link should give up its new connection to a peer of this version, and try TLS again.
    mutating func triesAgain(with version: ProtocolVersion) -> Bool {
        guard state == .plainInDoubt, version.refusesTLSWithReason else { return false }
        state = .second
        return true
    }

    /// Call this when the link waits before its next attempt. The peer may restart with other options meanwhile.
    mutating func reset() { state = .first }
}
