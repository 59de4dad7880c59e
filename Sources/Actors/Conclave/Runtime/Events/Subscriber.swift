/// An actor, a sequence or a handler that receives the events of a topic.
///
/// Not generic, so that publishing looks up no metadata. SAFETY: each closure gets the address of its topic's event.
@usableFromInline
final class Subscriber: Sendable {
    @usableFromInline typealias Deliver = @Sendable (UnsafeRawPointer) -> Void
    /// Like `Deliver`, but leaves the sending to the caller. The second argument asks for the delivery's key.
    @usableFromInline typealias Prepare = @Sendable (UnsafeRawPointer, Bool) -> Delivery?

    struct Actor {
        let watch: Watch
        /// The reference that has subscribed, or the actor of the key that it stands for. Nil if the key is unknown.
        let cell: ActorCell?
        let id: ObjectIdentifier
        let prepare: Prepare
        /// Keeps the actor that has subscribed, so that it is not released under the topic's lock.
        let origin: SubscriptionIndex.Origin
    }

    let actor: Actor?
    /// Ends a sequence.
    let finish: (@Sendable () -> Void)?
    let deliver: Deliver

    init(actor: Actor? = nil, finish: (@Sendable () -> Void)? = nil, deliver: @escaping Deliver) {
        self.actor = actor
        self.finish = finish
        self.deliver = deliver
    }

    /// Whether it subscribes a key that only its messages name.
    var isUnowned: Bool { actor != nil && actor?.cell == nil }
}

extension OrderedEntries<Subscriber>.All {
    /// Returns the messages for actors, and delivers the event to the other subscribers.
    ///
    /// Never inlined: a task may resume on another thread, and the compiler must not reuse the old thread's state.
    /// - Parameter mayOverlap: two subscriptions may lead to one key, which then gets only the later message.
    @inline(never)
    func prepare(_ event: UnsafeRawPointer, mayOverlap: Bool) -> [Delivery] {
        var deliveries: [Delivery] = []
        var places: [KeyID: Int] = [:]
        for subscriber in self {
            guard let prepare = subscriber.actor?.prepare else {
                if !ThreadState.current.isDiscarding { subscriber.deliver(event) }
                continue
            }
            guard let delivery = prepare(event, mayOverlap && subscriber.isUnowned) else { continue }
            if let place = delivery.key.flatMap({ places[$0] }) {
                deliveries[place] = delivery
            } else {
                if let key = delivery.key { places[key] = deliveries.count }
                deliveries.append(delivery)
            }
        }
        return deliveries
    }
}
