extension Context {
    /// Sends this actor a message once it has been idle for `delay`, restarting the wait with each new message.
    ///
    /// Only messages sent to the actor count, not timers, replies, DOWNs or this message. A second call replaces the
    /// first. The timeout ends with the incarnation.
    public func receiveTimeout(after delay: Duration, send message: @escaping () -> Message) {
        call { cell in
            cell.relations?.idleTimer?.cancel()
            let timer = IdleTimer(target: cell, delay: delay, makeMessage: message)
            cell.require().idleTimer = timer
            incarnation.pointee.notesActivity = true
            timer.noteActivity()
        }
    }

    /// Cancels `receiveTimeout` and discards its message, even if it is already in the mailbox.
    public func cancelReceiveTimeout() { call { $0.relations?.idleTimer?.cancel() } }
}

/// The part of an idle timer that does not depend on the message type.
///
/// A message does not move the timer. When the timer fires, it checks how long the actor has been idle.
class AnyIdleTimer: @unchecked Sendable {
    // SAFETY: only the owning actor uses the timer, except for the object in `entry`, which the timer service guards.
    fileprivate let target: ActorCell
    private let delay: UInt64
    private var lastActivity: UInt64 = 0
    /// Whether the timer is in the heap, or its signal in the mailbox.
    private var isArmed = false
    fileprivate private(set) var isCancelled = false
    private var entry: TimerEntry?

    fileprivate init(target: ActorCell, delay: Duration) {
        self.target = target
        self.delay = max(1, delay.nanoseconds)
    }

    /// Sends the actor a signal. The actor then checks whether it has been idle.
    func fire() { fatalError("AnyIdleTimer.fire is abstract") }

    func noteActivity() {
        lastActivity = target.system.timers.now
        if !isArmed { arm() }
    }

    func cancel() {
        isCancelled = true
        if let entry { target.system.timers.cancel(entry) }
        entry = nil
        if target.relations?.idleTimer === self {
            target.relations?.idleTimer = nil
            target.incarnation.pointee.notesActivity = false
        }
    }

    /// Whether the actor has been idle for long enough after the timer has fired. If not, starts the timer again.
    fileprivate func isDue() -> Bool {
        guard !isCancelled else { return false }
        isArmed = false
        entry = nil
        if target.system.timers.now >= deadline { return true }
        arm()
        return false
    }

    private var deadline: UInt64 { lastActivity.addingWithoutOverflow(delay) }

    private func arm() {
        isArmed = true
        let entry = TimerCallback { [self] _ in fire() }
        self.entry = entry
        target.system.timers.add(entry, deadline: deadline)
    }
}

private final class IdleTimer<Message>: AnyIdleTimer, @unchecked Sendable {
    // SAFETY: `makeMessage` is only called by the owning actor and changes only in `deinit`.
    fileprivate private(set) var makeMessage: (() -> Message)?

    init(target: ActorCell, delay: Duration, makeMessage: @escaping () -> Message) {
        self.makeMessage = makeMessage
        super.init(target: target, delay: delay)
    }

    deinit { ThreadState.current.release(makeMessage as Any) { makeMessage = nil } }

    override func fire() { target.deliver(IdleSignal(timer: self)) }
}

private final class IdleSignal<Message>: Signal {
    private let timer: IdleTimer<Message>

    init(timer: IdleTimer<Message>) { self.timer = timer }

    override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
        guard timer.isDue(), let makeMessage = timer.makeMessage else { return false }
        destination.bindMemory(to: Message.self, capacity: 1).initialize(to: makeMessage())
        return true
    }
}

extension IncarnationPointer {
    /// Notifies the idle timer, if any, of messages received since the last call.
    @inlinable @inline(__always)
    func noteActivity(_ messages: inout Int) {
        if pointee.notesActivity, messages > 0 {
            messages = 0
            tellIdleTimer()
        }
    }

    @usableFromInline @inline(never)
    func tellIdleTimer() { pointee.cell.relations?.idleTimer?.noteActivity() }
}
