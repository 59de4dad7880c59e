internal import Synchronization

/// The messages that the actors of one key have left. It passes from each actor to its successor.
///
/// A key that keeps failing has a successor for each few messages. So no step here depends on how many wait.
final class KeyedBacklog: @unchecked Sendable {
    // SAFETY: an actor uses the variables when it ends, and its parent between that end and the successor's start.

    /// Nil while an actor has the messages.
    private var queue: BoundedQueue?
    private let actor = Guarded<ActorCell?>(nil)
    /// The asks of running and of stopping keys that these messages belong to. See `KeyedSchedule.recordDemand`.
    private var awaited = Ring<KeyedAsk>()
    private var urgent = Ring<KeyedAsk>()
    /// Nil unless the key's last start has failed. `since` is the time of the first failure in a row, in nanoseconds.
    var failedStarts: (since: UInt64, delays: BackoffHistory)?

    /// Messages are left only if the parent's code was abandoned. Releasing a long line at once would recurse.
    deinit { while queue?.takeOldestOfBacklog() != nil {} }

    /// The actor that has the messages now. Any thread may read it.
    var holder: ActorCell? { actor.withLock { $0 } }

    var count: Int { queue.map { $0.count + $0.waiters.count } ?? 0 }

    var oldest: NodePointer? { queue?.first ?? queue?.waiters.first?.message }

    var hasOnlyAsks: Bool {
        // Relaxed: no other thread has these nodes.
        var node = queue?.first
        while let message = node {
            guard message.pointee.isKeyedAsk else { return false }
            node = NodePointer(bitPattern: message.pointee.next.load(ordering: .relaxed))
        }
        guard let last = queue?.waiters.last else { return true }
        return sequence(first: last, next: \.previous).allSatisfy { $0.message?.pointee.isKeyedAsk == true }
    }

    /// Takes the result of `BoundedLane.takeBacklog`.
    func keep(_ left: BoundedQueue, added: [NodePointer], of ended: ActorCell) {
        queue = left
        actor.withLock { $0 = nil }
        let parent = ended.parent.map { ObjectIdentifier($0) }
        for node in added where node.pointee.hasEnvelope {
            node.envelope.pointee.wait?.follow(self)
            guard let ask = node.envelope.pointee.cause, let origin = ask.origin, origin.parent == parent else {
                continue
            }
            if origin.isStopping { urgent.append(ask) } else { awaited.append(ask) }
        }
    }

    func takeOldest() -> KeyedParcel? {
        queue?.takeOldestOfBacklog().map { KeyedParcel(node: $0.node, ticket: $0.ticket) }
    }

    /// The successor has not started, so it awaits nothing, and no request closes a cycle.
    func pass(to successor: ActorCell) {
        guard let queue = queue.take() else { return }
        successor.countInheritedWaits()
        actor.withLock { $0 = successor }
        successor.bounded.inherit(queue, for: successor)
    }

    /// The most urgent of the keys that still wait for these messages.
    func findDemand() -> KeyedAsk.Origin? {
        while urgent.first?.isOpen == false { _ = urgent.popFirst() }
        while awaited.first?.isOpen == false { _ = awaited.popFirst() }
        return (urgent.first ?? awaited.first)?.origin
    }
}

/// A message on its way to a keyed actor.
struct KeyedParcel {
    let node: NodePointer
    /// With a ticket, the message waits for capacity in a full mailbox, whatever the overflow rule.
    let ticket: CapacityTicket?
}
