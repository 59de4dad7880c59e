extension Context {
    /// Sends this actor a message once it has been idle for `delay`, restarting the wait with each new message.
    ///
    /// Only messages sent to the actor count, not timers, replies, DOWNs or this message. A second call replaces the
    /// first. The timeout ends with the incarnation.
    public func receiveTimeout(after delay: Duration, send message: @escaping () -> Message) {
        call { cell in
            cell.relations?.idleTimer?.cancel()
            let timer = IdleTimer(target: cell, delay: delay, messageWriter { message() })
            cell.require().idleTimer = timer
            incarnation.pointee.notesActivity = true
            timer.noteActivity()
        }
    }

    /// Cancels `receiveTimeout` and discards its message, even if it is already in the mailbox.
    public func cancelReceiveTimeout() { call { $0.relations?.idleTimer?.cancel() } }
}

/// A message does not move this timer. When it fires, the actor checks how long it has been idle.
final class IdleTimer: TimerEntry, @unchecked Sendable {
    // SAFETY: only the owning actor uses the variables, and `deinit`.
    private let target: ActorCell
    private let delay: UInt64
    private var write: MessageWriter<Void>?
    private var idleAt: UInt64 = 0
    /// Whether the timer is in the heap, or its signal in the mailbox.
    private var isArmed = false

    fileprivate init(target: ActorCell, delay: Duration, _ write: @escaping MessageWriter<Void>) {
        self.target = target
        self.delay = max(1, delay.nanoseconds)
        self.write = write
    }

    deinit { ThreadState.current.release(write as Any) { write = nil } }

    override func fire() { target.deliver(receive) }

    func noteActivity() {
        idleAt = target.system.timers.now.addingWithoutOverflow(delay)
        if !exchange(&isArmed, with: true) { target.system.timers.add(self, deadline: idleAt) }
    }

    /// Requires that this is the actor's current timer.
    func cancel() {
        target.system.timers.cancel(self)
        target.relations?.idleTimer = nil
        target.incarnation.pointee.notesActivity = false
    }

    private func receive(at destination: UnsafeMutableRawPointer) -> Bool {
        guard target.relations?.idleTimer === self, let write else { return false }
        guard target.system.timers.now >= idleAt else {
            target.system.timers.add(self, deadline: idleAt)
            return false
        }
        isArmed = false
        write((), destination)
        return true
    }
}

extension IncarnationPointer {
    /// Counts the messages received since the last call, and notifies the idle timer, if any.
    @inlinable @inline(__always)
    func noteActivity(_ messages: inout Int) {
        pointee.messageCount &+= messages
        if pointee.notesActivity, messages > 0 { tellIdleTimer() }
        messages = 0
    }

    @usableFromInline @inline(never)
    func tellIdleTimer() { pointee.cell.relations?.idleTimer?.noteActivity() }
}
