/// A message of a topic or a group for one actor, before it is sent.
struct Delivery {
    /// Nil unless the message goes to a key, and the caller has asked for that key.
    let key: KeyID?
    private let route: ActorCell
    private let receiver: () -> ActorCell
    /// Only one of these two is called, once.
    private let makeNode: () -> NodePointer
    let send: () -> Void

    init<Message>(_ message: Message, to membership: Membership<Message>, needsKey: Bool = false) {
        let kept = Transferred(message)
        route = membership.route.cell
        receiver = { membership.receiver }
        key = needsKey ? route.addressee(of: message) : nil
        makeNode = { membership.route.makeNode(kept.value) }
        send = { membership.send(kept.value) }
    }

    /// The actors whose handlers are in `sendWhenRoom`, with the number of their calls. They make no room meanwhile.
    ///
    /// No handler waits for one of these. So no cycle of waits can form: its last actor to enter finds the next here.
    private static let senders = Guarded([ObjectIdentifier: Int]())

    private static func count(_ change: Int, for sender: ActorCell?) {
        guard let id = sender.map(ObjectIdentifier.init) else { return }
        SimulatedEffect.record(.shares)
        senders.withLock { counts in
            let count = counts[id, default: 0] + change
            counts[id] = count == 0 ? nil : count
        }
    }

    private var isForSender: Bool {
        let id = ObjectIdentifier(receiver())
        return Self.senders.withLock { $0[id] != nil }
    }

    /// Sends one after another. A receiver's error does not keep the others from getting their messages.
    nonisolated(nonsending) static func sendWhenRoom(_ deliveries: some Sequence<Delivery>) async throws {
        let sender = HandlerTask.current?.actor
        count(1, for: sender)
        defer { count(-1, for: sender) }
        var failure: (any Error)?
        for delivery in deliveries {
            do {
                if sender != nil, delivery.isForSender {
                    try delivery.route.queueBeyondCapacity(delivery.makeNode())
                } else {
                    try await delivery.route.sendWhenRoom(Transferred(delivery.makeNode()))
                }
            } catch SendError.ended(let reason) {
                // The receiver has left, which is no error of the caller.
                delivery.route.resolved.warnOfRefusal(after: reason)
            } catch let error as CancellationError {
                throw error
            } catch {
                failure = failure ?? error
            }
        }
        if let failure { throw failure }
    }
}
