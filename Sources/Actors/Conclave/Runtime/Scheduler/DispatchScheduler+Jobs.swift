// Jobs that run without an actor's scheduling right: those of Swift actors, and of tasks on `taskExecutor`.

internal import ConclaveSystem
internal import Dispatch
internal import Synchronization

extension DispatchScheduler {
    // MARK: Swift actors

    package func schedule(_ call: SwiftActorJob) {
        // Without a free thread it uses a worker, because the Swift actor's other callers wait for it.
        if call.caller.header.pointee.runsOnOwnThread, ThreadBudget.take() {
            return runOnOwnThread(DispatchQueue(label: "conclave.call"), isReserved: true) {
                self.runOnOwnThread(swiftActor: call)
            }
        }
        let item = WorkItem(call)
        if call.caller.header.pointee.isExpedited {
            express.append(item)
            return notifyOfWork()
        }
        guard let worker = ThreadState.current.pointee.worker, worker.pointee.scheduler === self else {
            return schedule(item)
        }
        // Not the next-slot: a sibling task may keep this worker, and no other worker takes from there.
        worker.queue(bits: item.bits)
        worker.shareItemsIfReplaced()
    }

    /// The job may continue with another caller for any time, so the actors that it wakes avoid the next-slot.
    func run(_ call: SwiftActorJob, on worker: WorkerPointer, _ thread: ThreadPointer) {
        worker.avoidNextSlot()
        worker.pointee.swiftActorCaller.store(.passUnretained(call.caller), ordering: .relaxed)
        call.run(on: thread)
        worker.pointee.swiftActorCaller.store(nil, ordering: .relaxed)
        withExtendedLifetime(call) {}
    }

    private func runOnOwnThread(swiftActor call: SwiftActorJob) {
        let thread = ThreadState.current
        lock.withLock { updateWorkerStates { $0.beginSwiftActor(onOwnThread: UInt(bitPattern: thread)) } }
        call.run(on: thread)
    }

    // MARK: Jobs that hang

    /// Replaces the workers that stay in one job for `longRun`, so that an actor can handle its stop or kill.
    ///
    /// Only a system without a watchdog needs this.
    func replaceWorkersInLongJobs() {
        let suspects = lock.withLock { workerSlots.filter(\.isInJob).map { (slot: $0, batches: $0.batches) } }
        if suspects.isEmpty { return }
        Self.watchQueue.asyncAfter(deadline: .now() + Self.longRun) { [weak self] in
            for (slot, batches) in suspects { self?.replaceInJob(slot, ifStillIn: batches) }
        }
    }

    private func replaceInJob(_ slot: WorkerSlot, ifStillIn batch: UInt32) {
        var isReplaced = false
        lock.withLock {
            guard workerStates[slot.index] == .running else { return }
            replace(slot, ifStillIn: batch) { isReplaced = $1 }
            if isReplaced { shareItems(of: slot.worker) }
        }
        guard isReplaced, isWorkQueued else { return }
        notifyOfWork()
        // The next job may hang too.
        expectEnd(by: MonotonicClock.now + CodeDeadline.graceNanoseconds)
    }

    /// Whether all remaining threads are abandoned, or run jobs that a shutdown does not wait for. Read under the lock.
    ///
    /// A Swift actor's job may run any of the host's tasks.
    var hasOnlyUnawaitedJobs: Bool {
        let now = MonotonicClock.now
        guard now >= endOfGrace else { return false }
        let occupied = workerSlots.filter { workerStates[$0.index] != .absent && workerStates[$0.index] != .abandoned }
        // While tasks run, some workers are always between two jobs.
        let leavesAll = now >= shutdownDeadline && occupied.contains(where: \.isInJob)
        let unawaited = leavesAll ? occupied.count : occupied.count { $0.swiftActorCaller != nil }
        return workerStates.threadCount == workerStates.abandonedCount + workerStates.swiftActorThreads.count
            + unawaited
    }
}

// Relaxed: the callers read again before they act, or later.
extension WorkerSlot {
    /// Read under the scheduler's lock.
    fileprivate var isInJob: Bool { thread?.pointee.running.load(ordering: .relaxed) == ThreadState.job }

    var batches: UInt32 { worker.pointee.batches.load(ordering: .relaxed) }

    fileprivate var swiftActorCaller: Unmanaged<ActorCell>? { worker.pointee.swiftActorCaller.load(ordering: .relaxed) }

    /// Call this inside `observe`, which keeps the job from ending.
    var observedSwiftActorCaller: ActorCell? {
        DispatchScheduler.canObserveThreads ? swiftActorCaller?.takeUnretainedValue() : nil
    }
}
