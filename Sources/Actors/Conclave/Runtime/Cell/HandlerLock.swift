internal import Synchronization

/// Guards an actor while a task of it exists, because that task may use its `Context` on any thread.
///
/// `Incarnation.call` takes the lock. So does the holder of the scheduling right, except while it runs a job. No thread
/// holds the lock during a handler. Destructors, subscribers and the start of an ended child in a group's restart do
/// run under it, and may call again or trap. So the lock knows its owner.
struct HandlerLock {
    /// SAFETY: not retained. Each user of the lock keeps the actor alive.
    fileprivate let sideTable: Unmanaged<CellSideTable>

    /// Returns false if `thread` already has the lock.
    @discardableResult
    func acquire(_ thread: ThreadPointer) -> Bool {
        if isHeld(by: thread) { return false }
        var pause = Pause()
        while !tryAcquire(thread) { pause.wait() }
        return true
    }

    func tryAcquire(_ thread: ThreadPointer) -> Bool {
        // Acquiring: this thread sees what the last owner wrote.
        let owner = UInt(bitPattern: thread)
        let isAcquired = sideTable._withUnsafeGuaranteedRef {
            $0.lockOwner.compareExchange(expected: 0, desired: owner, ordering: .acquiring).exchanged
        }
        guard isAcquired else { return false }
        thread.pointee.job.lockCount = thread.pointee.job.lockCount + 1
        return true
    }

    /// Returns false unless `thread` had the lock. It is the calling thread, or one that has trapped.
    @discardableResult
    func release(_ thread: ThreadPointer) -> Bool {
        guard isHeld(by: thread) else { return false }
        thread.pointee.job.lockCount = thread.pointee.job.lockCount - 1
        // Releasing: see `tryAcquire`.
        sideTable._withUnsafeGuaranteedRef { $0.lockOwner.store(0, ordering: .releasing) }
        return true
    }

    /// Relaxed: only `thread` stores its own address.
    private func isHeld(by thread: ThreadPointer) -> Bool {
        sideTable._withUnsafeGuaranteedRef { $0.lockOwner.load(ordering: .relaxed) } == UInt(bitPattern: thread)
    }
}

extension ActorCell {
    /// Safe on any thread that knows of a task of this actor. `sideTable` is set before that task, and never changes.
    @inline(__always)
    var handlerLock: HandlerLock {
        guard let sideTable else { preconditionFailure("an actor without a task needs no lock") }
        return HandlerLock(sideTable: .passUnretained(sideTable))
    }

    /// Takes the lock for the holder of the scheduling right, if the incarnation has a task. Returns true in that case.
    @inline(__always) @discardableResult
    func lockOutHandler(of incarnation: IncarnationPointer) -> Bool {
        guard incarnation.pointee.isAwaiting, !incarnation.pointee.isAbandoned else { return false }
        handlerLock.acquire(ThreadState.current)
        return true
    }

    /// Cancels the task of the handler, if any, without the lock. A cancellation handler may wait for that task.
    func cancelHandler() {
        guard let task = sideTable?.handler else { return }
        let thread = ThreadState.current
        let wasLocked = handlerLock.release(thread)
        task.cancel()
        if wasLocked { handlerLock.acquire(thread) }
    }
}

extension UnsafeMutablePointer where Pointee == Incarnation {
    /// Returns false if this thread already has the `HandlerLock`.
    @usableFromInline
    func lock(_ thread: ThreadPointer) -> Bool {
        pointee.header.pointee.cellReference._withUnsafeGuaranteedRef { $0.handlerLock.acquire(thread) }
    }

    @usableFromInline
    func unlock(_ thread: ThreadPointer) {
        pointee.header.pointee.cellReference._withUnsafeGuaranteedRef { _ = $0.handlerLock.release(thread) }
    }
}
