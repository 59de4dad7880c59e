public import ConclavePlatform
public import ConclaveSystem
public import Synchronization

/// Thread-local runtime state. Only the owning thread accesses the non-atomic fields.
///
/// The first fields are for other threads. Each part after them is declared beside the code that owns it.
///
/// Change fields by assignment. The thread sanitizer counts `+=`, `take()` or `exchange` as a write to all fields.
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
    let deferredJob = DeferredJob()
    /// The thread's `conclave_sender_slot`. Null there means that the thread is cut off: see `cutOff`.
    let senderSlot = conclave_own_sender_slot()!

    @usableFromInline var memory = ThreadMemory()
    @usableFromInline var replies = ReplyWatch()
    /// The incarnation whose synchronous handler or start runs on this thread, if any. For tasks, see `HandlerTask`.
    @usableFromInline var current: IncarnationPointer?
    @usableFromInline var job = RunningJob()
    @usableFromInline var worker: WorkerPointer?
    var role = ThreadRole()
    @usableFromInline var batch = BatchTiming()
    @usableFromInline var spawns = RunningSpawns()
    var cleanUp = CleanUp()
    var loans = ThreadLoans()
    var askSpin = AskSpin()
    var wakeSeries = WakeSeries()
    @usableFromInline var sends = SendHandling()
    @usableFromInline var simulation = SimulationState()
    /// Differs between most threads that run at the same time.
    let number = all.withLock { $0.count }
    /// See `ActorOrigin.marking`.
    var nextOrigin = ActorOrigin.parent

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
    static var sender: ThreadPointer? {
        guard let thread = conclave_sender()?.assumingMemoryBound(to: ThreadState.self) else { return nil }
        return thread.runsAbandonedTask ? nil : thread
    }

    @usableFromInline @inline(never)
    static func makeCurrent() -> ThreadPointer {
        let state = ThreadPointer.allocate(capacity: 1)
        state.initialize(to: ThreadState())
        let address = UInt(bitPattern: state)
        all.withLock { _ = $0.insert(address) }
        conclave_set_thread_state(state)
        state.restoreDelivery()
        endOfThread.value = UnsafeMutableRawPointer(state)
        return state
    }

    /// Its destructor frees the thread's state and returns its mailbox nodes to the pool.
    private static let endOfThread = ThreadLocalPointer {
        ThreadState.release($0.assumingMemoryBound(to: ThreadState.self))
    }

    static let all = Guarded<Set<UInt>>([])

    private static func release(_ state: ThreadPointer) {
        let address = UInt(bitPattern: state)
        all.withLock { _ = $0.remove(address) }
        state.leaveCode()  // the thread may be held
        state.pointee.memory.free()
        state.pointee.cleanUp.free()
        conclave_set_thread_state(nil)
        // Looked up again, because Darwin may have freed the slot that `senderSlot` points to.
        conclave_store_sender(conclave_own_sender_slot(), nil)
        state.deinitialize(count: 1).deallocate()
    }
}

@usableFromInline typealias ThreadPointer = UnsafeMutablePointer<ThreadState>

extension UnsafeMutablePointer where Pointee == ThreadState {
    func replaceCurrent(with incarnation: IncarnationPointer?) -> IncarnationPointer? {
        defer { pointee.current = incarnation }
        return pointee.current
    }

    /// Marks the start of running an actor. The thread holds the right to schedule it.
    ///
    /// Releasing: a watchdog that sees the actor also sees the new batch count and the emptied next-slot.
    @inlinable
    func enter(_ incarnation: IncarnationPointer) {
        pointee.running.store(UInt(bitPattern: incarnation), ordering: .releasing)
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
        Fence.light()
        // Acquiring: the observer is done with the actor before it can be freed.
        if pointee.isObserved.load(ordering: .acquiring) { waitForObserver() }
    }

    @usableFromInline @inline(never)
    func waitForObserver() {
        var pause = Pause()
        while pointee.isObserved.load(ordering: .acquiring) { pause.wait() }
    }
}
