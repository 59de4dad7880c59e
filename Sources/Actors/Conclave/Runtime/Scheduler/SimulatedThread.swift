internal import Synchronization

/// A thread that runs actors for a simulation. A message count, not the clock, limits how long an actor runs.
package enum SimulatedThread {
    /// Makes actors on the calling thread yield after `messagesPerBatch` messages.
    package static func enter(messagesPerBatch: Int) {
        precondition(messagesPerBatch > 0, "a batch holds at least one message")
        let thread = ThreadState.current
        thread.pointee.batch.messagesToFirstCheck = messagesPerBatch
        thread.pointee.batch.yieldsAtCheck = true
    }

    /// Counts the messages that the calling thread sends in a simulation.
    package static var sendCount: UInt16 { ThreadState.current.pointee.simulation.sendCount }

    /// False if another step might then wait for a `HandlerLock` of this thread. While an actor's own job or hook has
    /// that lock, its system mail waits anyway.
    package static var mayBeInterrupted: Bool {
        let thread = ThreadState.current
        if thread.pointee.job.lockCount == 0 { return true }
        // A restart of a group may start a child under its parent's lock.
        if thread.pointee.spawns.innermost != nil { return false }
        return thread.pointee.current != nil || thread.pointee.job.executor != nil
    }

    package static func leave() {
        let thread = ThreadState.current
        thread.pointee.batch.messagesToFirstCheck = BatchLimit.firstClockCheck
        thread.pointee.batch.yieldsAtCheck = false
    }
}

/// What a simulation keeps for the thread that it runs on.
@usableFromInline
struct SimulationState {
    var observer: ((SimulatedEffect) -> Void)?
    /// Wraps around. See `SimulatedThread.sendCount`.
    var sendCount: UInt16 = 0
    /// Whether `observer` is set. Reading the closure itself would retain it.
    @usableFromInline var isExplored = false
}

extension RunnableCell {
    /// The actor's path in its system's tree. The caller holds the right to run the actor.
    package var path: String { header.pointee.cell.path }
    package var info: ActorInfo { ActorInfo(header.pointee.cell) }

    /// Whether the actor has yielded after its last message, so that its next batch will only make it idle. The caller
    /// holds the right to run the actor, and no other thread sends to it.
    package var hasYieldedWithoutMail: Bool {
        guard header.pointee.isReceiving, !header.pointee.runtime.runsHandlersInTasks, let last = header.pointee.head,
            !incarnation.pointee.needsAttention, !incarnation.pointee.needsBatchEnd, last.pointee.kind == .stub
        else { return false }
        // Relaxed: no other thread writes them.
        return last.pointee.next.load(ordering: .relaxed) == 0
            && header.pointee.systemLane.load(ordering: .relaxed) == 0
    }
}

extension ActorSystem {
    /// Fires all remaining timers early. For a crashed simulated machine, where no caller awaits the results.
    package func releaseTimers() { timers.release() }
}
