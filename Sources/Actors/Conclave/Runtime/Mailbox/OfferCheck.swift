// Lets `offer` refuse a message at the call, if the receiver would forward it to a key that has no room.

internal import Synchronization

/// Attaches a ticket to the message at this address, or returns false.
typealias OfferCheck = @Sendable (UnsafeMutableRawPointer) -> Bool

extension ActorRef {
    /// Makes `offer` call `reserve` on the sender's thread, and refuse the message if the result is nil.
    ///
    /// Otherwise the result travels with the message as its ticket. The actor is a supervisor, or issues room tickets.
    package func checkOffers<Key, ChildMessage>(
        _ reserve: @escaping @Sendable (Key, ChildMessage) -> (any AnyObject & Sendable)?
    ) where Message == KeyedMessage<Key, ChildMessage> {
        let check: OfferCheck = { address in
            // SAFETY: the address is that of a message for this actor, which only the sender uses.
            let message = address.assumingMemoryBound(to: KeyedMessage<Key, ChildMessage>.self)
            guard case .deliver(let key, let child, _, _) = message.pointee.request else { return true }
            guard let reservation = reserve(key, child) else { return false }
            message.pointee = KeyedMessage(request: .deliver(key, child, RoomTicket(reservation: reservation)))
            return true
        }
        let (system, id) = (cell.system, ObjectIdentifier(cell))
        guard system.offerChecks.withLock({ $0.updateValue(check, forKey: id) }) == nil else { return }
        ActorHandle(self).watch { _ in _ = system.offerChecks.withLock { $0.removeValue(forKey: id) } }
    }
}

extension ActorCell {
    /// `offer` for an actor that `mayForward`.
    func offerToForward(_ message: NodePointer) -> Bool {
        let check = system.offerChecks.withLock { [id = ObjectIdentifier(self)] in $0[id] }
        guard check?(message.payload) != false else { return false }
        if header.pointee.runtime.isSupervisor ? offerHere(message) : offerBeforeEndOfMail(message) { return true }
        forwardedKind?.attach(ticket: nil, wait: nil, to: message.payload)
        return false
    }

    /// Also refuses a message that would become a dead letter.
    private func offerBeforeEndOfMail(_ message: NodePointer) -> Bool {
        switch bounded.addBeforeEndOfMail(message, for: self) {
        case .accepted: return true
        case .ended: return false
        case .full, .overflowed, .displaced:
            publishOverflow()
            return false
        }
    }
}
