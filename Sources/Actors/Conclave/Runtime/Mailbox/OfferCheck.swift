// Lets `offer` refuse a message at the call, if the receiver would forward it to a key that has no capacity.

internal import Synchronization

/// Attaches a ticket to the message at this address, or returns false.
typealias OfferCheck = @Sendable (UnsafeMutableRawPointer) -> Bool

extension ActorCell {
    /// `offer` for an actor that `mayForward`.
    func offerToForward(_ message: NodePointer) -> Bool {
        let check = system.offerChecks.withLock { [id = ObjectIdentifier(self)] in $0[id] }
        guard check?(message.payload) != false else { return false }
        if header.pointee.runtime.isSupervisor ? offerHere(message) : offerBeforeEndOfMail(message) { return true }
        forwardedKind?.attach(ticket: nil, wait: nil, to: message.payload)
        return false
    }

    /// Offers a message, and also refuses it if it would become a dead letter.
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
