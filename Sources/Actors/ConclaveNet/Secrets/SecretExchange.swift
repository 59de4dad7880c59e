/// One side of the challenge and response by which both ends of a link prove that they know a secret. A pure value.
///
/// The exchange comes before the greetings. Each message begins with `magic`, and each field has 32 bytes.
///
///     1. connecting side: its nonce
///     2. accepting side:  its nonce
///     3. connecting side: recipient, HMAC(secret, magic, 3, both nonces, recipient)
///     4. accepting side:  HMAC(secret, magic, 4, both nonces, recipient)
///
/// - A recorded proof is useless, because it covers a fresh nonce of the side that checks it.
/// - A proof cannot be reflected to its sender, because it covers the number of its message.
/// - A program that takes over one server's address cannot pass proofs on to another server, because they cover the
///   recipient: the hash of the name of the server that the connecting side wants to reach.
/// - A program that merely connects gets no proof against which it could test guesses.
///
/// While a secret is being changed, a side has two. The accepting side checks the proof against both, and answers with
/// the one that fits. The connecting side offers one per connection.
///
/// The exchange does not protect later bytes. Unless it runs inside a `TLSSession`, an attacker who can change the
/// traffic can take over the connection.
package struct SecretExchange: Sendable {
    package enum Side: Sendable {
        case connecting
        case accepting
    }

    /// What both sides must agree on.
    package struct Terms: Sendable {
        /// The current secret, then the old one if there is one.
        let secrets: [Secret]
        /// The place in `secrets` of the one that the connecting side offers.
        private var offer = 0
        let recipient: [UInt8]

        /// - Parameter name: distinguishes the accepting side from all others that have this secret.
        package init(_ secret: Secret, old: Secret? = nil, acceptingSide name: String) {
            secrets = old.map { [secret, $0] } ?? [secret]
            recipient = SHA256.hash(name.utf8)
        }

        var offered: Secret { secrets[offer] }

        /// Chooses the secret for the next connection. Returns true if the peer refused one and another is left.
        mutating func offerAnotherSecret(after failure: LinkFailure) -> Bool {
            if case .refusedByPeer(.wrongSecret) = failure { offer = (offer + 1) % secrets.count } else { offer = 0 }
            return offer > 0
        }
    }

    /// Differs from a greeting's magic only in the last byte, so that a side that expects a greeting reads all of it.
    package static let magic = Array("CONCLAV?".utf8)
    private static let fieldSizeBytes = SHA256.digestSizeBytes

    private enum State {
        case awaitingNonce
        /// The connecting side's nonce comes first in `nonces`.
        case awaitingProof(nonces: [UInt8])
        case proven
    }

    private let side: Side
    private let terms: Terms
    private let nonce: [UInt8]
    private var state = State.awaitingNonce

    /// - Parameter random: must be unpredictable.
    package init(_ side: Side, _ terms: Terms, random: () -> UInt64) {
        self.side = side
        self.terms = terms
        nonce = (0..<Self.fieldSizeBytes / 8).flatMap { _ in withUnsafeBytes(of: random()) { Array($0) } }
    }

    /// This side's first message. The connecting side sends it to begin the exchange.
    package var challenge: [UInt8] { Self.magic + nonce }

    /// Whether the other side has proved that it knows the secret.
    package var isProven: Bool { if case .proven = state { true } else { false } }

    /// Removes the other side's complete messages from `received`, and returns the bytes to send.
    ///
    /// - Throws: the reason to close the connection. `.secretMissing` leaves the other side's greeting in `received`.
    package mutating func receive(_ received: inout ByteQueue) throws(LinkRefusal) -> [UInt8] {
        var answer: [UInt8] = []
        if case .awaitingNonce = state, let other = try Self.take(fields: 1, from: &received) {
            let nonces = side == .connecting ? nonce + other : other + nonce
            state = .awaitingProof(nonces: nonces)
            answer =
                side == .accepting
                ? challenge : Self.magic + terms.recipient + proof(side, nonces, terms.recipient, terms.offered)
        }
        guard case .awaitingProof(let nonces) = state,
            let fields = try Self.take(fields: side == .accepting ? 2 : 1, from: &received)
        else { return answer }

        let recipient = side == .accepting ? Array(fields.prefix(Self.fieldSizeBytes)) : terms.recipient
        let (sender, candidates): (Side, [Secret]) =
            side == .accepting ? (.connecting, terms.secrets) : (.accepting, [terms.offered])
        let fitting = candidates.filter {
            Secret(proof(sender, nonces, recipient, $0)).matches(fields.suffix(Self.fieldSizeBytes))
        }
        guard let secret = fitting.first else { throw .wrongSecret }
        guard recipient == terms.recipient else { throw .wrongRecipient }
        state = .proven
        if side == .accepting { answer += Self.magic + proof(side, nonces, recipient, secret) }
        return answer
    }

    private func proof(_ sender: Side, _ nonces: [UInt8], _ recipient: [UInt8], _ secret: Secret) -> [UInt8] {
        let number: [UInt8] = sender == .connecting ? [3] : [4]
        return SHA256.hmac(Self.magic + number + nonces + recipient, key: secret.revealed)
    }

    /// Removes a message and returns its fields. Nil if it has not all arrived.
    private static func take(fields: Int, from received: inout ByteQueue) throws(LinkRefusal) -> [UInt8]? {
        let bytes = received.bytes
        guard magic.starts(with: bytes.prefix(magic.count)) else {
            guard Greeting.begins(bytes) else { throw .badMagic }
            // Fewer bytes may come from a program that only probes the port.
            if bytes.count < Greeting.headerSizeBytes { return nil }
            throw .secretMissing
        }
        let size = magic.count + fields * fieldSizeBytes
        guard bytes.count >= size else { return nil }
        defer { received.removeFirst(size) }
        return Array(bytes[magic.count..<size])
    }
}

extension LinkRefusal {
    package static let secretMissing = LinkRefusal(
        0xFF00,
        "only one side has a cluster secret: give all servers the same secret"
    )
    package static let wrongSecret = LinkRefusal(0xFF01, "the cluster secrets differ: give all servers the same secret")
    package static let wrongRecipient = LinkRefusal(
        0xFF02,
        "the connection was meant for another server or cluster: check the addresses and the data directories"
    )

    package static let ofSecrets: [LinkRefusal] = [.secretMissing, .wrongSecret, .wrongRecipient, .encryptionMissing]
}
