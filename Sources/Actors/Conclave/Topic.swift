internal import Synchronization

/// Events from any number of publishers for any number of subscribers: actors, and tasks that iterate.
///
/// ```swift
/// let bonuses = Topic<Int>()
/// bonuses.subscribe(alice) { .deposit($0) }
/// bonuses.publish(3)
/// ```
///
/// Each subscriber gets the events of one publisher in the order published. Publishing never waits. An event goes to an
/// actor's mailbox, subject to its capacity, or into the limited buffer of a sequence.
public final class Topic<Event: Sendable>: @unchecked Sendable {
    // SAFETY: the variables are only accessed under `lock`.

    private enum Subscriber {
        case actor(watch: Watch, deliver: @Sendable (Event) -> Void)
        case sequence(AsyncStream<Event>.Continuation, dropped: DroppedCount)
        case handler(@Sendable (Event) -> Void)
    }

    private let lock = SpinLock()
    private var entries = OrderedEntries<Subscriber>()
    private var mapped = MappedMembers()
    private var isFinished = false
    /// Lets publishers skip making an event when there are no subscribers.
    private let subscribers = Atomic<Int>(0)

    /// A topic without subscribers.
    public init() {}

    deinit {
        // Actors may outlive the topic.
        for case .actor(let watch, _) in entries.all { watch.cancel() }
        // Avoids recursive release, because a subscriber's closure may own another topic.
        ThreadState.current.release(entries) { entries = OrderedEntries() }
    }

    /// Delivers `event` to all current subscribers.
    public func publish(_ event: Event) {
        guard hasSubscribers, !ThreadState.current.isDiscarding else { return }
        for subscriber in lock.withLock({ entries }).all {
            switch subscriber {
            case .actor(_, let deliver), .handler(let deliver): deliver(event)
            case .sequence(let continuation, let dropped):
                if case .dropped = continuation.yield(event) { dropped.up() }
            }
        }
    }

    /// The number of subscribed actors, sequences and handlers.
    public var subscriberCount: Int { lock.withLock { entries.count } }

    /// Acquiring: pairs with the releasing stores of the count.
    var hasSubscribers: Bool { subscribers.load(ordering: .acquiring) > 0 }

    // MARK: Actors

    /// Sends `actor` a message for each event from now on, until the actor ends or `unsubscribe` is called.
    ///
    /// A second subscription replaces the first, so an actor may subscribe in `started`. Ignores ended actors. A
    /// reference from `ActorRef.mapping` may also replace earlier ones: see there.
    ///
    /// - Parameters:
    ///   - actor: receives the messages.
    ///   - message: makes the message, on the publisher's thread; nil skips the event.
    public func subscribe<Message>(
        _ actor: ActorRef<Message>,
        _ message: @escaping @Sendable (Event) -> sending Message?
    ) {
        if actor.cell.isKnownToHaveEnded || ThreadState.current.isDiscarding { return }
        let watch = CallbackWatch(target: actor.cell, comesFirst: true) { [weak self, unowned cell = actor.cell] _ in
            self?.set(nil, ObjectIdentifier(cell)) { mapped in
                mapped.remove(cell)
                return []
            }
        }
        let subscriber = Subscriber.actor(watch: watch) { if let message = message($0) { actor.send(message) } }
        set(subscriber, ObjectIdentifier(actor.cell)) { $0.add(actor.cell) }
        watch.begin()
    }

    /// Ends a subscription, though the actor may still receive events that were already published.
    public func unsubscribe<Message>(_ actor: ActorRef<Message>) {
        if ThreadState.current.isDiscarding { return }
        set(nil, ObjectIdentifier(actor.cell)) { mapped in
            mapped.remove(actor.cell)
            return mapped.removeOlder(than: actor.cell)
        }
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
    public func events(limit: Int = 1024) -> TopicEvents<Event> {
        precondition(limit > 0, "the limit of a sequence of events must be at least 1")
        let (stream, continuation) = AsyncStream.makeStream(of: Event.self, bufferingPolicy: .bufferingNewest(limit))
        let dropped = DroppedCount()
        let id = ObjectIdentifier(dropped)
        set(.sequence(continuation, dropped: dropped), id)
        // Retains `dropped` until the end of the subscription, so that its identity stays unique.
        continuation.onTermination = { [weak self, dropped] _ in
            withExtendedLifetime(dropped) { self?.set(nil, id) }
        }
        // Check after adding the subscriber, because an earlier `finish` could not have ended this sequence.
        if lock.withLock({ isFinished }) { continuation.finish() }
        return TopicEvents(stream: stream, dropped: dropped)
    }

    /// Ends all current and future sequences after any events they have buffered, without affecting actors.
    public func finish() {
        lock.withLock { isFinished = true }
        for case .sequence(let continuation, _) in lock.withLock({ entries }).all { continuation.finish() }
    }

    // MARK: Within the library

    /// Calls `handler` on the publisher's thread for each event while the topic lives.
    package func observe(_ handler: @escaping @Sendable (Event) -> Void) {
        // The handler retains this object, so that its identifier is not reused.
        let identity = DroppedCount()
        set(.handler { event in withExtendedLifetime(identity) { handler(event) } }, ObjectIdentifier(identity))
    }

    /// Adds or replaces a subscriber, or removes it if `subscriber` is nil.
    ///
    /// - Parameter updateMapped: returns the mapped references to remove in the same step.
    private func set(
        _ subscriber: Subscriber?,
        _ id: ObjectIdentifier,
        updateMapped: (inout MappedMembers) -> [ActorCell] = { _ in [] }
    ) {
        lock.lock()
        var removed = updateMapped(&mapped).map { entries.remove(ObjectIdentifier($0)) }
        if let subscriber {
            removed.append(entries.set(subscriber, for: id))
        } else {
            removed.append(entries.remove(id))
        }
        subscribers.store(entries.count, ordering: .releasing)
        lock.unlock()
        for case .actor(let watch, _) in removed { watch.cancel() }
    }
}

/// A topic's events as a sequence.
public struct TopicEvents<Event: Sendable>: AsyncSequence, Sendable {
    fileprivate let stream: AsyncStream<Event>
    fileprivate let dropped: DroppedCount

    /// Events that were dropped because the buffer was full.
    public var droppedCount: Int { dropped.value }

    /// Returns an iterator that continues where the previous iterator stopped.
    public func makeAsyncIterator() -> AsyncStream<Event>.Iterator { stream.makeAsyncIterator() }
}

/// Counts a sequence's dropped events. The object also identifies the subscription.
private final class DroppedCount: Sendable {
    private let count = Atomic<Int>(0)
    var value: Int { count.load(ordering: .relaxed) }
    func up() { count.add(1, ordering: .relaxed) }
}
