internal import Synchronization

/// Makes the jobs of a `HandlerExecutor` wait for one that has lost the scheduling right, but may still run its tasks.
struct JobGate: ~Copyable {
    /// The address of that job's thread, or 0 if the gate is open.
    fileprivate let closer = Atomic<UInt>(0)
    /// Guards `HandlerExecutor.jobsAtGate`, and the opening.
    fileprivate let lock = SpinLock()
}

extension HandlerExecutor {
    /// The caller holds `thread`, whose job has the turn. Relaxed: the caller passes the turn on afterwards.
    func closeGate(behind thread: ThreadPointer) { gate.closer.store(UInt(bitPattern: thread), ordering: .relaxed) }

    /// Returns true if the gate is closed and keeps the job. The caller has the turn.
    func keepAtGate(_ job: HandlerJob) -> Bool {
        // Acquiring: see `openGate`.
        if gate.closer.load(ordering: .acquiring) == 0 { return false }
        // Killed code may never return, and the Swift actor's other callers wait for this job.
        if job.kind == .swiftActor, abandonedCode != nil { return false }
        return gate.lock.withLock {
            if gate.closer.load(ordering: .relaxed) == 0 { return false }
            jobsAtGate.append(job)
            return true
        }
    }

    /// Lets `keepAtGate` decide again for each waiting job.
    func repostJobsAtGate() {
        for job in gate.lock.withLock({ exchange(&jobsAtGate, with: []) }) { post(job) }
    }

    /// Posts the waiting jobs again if they wait for the job of `thread`, which has returned or trapped.
    func openGate(behind thread: ThreadPointer) {
        // Relaxed: the end of the hold has published the value.
        guard gate.closer.load(ordering: .relaxed) == UInt(bitPattern: thread) else { return }
        // The task cannot end while the gate is closed. Afterwards any job may end both the task and the actor.
        withExtendedLifetime(header.pointee.cell) {
            // Releasing: the next job sees what this one wrote.
            gate.lock.withLock { gate.closer.store(0, ordering: .releasing) }
            repostJobsAtGate()
        }
    }
}
