// Takes an actor away from a job of its handler that then runs the host's tasks.
//
// A Swift actor runs all its callers in one job, and may follow one of them for any time. The handler that has caused
// the job must not wait for that. `HandlerLock` and `hasTurn` make a takeover safe, whatever the job runs.

internal import ConclaveSystem
internal import Dispatch
internal import Synchronization

extension DispatchScheduler {
    /// The time before each of the two checks of a job.
    private static var jobPatience: DispatchTimeInterval { .milliseconds(5) }

    /// Called after a job or other system mail was posted, which may have to wait for a running one.
    /// Frequent calls share one check.
    func watchJobs() {
        // Sequentially consistent, like the preceding post: either the check sees that job, or we schedule another.
        guard !isJobCheckDue.load(ordering: .sequentiallyConsistent),
            !isJobCheckDue.exchange(true, ordering: .sequentiallyConsistent)
        else { return }
        Self.watchQueue.asyncAfter(deadline: .now() + Self.jobPatience) { [weak self] in
            self?.isJobCheckDue.store(false, ordering: .sequentiallyConsistent)
            let before = ThreadState.runningJobs
            if before.isEmpty { return }
            Self.watchQueue.asyncAfter(deadline: .now() + Self.jobPatience) { [weak self] in
                for job in ThreadState.runningJobs where before.contains(job) { self?.check(job) }
            }
        }
    }

    /// Runs on the queue shared by all systems, so no two checks hold the same thread.
    private func check(_ job: ObservedJob) {
        _ = Self.canObserveThreads  // prepares the process for the fence
        guard ThreadState.hold(job.thread, running: job.running), let thread = ThreadPointer(bitPattern: job.thread)
        else { return }
        lock.withLock { visitors += 1 }
        Fence.patient()
        var taken: CellPointer?
        if isInCode(thread), thread.runsOnlyJob { taken = takeActor(from: thread) } else { watchJobs() }
        // Releasing: see `leaveCode`.
        thread.pointee.isHeld.store(false, ordering: .releasing)
        if let taken {
            taken.schedule(ThreadState.current)
            if isWorkQueued { notifyOfWork() }
        }
        visitorLeft()
    }

    /// Takes the scheduling right from a held thread whose job makes the actor wait. Returns the actor in that case.
    private func takeActor(from thread: ThreadPointer) -> CellPointer? {
        guard let incarnation = thread.pointee.job.turn else { return nil }
        let actor = incarnation.pointee.cell
        guard actor.system.scheduler === self, incarnation.pointee.isAwaiting, !incarnation.pointee.isAbandoned,
            actor.hasWaitingMail, thread.pointee.job.isOutlasted
        else { return nil }
        // At the limit, the thread keeps its seat, like one that runs a task on `taskExecutor`.
        _ = giveUp(thread, incarnation)
        if actor.header.pointee.runsOnOwnThread { actor.makeOwnQueue() }
        takeTurn(from: thread)
        return actor.header
    }

    /// The job of this held thread continues like a task on `taskExecutor`.
    func takeTurn(from thread: ThreadPointer) {
        thread.pointee.job.turn = nil
        // Under the lock, because the watchdog may be looking at the incarnation.
        lock.withLock { thread.enterJob() }
    }
}

/// One observation of a thread that runs a `HandlerJob`.
private struct ObservedJob: Equatable {
    let thread: UInt
    let running: UInt
    let number: UInt
}

extension ThreadState {
    /// Relaxed: the caller holds a thread before it acts.
    fileprivate static var runningJobs: [ObservedJob] {
        var found: [ObservedJob] = []
        forEach { state in
            let running = state.pointee.running.load(ordering: .relaxed)
            let number = state.pointee.job.number.load(ordering: .relaxed)
            if running > job, number != 0 {
                found.append(ObservedJob(thread: UInt(bitPattern: state), running: running, number: number))
            }
        }
        return found
    }
}

extension ActorCell {
    /// Whether a job waits, or any system mail if the running job may be that of a Swift actor.
    ///
    /// The caller holds the thread that has the scheduling right.
    fileprivate var hasWaitingMail: Bool {
        let callsSwiftActors = relations?.handlerExecutor?.callsSwiftActors.load(ordering: .relaxed) == true
        return (header.peekSystemMail() + (relations?.unreadMail ?? [])).contains { callsSwiftActors || $0.isJob }
    }

    /// Called after system mail other than a job was posted. It may wait for a Swift actor's other callers.
    func watchJobsForMail() {
        guard header.pointee.runtime.runsHandlersInTasks else { return }
        // Relaxed: a hint. `HandlerJob.run(for:)` notices mail that has come before the flag.
        realScheduler { if $0.hasSwiftActorCalls.load(ordering: .relaxed) { $0.watchJobs() } }
    }
}

extension SystemMail {
    var isJob: Bool { if case .job = self { true } else { false } }
}
