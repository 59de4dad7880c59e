// The boundary between an actor's code and the runtime, at which another thread can take the actor over.

internal import ConclavePlatform
public import ConclaveSystem
public import Synchronization

extension UnsafeMutablePointer where Pointee == ThreadState {
    /// Marks the start of a handler or hook. Releasing: a thread that takes the actor over sees the mailbox's state.
    @inlinable @inline(__always)
    func enterCode() { pointee.runsCode.store(true, ordering: .releasing) }

    /// Marks the end of a handler or a hook, or a call into the runtime.
    ///
    /// While an actor's code runs, the runtime on this thread does not touch the actor. So another thread may take the
    /// actor away: see `ActorCell.abandonCode`. That thread sets `isHeld`, runs the global fence and reads `runsCode`.
    /// Either it sees our store, or we see `isHeld` and wait for its decision.
    @inlinable @inline(__always)
    func leaveCode() {
        pointee.runsCode.store(false, ordering: .relaxed)
        Fence.free()
        // Acquiring: this thread sees what the other one did to the actor.
        if pointee.isHeld.load(ordering: .acquiring) { waitWhileHeld() }
    }

    /// The wait counts as actor code. Otherwise an actor that constantly calls the runtime could never be abandoned.
    @usableFromInline @inline(never)
    func waitWhileHeld() {
        repeat {
            enterCode()
            var pause = Pause()
            while pointee.isHeld.load(ordering: .acquiring) { pause.wait() }
            pointee.runsCode.store(false, ordering: .relaxed)
            Fence.free()
        } while pointee.isHeld.load(ordering: .acquiring)
    }

    /// Runs the runtime's own code, possibly in the middle of an actor's code.
    @inlinable
    func outsideOfCode<Result: ~Copyable, Failure: Error>(
        _ body: () throws(Failure) -> Result
    ) throws(Failure) -> Result {
        let wasInCode = pointee.runsCode.load(ordering: .relaxed)
        if wasInCode { leaveCode() }
        defer { if wasInCode { enterCode() } }
        return try body()
    }

    /// Discards messages from this thread from now on. Called by the thread itself, or while it is held.
    func cutOff() { conclave_store_sender(pointee.senderSlot, nil) }

    func restoreDelivery() { conclave_store_sender(pointee.senderSlot, self) }

    /// Whether the calling code was abandoned. Only for the calling thread.
    var isCutOff: Bool { conclave_load_sender(pointee.senderSlot) == nil || runsAbandonedTask }

    /// Whether the task of an abandoned handler is calling. Its thread is not cut off, because it may run other tasks.
    @inlinable var runsAbandonedTask: Bool { pointee.current == nil && HandlerTask.isAbandoned }

    /// Whether this thread's messages are discarded: true for abandoned code, but not for subscribers it triggers.
    @usableFromInline var isDiscarding: Bool { isCutOff && !pointee.sends.isPublishing }
}
