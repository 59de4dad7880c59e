import Conclave

/// A caller's message in the form in which it travels.
struct EncodedMessage: Sendable {
    let bytes: [UInt8]
    let replies: [any CallerReply]

    init(_ message: some Encodable, _ options: DurableOptions) throws(ClusterError) {
        let collector = ReplyCollector()
        bytes = try encodeDurable(message, limit: options.messageLimitBytes, context: collector)
        replies = collector.replies
    }
}

/// The ticket of a message that `offer` has accepted.
final class AcceptedOffer: Sendable {
    let message: EncodedMessage
    /// The router keeps it until the call has its outcome.
    let reservation: any AnyObject & Sendable

    fileprivate init(_ message: EncodedMessage, _ reservation: any AnyObject & Sendable) {
        self.message = message
        self.reservation = reservation
    }
}

/// Decides on the caller's thread whether `offer` accepts a message. No later step refuses it for lack of room.
final class DurableOffers: Sendable {
    /// While the shared memory is full, a key with fewer bytes may use the reserve.
    private static let smallKeyBytes = 64 << 10

    private let parts: ClusterParts
    private let ledger: OfferLedger<ActorKey>
    private let warnings = Guarded(WarningLimit())

    init(_ parts: ClusterParts) {
        self.parts = parts
        ledger = OfferLedger(Self.rule(parts.durable))
    }

    static func rule(_ options: DurableOptions) -> OfferLedger<ActorKey>.Rule {
        { count, bytes, totalBytes in
            count < 2 * options.routerLimit && bytes < options.keyLimitBytes
                && totalBytes < (bytes < smallKeyBytes ? options.reserveEndBytes : options.sharedLimitBytes)
        }
    }

    /// Returns nil if the key has no room, or if the message can never be sent.
    func accept(_ message: some Encodable, for key: String, of kind: ClusterName) -> AcceptedOffer? {
        do {
            let actor = try ActorKey(kind: kind, key: ClusterName(key, as: "a key"))
            guard ledger.hasRoom(for: actor) else { return nil }
            let encoded = try EncodedMessage(message, parts.durable)
            let reservation = ledger.reserve(for: actor, bytes: Call.overheadBytes + encoded.bytes.count)
            return reservation.map { AcceptedOffer(encoded, $0) }
        } catch {
            let now = parts.now
            let interval = parts.times.warningInterval
            guard warnings.withLock({ $0.allows(at: now, every: interval) }) else { return nil }
            let text = "offer refuses a message for \(kind), and always will: " + String(forLog: "\(error)".shortened)
            parts.log(.warning, text, ["kind": kind.text], printed: true)
            return nil
        }
    }
}
