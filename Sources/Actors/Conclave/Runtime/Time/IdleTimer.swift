extension Context {
    /// Sends this actor a message once it has been idle for `delay`, restarting the wait with each new message.
    ///
    /// ```swift
    /// func restartIdleLimit(_ context: borrowing Context<Message>) {
    ///     context.receiveTimeout(after: .seconds(60)) { .idle }
    /// }
    /// ```
    ///
    /// Only messages sent to the actor restart the wait, not timers, replies, DOWNs, closures of `ActorRef.run` or
    /// this message.
    ///
    /// The actor is not idle while a handler or hook runs or awaits, or while an ask holds its mailbox. A second call
    /// replaces the first. The timeout ends with the incarnation.
    ///
    /// Bytes that arrive on a TCP connection do not restart the wait. To drop only idle clients, call this method again
    /// in `bytesReceived`.
    @inlinable
    public func receiveTimeout(after delay: Duration, send message: @escaping () -> Message) {
        startIdleTimer(after: delay, messageWriter { message() })
    }

    @usableFromInline
    func startIdleTimer(after delay: Duration, _ write: @escaping MessageWriter<Void>) {
        call { cell in
            cell.sideTable?.activities.idleTimer?.cancel()
            let timer = IdleTimer(target: cell, delay: delay, write)
            cell.ensureSideTable().activities.idleTimer = timer
            incarnation.pointee.recordsActivity = true
            timer.recordActivity()
            timer.pause()
        }
    }

    /// Cancels `receiveTimeout` and discards its message, even if it is already in the mailbox.
    public func cancelReceiveTimeout() { call { $0.sideTable?.activities.idleTimer?.cancel() } }
}

/// A message does not move this timer. When it fires, the actor checks how long it has been idle.
final class IdleTimer: TimerEntry, @unchecked Sendable {
    // SAFETY: only the owning actor uses the variables, and `deinit`. So they need no exclusivity checks.
    private let target: ActorCell
    private let delay: UInt64
    @exclusivity(unchecked) private var writer: OwnedWriter<Void>
    @exclusivity(unchecked) private var idleAt: UInt64 = 0
    /// When the actor became busy; nil while it is idle.
    @exclusivity(unchecked) private var pausedAt: UInt64?
    /// Whether the timer is in the heap, or its signal in the mailbox.
    @exclusivity(unchecked) private var isArmed = false

    fileprivate init(target: ActorCell, delay: Duration, _ write: @escaping MessageWriter<Void>) {
        self.target = target
        self.delay = max(1, delay.nanoseconds)
        writer = OwnedWriter(write)
        super.init()
        timerShard = target.withTimers { $0.shardOfCaller }
    }

    deinit { writer.release() }

    override func fire() { target.deliver(receive) }

    func recordActivity() {
        let now = target.now
        idleAt = now.addingWithoutOverflow(delay)
        pausedAt = target.isInHold ? now : nil
        if !exchange(&isArmed, with: true) { target.withTimers { $0.add(self, deadline: idleAt) } }
    }

    func pause() { if pausedAt == nil { pausedAt = target.now } }

    /// Extends the wait by the time for which the actor was busy, unless a hold keeps it busy.
    func resume() {
        guard !target.isInHold, let start = pausedAt.take() else { return }
        idleAt = idleAt.addingWithoutOverflow(target.now - start)
    }

    /// Requires that this is the actor's current timer.
    func cancel() {
        target.withTimers { $0.cancel(self) }
        target.sideTable?.activities.idleTimer = nil
        target.incarnation.pointee.recordsActivity = false
        writer.release()
    }

    private func receive(at destination: UnsafeMutableRawPointer) -> Bool {
        guard target.sideTable?.activities.idleTimer === self, let write = writer.write else { return false }
        resume()
        guard target.now >= idleAt else {
            target.withTimers { $0.add(self, deadline: idleAt) }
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
    func recordActivity(_ messages: inout Int) {
        pointee.messageCount &+= messages
        if pointee.recordsActivity, messages > 0 { tellIdleTimer() }
        messages = 0
    }

    @usableFromInline @inline(never)
    func tellIdleTimer() { pointee.cell.sideTable?.activities.idleTimer?.recordActivity() }

    /// Called before code that may not restart the idle timer's wait, and whose time is not idle time.
    @inlinable @inline(__always)
    func pauseIdleTimer() { if pointee.recordsActivity { tellIdleTimer(isBusy: true) } }

    /// Called after such code has returned.
    @inlinable @inline(__always)
    func resumeIdleTimer() { if pointee.recordsActivity { tellIdleTimer(isBusy: false) } }

    @usableFromInline @inline(never)
    func tellIdleTimer(isBusy: Bool) {
        guard let timer = pointee.cell.sideTable?.activities.idleTimer else { return }
        if isBusy { timer.pause() } else { timer.resume() }
    }
}
