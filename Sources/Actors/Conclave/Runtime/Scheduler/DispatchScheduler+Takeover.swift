// Takes an actor away from a job of its handler that then runs the host's tasks.
//
// A Swift actor runs all its callers in one job, and may follow one of them for any time. The actor's system mail must
// not wait for that. `HandlerLock` and `hasTurn` make a takeover safe, whatever the job runs, and `JobGate` keeps the
// handler's tasks from running beside each other.

internal import ConclaveSystem
internal import Dispatch
internal import Synchronization

extension DispatchScheduler {
    /// The time before each of the two checks of a job.
    private static var jobPatience: DispatchTimeInterval { .milliseconds(5) }

    /// Checks the calling thread's job until it ends or loses its turn.
    func watchJob(on thread: ThreadPointer) {
        thread.pointee.job.count = thread.pointee.job.count &+ 1
        // Sequentially consistent: see `planJobCheck`.
        thread.pointee.job.number.store(thread.pointee.job.count, ordering: .sequentiallyConsistent)
        planJobCheck()
    }

    /// Frequent calls share one check.
    private func planJobCheck() {
        // Sequentially consistent, like the job's number: either the check sees that job, or we schedule another.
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
        else { return planJobCheck() }
        lock.withLock { visitors += 1 }
        Fence.patient()
        var taken: CellPointer?
        if isInCode(thread), thread.pointee.job.number.load(ordering: .relaxed) == job.number {
            taken = takeActor(from: thread)
        } else {
            planJobCheck()
        }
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
        guard actor.system.scheduler === self, !incarnation.pointee.isAbandoned else { return nil }
        guard thread.runsOnlyJob, incarnation.pointee.isAwaiting, actor.hasWaitingMail(orJob: thread.mayJobBePassed)
        else {
            planJobCheck()
            return nil
        }
        // At the limit, the thread keeps its seat, like one that runs a task on `taskExecutor`.
        _ = giveUp(thread, incarnation)
        if actor.header.pointee.runsOnOwnThread { actor.makeOwnQueue() }
        takeTurn(from: thread)
        return actor.header
    }

    /// The job of this held thread continues like a task on `taskExecutor`.
    func takeTurn(from thread: ThreadPointer) {
        if !thread.mayJobBePassed { thread.pointee.job.executor?.takeUnretainedValue().closeGate(behind: thread) }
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
    /// The watched jobs. For the ordering, see `planJobCheck`. The caller holds a thread before it acts.
    fileprivate static var runningJobs: [ObservedJob] {
        var found: [ObservedJob] = []
        forEach { state in
            let number = state.pointee.job.number.load(ordering: .sequentiallyConsistent)
            let running = state.pointee.running.load(ordering: .relaxed)
            if running > job, number != 0 {
                found.append(ObservedJob(thread: UInt(bitPattern: state), running: running, number: number))
            }
        }
        return found
    }
}

extension ActorCell {
    /// The caller holds the thread that has the scheduling right.
    fileprivate func hasWaitingMail(orJob countsJobs: Bool) -> Bool {
        (header.peekSystemMail() + (relations?.unreadMail ?? [])).contains { countsJobs || $0.handlerJob == nil }
    }
}
