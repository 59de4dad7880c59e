public import ConclavePlatform
public import Synchronization

#if canImport(Glibc)
    internal import Glibc
#elseif canImport(Darwin)
    internal import Darwin
#endif

/// Thread-local runtime state. Only the owning thread accesses the non-atomic fields.
///
/// Change those by assignment. The thread sanitizer counts `+=`, `take()` or `exchange` as a write to all fields.
@usableFromInline
struct ThreadState: ~Copyable {
    /// The address of the incarnation that this thread runs, `job` while it runs a job of a task, or 0. Others may
    /// read it: see `leave`. Must be the first word: trap isolation's signal handler reads it.
    @usableFromInline let running = Atomic<UInt>(0)
    /// Whether another thread is about to access the actor in `running`.
    @usableFromInline let isObserved = Atomic<Bool>(false)
    /// Whether an actor's code, a handler or a hook, runs on this thread. See `leaveCode`.
    @usableFromInline let runsCode = Atomic<Bool>(false)
    /// Whether another thread is deciding if the actor must be taken away from this one.
    @usableFromInline let isHeld = Atomic<Bool>(false)
    /// When the current task began to lend this thread to the actor in `running`. 0 while no task does.
    let loanStart = Atomic<UInt64>(0)
    /// The thread's `conclave_sender_slot`. Null there means that the thread is cut off: see `cutOff`.
    let senderSlot = conclave_own_sender_slot()!
    /// `SizeClass.count` lists of free mailbox nodes.
    @usableFromInline let freeLists: UnsafeMutablePointer<FreeList>
    /// The `Envelope.cause` of the message that is being handled.
    @usableFromInline var cause: KeyedAsk?
    /// Not retained: `SendWitness.watch` owns it.
    @usableFromInline var witness: Unmanaged<SendWitness>?
    @usableFromInline var worker: WorkerPointer?
    /// Whether this thread stands in for busy workers. See `Standby`.
    var isStandby = false
    /// Whether this thread runs code for which `runOnOwnThread` has reserved it in `ThreadBudget`.
    var isInBudget = false
    /// The incarnation whose handler runs on this thread, if any.
    @usableFromInline var current: IncarnationPointer?
    /// The `FirstStart` of the actor that is being spawned, until its behaviour is made.
    @usableFromInline var firstStart: UnsafeRawPointer?
    /// The actors that this thread is spawning, innermost first. See `StartFrame`.
    var starting: UnsafeMutablePointer<StartFrame>?
    /// The error of an unanswered ask whose token is destroyed now. Nil outside the runtime's own clean-up.
    var askFailure: AskError?
    /// Releases deferred by deinitialisers that run on this thread. Stored separately, because the thread sanitizer
    /// counts a change to an array as a write to the whole struct, which other threads read.
    let releases = UnsafeMutablePointer<ReleaseQueue>.allocate(capacity: 1)
    /// How many more times the current task may lend this thread to an actor that it asks. 0 outside tasks on workers.
    var lendingsLeft = 0
    /// The first clock reading since the current task began lending this thread, or 0.
    var lentSince: UInt64 = 0
    /// Recent loans of this thread by tasks on Swift's global executor.
    var loanSeries = LoanSeries.none
    var askSpin = AskSpin()
    var breather = Breather()
    /// When the current asynchronous handler first took a message since it began or resumed. 0 before that.
    @usableFromInline var jobStart: UInt64 = 0
    /// Whether this thread is delivering an event to its subscribers.
    @usableFromInline var isPublishing = false
    /// Holds the messages that the current agent action sends to agents. Not retained: the agent's actor owns it.
    @usableFromInline var heldSends: Unmanaged<HeldSends>?
    /// How many messages an actor receives on this thread before it first checks the duration of its batch.
    @usableFromInline var messagesToFirstCheck = BatchLimit.firstClockCheck
    /// Whether a batch ends at its first such check. Set while a simulation runs on this thread.
    @usableFromInline var yieldsAtCheck = false
    /// Wraps around. See `SimulatedThread.sendCount`.
    var simulatedSends: UInt16 = 0
    var observer: ((SimulatedEffect) -> Void)?
    /// Whether `observer` is set. Reading the closure itself would retain it.
    @usableFromInline var isExplored = false
    /// See `MemoryReturn.noteEndedActor`.
    var endedActors = 0
    /// Differs between most threads that run at the same time.
    let number = all.withLock { $0.count }

    init() {
        freeLists = .allocate(capacity: SizeClass.count)
        for sizeClass in 0..<SizeClass.count { (freeLists + sizeClass).initialize(to: FreeList()) }
        releases.initialize(to: ReleaseQueue())
    }

    /// The value of `running` while the thread runs a job of a task.
    static var job: UInt { 1 }

    /// The calling thread's state. Created at first use and freed when the thread ends.
    @inlinable
    static var current: ThreadPointer {
        if let state = conclave_thread_state() { return state.assumingMemoryBound(to: ThreadState.self) }
        return makeCurrent()
    }

    /// The calling thread's state, unless it has none yet or its messages are discarded.
    @inlinable
    static var sender: ThreadPointer? { conclave_sender()?.assumingMemoryBound(to: ThreadState.self) }

    @usableFromInline @inline(never)
    static func makeCurrent() -> ThreadPointer {
        let state = ThreadPointer.allocate(capacity: 1)
        state.initialize(to: ThreadState())
        let address = UInt(bitPattern: state)
        all.withLock { _ = $0.insert(address) }
        conclave_set_thread_state(state)
        state.restoreDelivery()
        pthread_setspecific(endOfThread, state)
        return state
    }

    /// A thread-specific key whose destructor frees the thread's state and returns its mailbox nodes to the pool.
    private static let endOfThread: pthread_key_t = {
        var key = pthread_key_t()
        let status = pthread_key_create(&key) { state in
            #if canImport(Glibc)
                guard let state else { return }
            #endif
            ThreadState.release(state.assumingMemoryBound(to: ThreadState.self))
        }
        precondition(status == 0, "pthread_key_create failed: \(status)")
        return key
    }()

    static let all = Guarded<Set<UInt>>([])

    private static func release(_ state: ThreadPointer) {
        let address = UInt(bitPattern: state)
        all.withLock { _ = $0.remove(address) }
        state.leaveCode()  // the thread may be held
        for sizeClass in 0..<SizeClass.count { NodePool.drain(UInt32(sizeClass), state.pointee.freeLists[sizeClass]) }
        state.pointee.freeLists.deallocate()
        state.pointee.releases.deinitialize(count: 1).deallocate()
        conclave_set_thread_state(nil)
        // Looked up again, because Darwin may have freed the slot that `senderSlot` points to.
        conclave_store_sender(conclave_own_sender_slot(), nil)
        state.deinitialize(count: 1).deallocate()
    }
}

/// An actor that is in its first start or in `attendInPassing`. Lives on the stack of the spawning thread.
struct StartFrame {
    let incarnation: IncarnationPointer
    let outer: UnsafeMutablePointer<StartFrame>?
    /// The value of `running` for the spawning thread.
    let running: UInt

    /// Returns to the code that called `spawn`. If that is no actor's code, the thread is no longer cut off.
    func end(_ thread: ThreadPointer) {
        thread.pointee.running.store(running, ordering: .relaxed)
        if outer == nil, running <= ThreadState.job { thread.restoreDelivery() }
    }
}

@usableFromInline typealias ThreadPointer = UnsafeMutablePointer<ThreadState>

extension UnsafeMutablePointer where Pointee == ThreadState {
    /// The incarnation whose handler or hook runs on this thread.
    var incarnationInCode: IncarnationPointer? {
        // A synchronous `stopping` runs without `current`. Relaxed: this thread has stored `running`.
        let running = pointee.running.load(ordering: .relaxed)
        return pointee.current ?? pointee.starting?.pointee.incarnation
            ?? (running > ThreadState.job ? IncarnationPointer(bitPattern: running) : nil)
    }

    func replaceCurrent(with incarnation: IncarnationPointer?) -> IncarnationPointer? {
        defer { pointee.current = incarnation }
        return pointee.current
    }

    /// Asks whose tokens are destroyed during `body` fail with `error`. If `error` is nil, the rules in `Reply` apply.
    @inline(__always)
    func withAskFailure<Result>(_ error: AskError?, _ body: () -> Result) -> Result {
        let before = pointee.askFailure
        pointee.askFailure = error
        defer { pointee.askFailure = before }
        return body()
    }

    /// Marks the start of running an actor. The thread holds the right to schedule it.
    ///
    /// Releasing: a watchdog that sees the actor also sees the new batch count and the emptied next-slot.
    @inlinable
    func enter(_ incarnation: IncarnationPointer) {
        pointee.running.store(UInt(bitPattern: incarnation), ordering: .releasing)
    }

    /// Whether a batch must end even though its time is not up. Called whenever the clock is checked.
    @usableFromInline @inline(never)
    func mustYield(since start: UInt64, at now: UInt64) -> Bool {
        if pointee.yieldsAtCheck || pointee.worker?.hasWokenMany == true { return true }
        return now &- start > Breather.interval && breathe(at: now)
    }

    /// Called during a long batch. Returns true if the batch must end, because work from other threads waits.
    private func breathe(at now: UInt64) -> Bool {
        pointee.worker?.pointee.withScheduler { scheduler in
            // Relaxed: a hint.
            guard scheduler.awake.load(ordering: .relaxed) >= ActorSystem.processorCount else { return false }
            var breather = pointee.breather
            if breather.isDue(at: now) {
                Pause.offerProcessor()
                breather.note(returnAt: MonotonicClock.now)
            }
            pointee.breather = breather
            return scheduler.hasSharedWork
        } ?? false
    }

    /// Marks the start of running a job of a task. Releasing: see `enter`.
    func enterJob() { pointee.running.store(ThreadState.job, ordering: .releasing) }

    /// Call before releasing the right to schedule the actor, which may be freed at any time after that.
    ///
    /// This is a hazard pointer. An observer sets `isObserved`, runs the heavy fence and then reads `running`. Either
    /// it sees our 0, or we see `isObserved` and wait until it has taken its own reference.
    @inlinable
    func leave() {
        pointee.running.store(0, ordering: .relaxed)
        conclave_light_fence()
        // Acquiring: the observer is done with the actor before it can be freed.
        if pointee.isObserved.load(ordering: .acquiring) { waitForObserver() }
    }

    @usableFromInline @inline(never)
    func waitForObserver() {
        var pause = Pause()
        while pointee.isObserved.load(ordering: .acquiring) { pause.wait() }
    }
}
