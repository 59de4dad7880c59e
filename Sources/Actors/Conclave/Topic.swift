internal import Synchronization

/// Events from any number of publishers for any number of subscribers: actors, and tasks that iterate.
///
/// ```swift
/// let bonuses = Topic<Int>()
/// bonuses.subscribe(alice) { .deposit($0) }
/// bonuses.publish(3)
/// ```
///
/// Each subscriber gets the events of one publisher in the order published. `publish` never waits. An event goes to an
/// actor's mailbox, subject to its capacity, or into the buffer of a sequence.
public final class Topic<Event: Sendable>: @unchecked Sendable {
    // SAFETY: the variables are only accessed under `lock`, so they need no exclusivity checks.

    private let lock = SpinLock()
    @exclusivity(unchecked) private var entries = OrderedEntries<Subscriber>()
    private var index = SubscriptionIndex()
    private let missed = MissedEvents()
    /// How many subscriptions belong to no known key. Two of those may lead to the same key.
    @exclusivity(unchecked) private var unownedCount = 0
    private var isFinished = false
    /// Lets publishers skip making an event when there are no subscribers.
    private let subscribers = Atomic<Int>(0)
    private let whenFreed: (@Sendable () -> Void)?
    /// This topic, while it has subscribers and `whenFreed`.
    private var kept: Topic?

    /// A topic without subscribers.
    public init() { whenFreed = nil }

    /// Makes a topic that lives as long as it has subscribers.
    init(whenFreed: @escaping @Sendable () -> Void) { self.whenFreed = whenFreed }

    deinit {
        whenFreed?()
        // Actors may outlive the topic.
        for subscriber in entries.all { subscriber.actor?.watch.cancel() }
        // Avoids recursive release, because a subscriber's closure may own another topic.
        ThreadState.current.release(entries) { entries = OrderedEntries() }
    }

    /// Delivers `event` to all current subscribers.
    public func publish(_ event: Event) {
        defer { recordIfMissed(event) }
        guard hasSubscribers, !ThreadState.current.isDiscarding else { return }
        let (current, mayOverlap) = snapshot
        withUnsafePointer(to: event) { event in
            if mayOverlap {
                for delivery in current.prepare(event, mayOverlap: true) { delivery.send() }
            } else {
                for subscriber in current { subscriber.deliver(event) }
            }
        }
    }

    /// Like `publish`, but waits for room in the mailbox of each subscribed actor, so the slowest one sets the pace.
    ///
    /// ```swift
    /// for amount in amounts { try await bonuses.publishWhenRoom(amount) }
    /// ```
    ///
    /// It follows the rules of `Group.broadcastWhenRoom`. It does not wait for a task that iterates over `events`.
    nonisolated(nonsending) public func publishWhenRoom(_ event: Event) async throws {
        let (current, mayOverlap) = snapshot
        recordIfMissed(event)
        try await Delivery.sendWhenRoom(withUnsafePointer(to: event) { current.prepare($0, mayOverlap: mayOverlap) })
    }

    @inline(__always)
    private func recordIfMissed(_ event: Event) {
        if !missed.isEmpty { withUnsafePointer(to: event) { missed.record($0) } }
    }

    private var snapshot: (subscribers: OrderedEntries<Subscriber>.All, mayOverlap: Bool) {
        lock.withLock { (entries.all, unownedCount > 1) }
    }

    /// The number of subscribed actors, sequences and handlers.
    public var subscriberCount: Int { lock.withLock { entries.count } }

    /// Acquiring: pairs with the releasing stores of the count.
    var hasSubscribers: Bool { subscribers.load(ordering: .acquiring) > 0 }

    // MARK: Actors

    /// Sends `actor` a message for each event from now on, until the actor ends or `unsubscribe` is called.
    ///
    /// Each call adds a subscription, so an actor may have several filters. After a restart, its new subscriptions
    /// replace those of the earlier incarnation, so it may subscribe in `started`. Ignores ended actors. A reference
    /// from `ActorRef.mapping` may also replace earlier ones: see there.
    ///
    /// The subscription of a keyed actor belongs to its key, and outlasts idle stops. To subscribe a key from outside,
    /// pass its `KeyedActors`, and return `.to(key, message)`. <doc:PatternRules> has the rules for both.
    ///
    /// - Parameters:
    ///   - actor: receives the messages.
    ///   - message: makes the message, on the publisher's thread; nil skips the event.
    @inlinable
    public func subscribe<Message>(
        _ actor: ActorRef<Message>,
        _ message: @escaping @Sendable (Event) -> sending Message?
    ) {
        add(actor) { membership in
            let deliver: Subscriber.Deliver = { event in
                if let message = message(event.assumingMemoryBound(to: Event.self).pointee) { membership.send(message) }
            }
            let prepare: Subscriber.Prepare = { event, needsKey in
                guard let message = message(event.assumingMemoryBound(to: Event.self).pointee) else { return nil }
                var delivery = Delivery(to: membership, Delivery.nodeMaker(message))
                if needsKey { delivery.findKey(of: message) }
                return delivery
            }
            return (deliver, prepare)
        }
    }

    @usableFromInline
    func add<Message>(_ actor: ActorRef<Message>, _ make: (Membership) -> (Subscriber.Deliver, Subscriber.Prepare)) {
        if actor.cell.isKnownToHaveEnded || ThreadState.current.isDiscarding { return }
        let actor = actor.asMember
        let hasKeys = actor.cell.mapping == nil && Message.self is any ForwardedMessage.Type
        let cell = hasKeys ? actor.cell.callingKey : actor.cell
        let identity = Identity()
        let id = ObjectIdentifier(identity)
        // The watch retains the identity, so that a late call cannot remove another subscriber.
        let membership = Membership(actor) { [weak self, identity] in self?.actorEnded(identity, cell) }
        let (deliver, prepare) = make(membership)
        let origin = SubscriptionIndex.Origin(subscribing: cell ?? actor.cell)
        let subscribed = Subscriber.Actor(watch: membership.watch, cell: cell, id: id, prepare: prepare, origin: origin)
        set(Subscriber(actor: subscribed, deliver: deliver), id) { index in
            cell.map { index.add(id, of: $0, origin) } ?? []
        }
        membership.watch.begin()
    }

    private func actorEnded(_ identity: Identity, _ cell: ActorCell?) {
        let id = ObjectIdentifier(identity)
        let ended = lock.withLock { entries[id] }?.actor
        set(nil, id) { index in
            if let cell { index.remove(id, of: cell) }
            return []
        }
        // Acquiring: see `markTerminated`. A key's watch also ends while its target runs.
        guard let ended, case let actor = ended.watch.target.resolved,
            actor.header.pointee.isTerminated.load(ordering: .acquiring), case .shutdown = actor.exitReason
        else { return }
        missed.add(actor, keeping: self) { [prepare = ended.prepare] in prepare($0, false) != nil }
    }

    /// Ends the actor's subscriptions, though it may still receive events that were already published.
    ///
    /// If a keyed actor passes its own `KeyedActors`, only its key's subscription ends. Otherwise those of all keys do.
    public func unsubscribe<Message>(_ actor: ActorRef<Message>) {
        if ThreadState.current.isDiscarding { return }
        let key = actor.cell.callingKey
        if key == nil, Message.self is any ForwardedMessage.Type {
            for subscriber in snapshot.subscribers.compactMap(\.actor) where subscriber.watch.target === actor.cell {
                set(nil, subscriber.id) { index in subscriber.cell.map { index.removeAll(of: $0) } ?? [] }
            }
        }
        let cell = key ?? actor.asMember.cell
        set(nil, ObjectIdentifier(cell)) { $0.removeAll(of: cell) }
    }

    // MARK: Tasks

    /// Returns a sequence of future events for one task to iterate.
    ///
    /// ```swift
    /// for await bonus in bonuses.events(limit: 100) { print(bonus) }
    /// ```
    ///
    /// The sequence ends when the task is cancelled, or once `finish` has been called.
    ///
    /// - Parameter limit: the maximum number of waiting events. Beyond it the oldest are dropped and counted.
    ///   Unlimited by default, so a task that cannot keep up uses ever more memory.
    public func events(limit: Int = .max) -> TopicEvents<Event> {
        precondition(limit > 0, "the limit of a sequence of events must be at least 1")
        let (stream, continuation) = AsyncStream.makeStream(of: Event.self, bufferingPolicy: .bufferingNewest(limit))
        let buffer = EventBuffer()
        let id = ObjectIdentifier(buffer)
        let subscriber = Subscriber(finish: { continuation.finish() }) { event in
            guard buffer.admit() else { return }
            let result = continuation.yield(event.assumingMemoryBound(to: Event.self).pointee)
            if case .dropped = result { buffer.recordDropped() }
        }
        set(subscriber, id)
        // Retains `buffer` until the end of the subscription, so that its identity stays unique.
        continuation.onTermination = { [weak self, buffer] termination in
            self?.set(nil, id)
            if termination == .cancelled, let reader = buffer.reader, reader.isMailEnding {
                self?.missed.add(reader, keeping: self)
            }
        }
        // Check after adding the subscriber, because an earlier `finish` could not have ended this sequence.
        if lock.withLock({ isFinished }) { continuation.finish() }
        return TopicEvents(stream: stream, buffer: buffer)
    }

    /// Ends all current and future sequences after any events they have buffered, without affecting actors.
    public func finish() {
        lock.withLock { isFinished = true }
        for subscriber in snapshot.subscribers { subscriber.finish?() }
    }

    // MARK: Within the library

    /// Calls `handler` on the publisher's thread for each event while the topic lives.
    package func observe(_ handler: @escaping @Sendable (Event) -> Void) {
        // The handler retains this object, so that its identifier is not reused.
        let identity = Identity()
        let subscriber = Subscriber(deliver: { event in
            withExtendedLifetime(identity) { handler(event.assumingMemoryBound(to: Event.self).pointee) }
        })
        set(subscriber, ObjectIdentifier(identity))
    }

    /// Adds or replaces a subscriber, or removes it if `subscriber` is nil.
    ///
    /// - Parameter updateIndex: returns the subscriptions to remove in the same step.
    private func set(
        _ subscriber: Subscriber?,
        _ id: ObjectIdentifier,
        updateIndex: (inout SubscriptionIndex) -> [ObjectIdentifier] = { _ in [] }
    ) {
        lock.lock()
        var removed = updateIndex(&index).map { entries.remove($0) }
        if let subscriber {
            removed.append(entries.set(subscriber, for: id))
        } else {
            removed.append(entries.remove(id))
        }
        if subscriber?.isUnowned == true { unownedCount += 1 }
        unownedCount -= removed.count { $0?.isUnowned == true }
        subscribers.store(entries.count, ordering: .releasing)
        // The caller has a reference too, so this frees nothing under the lock.
        if whenFreed != nil { kept = entries.count > 0 ? self : nil }
        lock.unlock()
        for subscriber in removed { subscriber?.actor?.watch.cancel() }
    }
}

/// A topic's events as a sequence.
public struct TopicEvents<Event: Sendable>: AsyncSequence, Sendable {
    fileprivate let stream: AsyncStream<Event>
    let buffer: EventBuffer

    /// Events that were dropped because the buffer was full.
    public var droppedCount: Int { buffer.droppedCount }

    /// Returns an iterator that continues where the previous iterator stopped.
    public func makeAsyncIterator() -> AsyncStream<Event>.Iterator { stream.makeAsyncIterator() }
}

/// Identifies a subscription.
private final class Identity: Sendable {}
