/// A key for TLS, and the identity by which the connecting side names it. A pure value.
///
///     key      = HMAC(secret, "CONCLAVE TLS KEY", recipient)
///     identity = "conclave1:", recipient, hex(HMAC(secret, "CONCLAVE TLS NAME", recipient))
///
/// The recipient is that of `SecretExchange`, in hexadecimal. So each accepting server has its own key. The identity
/// travels in plain text. It lets the accepting side choose between its secrets, and say why it refuses.
struct SharedKey {
    let identity: String
    let key: [UInt8]

    private static let prefix = "conclave1:"
    private static let fieldDigits = 2 * SHA256.digestSizeBytes

    /// The key that the connecting side offers.
    init(offering terms: SecretExchange.Terms) { self.init(terms.offered, recipient: Self.hex(terms.recipient)) }

    /// The key that the accepting side finds for an identity. Nil if the identity is not one of Conclave's.
    init?(named identity: String, in terms: SecretExchange.Terms) throws(LinkRefusal) {
        let fields = identity.utf8.dropFirst(Self.prefix.utf8.count)
        guard identity.utf8.starts(with: Self.prefix.utf8), fields.count == 2 * Self.fieldDigits else { return nil }
        let recipient = Array(fields.prefix(Self.fieldDigits))
        let candidates = terms.secrets.map { SharedKey($0, recipient: recipient) }
        guard let found = candidates.first(where: { Secret($0.identity.utf8).matches(identity.utf8) }) else {
            throw .wrongSecret
        }
        guard recipient == Self.hex(terms.recipient) else { throw .wrongRecipient }
        self = found
    }

    private init(_ secret: Secret, recipient: [UInt8]) {
        key = SHA256.hmac(Array("CONCLAVE TLS KEY".utf8) + recipient, key: secret.revealed)
        let name = SHA256.hmac(Array("CONCLAVE TLS NAME".utf8) + recipient, key: secret.revealed)
        identity = Self.prefix + String(decoding: recipient + Self.hex(name), as: UTF8.self)
    }

    private static func hex(_ bytes: [UInt8]) -> [UInt8] {
        let digits = Array("0123456789abcdef".utf8)
        return bytes.flatMap { [digits[Int($0 >> 4)], digits[Int($0 & 15)]] }
    }
}
