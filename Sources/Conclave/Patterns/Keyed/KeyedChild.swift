internal import Synchronization

/// A child of `KeyedActors`, and the messages that it did not receive before it ended. Used by the parent.
///
/// An actor closes its bounded mailbox before it notifies its watches, and makes dead letters after that. So each
/// message is received, or taken out of the mailbox by the watch, or refused by the closed mailbox.
final class KeyedChild<Message> {
    /// Filled on the thread where the actor ends.
    private final class Unreceived: Sendable {
        let messages = Guarded<Ring<Transferred<Message>>>(Ring())
    }

    /// This child's position in start order.
    let number: Int
    private(set) var lastMessage: ActorClock.Instant
    private let actor: ActorRef<Message>
    private let lane: BoundedLane
    private let unreceived = Unreceived()
    /// Messages that found the mailbox closed.
    private var refused: Ring<Message> = Ring()

    /// Call this before `Context.monitor`, so that the messages are saved before the DOWN is sent.
    init(_ actor: ActorRef<Message>, number: Int, at now: ActorClock.Instant) {
        guard let lane = actor.cell.lane else { preconditionFailure("\(actor) has no bounded mailbox") }
        self.actor = actor
        self.lane = lane
        self.number = number
        lastMessage = now
        CallbackWatch(target: actor.cell) { [unreceived] _ in
            var waiting = lane.takeMessages()
            while let node = waiting {
                // Relaxed: the nodes were linked under the lane's lock.
                waiting = NodePointer(bitPattern: node.pointee.next.load(ordering: .relaxed))
                let message = Transferred(NodePool.take(Message.self, node))
                unreceived.messages.withLock { $0.append(message) }
            }
        }.begin()
    }

    /// Whether the actor has taken a message out of its mailbox.
    var hasReceived: Bool { lane.hasDelivered }

    func send(_ message: consuming Message, at now: ActorClock.Instant) {
        lastMessage = now
        let node = actor.makeNode(Transferred(consume message).value)
        if actor.cell.sendUnlessEnded(node) != nil { refused.append(NodePool.take(Message.self, node)) }
    }

    /// Returns the oldest message that the actor did not receive. Call this after the actor has ended.
    func takeUnreceived() -> Message? {
        if let message = unreceived.messages.withLock({ $0.popFirst() }) { return .some(message.value) }
        return refused.popFirst()
    }

    func stopUnlessBusy() {
        // Relaxed: a hint, so that signals do not pile up behind a long handler. `IdleEnd` checks again.
        if actor.cell.tail.load(ordering: .relaxed) == CellHeader.idle { actor.cell.deliver(IdleEnd(actor.cell)) }
    }
}

/// Ends the actor that receives it, unless the actor has or expects more work.
private final class IdleEnd: Signal {
    private let cell: ActorCell

    init(_ cell: ActorCell) { self.cell = cell }

    override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
        if cell.relations?.isBusy != true, cell.lane?.isQuiet == true { cell.orderEnd(isFinal: true) }
        return false
    }
}
