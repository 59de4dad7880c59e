// Lets `sendWhenRoom` wait for the mailbox of a child, if a supervisor forwards the message there.

internal import Synchronization

/// Travels with a forwarded message. Its sender waits until the ticket is released, however that happens.
@usableFromInline
package final class CapacityTicket: Sendable {
    typealias Wait = AsyncThrowingStream<Never, any Error>

    private let wait: Wait.Continuation?
    /// The capacity that `offer` has taken, instead of a sender that waits. See `ActorRef.checkOffers`.
    let reservation: (any AnyObject & Sendable)?

    init(_ wait: Wait.Continuation) {
        self.wait = wait
        reservation = nil
    }

    init(reservation: any AnyObject & Sendable) {
        wait = nil
        self.reservation = reservation
    }

    deinit { wait?.finish() }

    /// Makes `sendWhenRoom` throw, because its message is refused.
    package func fail(_ error: any Error) { wait?.finish(throwing: error) }
}

/// A message that a supervisor passes on to a child.
@usableFromInline
protocol ForwardedMessage {
    /// Adds the ticket of `sendWhenRoom`, or a `wait`, which the supervisor puts into the envelope for the child.
    ///
    /// - Parameter message: an initialised value of this type, which only the caller uses.
    static func attach(ticket: CapacityTicket?, wait: HandlerWait?, to message: UnsafeMutableRawPointer)
}

extension ActorCell {
    /// A cheap test, which spares other actors a cast or a lock.
    var mayForward: Bool { header.pointee.runtime.isSupervisor || lane?.issuesTickets.load(ordering: .relaxed) == true }

    /// The type of this actor's messages, if it forwards them.
    var forwardedKind: (any ForwardedMessage.Type)? {
        mayForward ? header.pointee.runtime.messageType as? any ForwardedMessage.Type : nil
    }

    /// Attaches a ticket if this actor forwards the message. The stream has no elements, and ends with the ticket.
    ///
    /// A descendant of this actor gets no stream. It might wait for its own mailbox, or for this actor, which forwards
    /// nothing while it waits for its children to stop.
    func attachCapacityTicket(to message: NodePointer) -> CapacityTicket.Wait? {
        guard let kind = forwardedKind else { return nil }
        let (wait, end) = CapacityTicket.Wait.makeStream()
        kind.attach(ticket: CapacityTicket(end), wait: nil, to: message.payload)
        var caller = HandlerTask.current?.actor
        while let cell = caller {
            if cell === self { return nil }
            caller = cell.parent
        }
        return wait
    }
}
