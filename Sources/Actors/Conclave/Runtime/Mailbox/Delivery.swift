/// A message of a topic or a group for one actor, before it is sent.
struct Delivery {
    /// Nil unless the message goes to a key, and the caller has asked for that key.
    let key: KeyID?
    private let route: ActorCell
    /// Only one of these two is called, once.
    private let makeNode: () -> NodePointer
    let send: () -> Void

    init<Message>(_ message: Message, to membership: Membership<Message>, needsKey: Bool = false) {
        let kept = Transferred(message)
        route = membership.route.cell
        key = needsKey ? route.addressee(of: message) : nil
        makeNode = { membership.route.makeNode(kept.value) }
        send = { membership.send(kept.value) }
    }

    /// Sends one after another. A receiver's error does not keep the others from getting their messages.
    nonisolated(nonsending) static func sendWhenRoom(_ deliveries: some Sequence<Delivery>) async throws {
        var failure: (any Error)?
        for delivery in deliveries {
            do {
                try await delivery.route.sendWhenRoom(Transferred(delivery.makeNode()))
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
