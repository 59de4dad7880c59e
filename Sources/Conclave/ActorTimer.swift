internal import Synchronization

/// A timer that `Context.after` or `Context.every` started, for `Context.cancel`.
public struct ActorTimer: @unchecked Sendable {
    // SAFETY: the timer is only acted on by its own actor's context.
    let timer: AnyMessageTimer
}

/// The part of a timer that does not depend on the message type.
class AnyMessageTimer: @unchecked Sendable {
    // SAFETY: the flags are atomic. `entry` is written before the first start. After that it belongs to the owning
    // actor, like `place`.
    let target: ActorCell
    /// Nanoseconds between two messages; nil for a single message.
    fileprivate let interval: UInt64?
    fileprivate var entry: TimerEntry?
    fileprivate let isCancelled = Atomic<Bool>(false)
    /// A message is in the mailbox and has not been received.
    fileprivate let isWaiting = Atomic<Bool>(false)
    fileprivate var place: WaitingLine<AnyMessageTimer>.Ticket = 0

    fileprivate init(target: ActorCell, interval: Duration?) {
        self.target = target
        self.interval = interval.map { max(1, $0.nanoseconds) }
    }

    /// Removes the timer from its actor, because it will not fire again.
    func leave() { _ = target.relations?.timers.leave(place) }

    /// No message is received after this. Called by the owning actor.
    func cancel() {
        isCancelled.store(true, ordering: .sequentiallyConsistent)
        if let entry { target.system.timers.cancel(entry) }
        entry = nil
    }
}

final class MessageTimer<Message>: AnyMessageTimer, @unchecked Sendable {
    // SAFETY: see the superclass. `makeMessage` is only called by the owning actor and changes only in `deinit`.
    private var makeMessage: (() -> Message)?

    init(target: ActorCell, interval: Duration?, makeMessage: @escaping () -> Message) {
        self.makeMessage = makeMessage
        super.init(target: target, interval: interval)
    }

    /// Avoids recursive release, because the closure may own another timer.
    deinit { ThreadState.current.release(makeMessage as Any) { makeMessage = nil } }

    func start(after delay: Duration) {
        let entry = TimerCallback { [self] entry in fire(entry) }
        self.entry = entry
        place = target.require().timers.join(self)
        let timers = target.system.timers
        timers.add(entry, deadline: timers.deadline(after: delay))
    }

    /// Called on the time source's thread.
    private func fire(_ entry: TimerEntry) {
        // Sequentially consistent: see below. A cancelled timer must not return to the heap.
        if isCancelled.load(ordering: .sequentiallyConsistent) { return }
        // Relaxed: if a stale value skips this tick, the message that is already waiting stands in for it.
        if !isWaiting.exchange(true, ordering: .relaxed) { target.deliver(TimerSignal(timer: self)) }
        guard let interval else { return }
        let timers = target.system.timers
        // The timer may fire early: a system that ends fires all remaining timers.
        let now = max(timers.now, entry.deadline)
        let late = now - entry.deadline
        timers.add(entry, deadline: entry.deadline + interval * (1 + late / interval))
        // Sequentially consistent: a `cancel` that did not find the entry in the heap has already set the flag.
        if isCancelled.load(ordering: .sequentiallyConsistent) { timers.cancel(entry) }
    }

    fileprivate func receive(at destination: UnsafeMutableRawPointer) -> Bool {
        isWaiting.store(false, ordering: .relaxed)
        guard !isCancelled.load(ordering: .relaxed), let makeMessage else { return false }
        if interval == nil {
            entry = nil
            leave()
        }
        destination.bindMemory(to: Message.self, capacity: 1).initialize(to: makeMessage())
        return true
    }
}

private final class TimerSignal<Message>: Signal {
    private let timer: MessageTimer<Message>

    init(timer: MessageTimer<Message>) { self.timer = timer }

    override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool { timer.receive(at: destination) }
}
