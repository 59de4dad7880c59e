public import ConclavePlatform
public import Synchronization

#if canImport(Glibc)
    internal import Glibc
#elseif canImport(Darwin)
    internal import Darwin
#endif

/// Thread-local runtime state. Only the owning thread accesses the non-atomic fields.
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
    /// The thread's `conclave_sender_slot`. Null there means the code was abandoned and its messages are discarded.
    fileprivate let senderSlot = conclave_own_sender_slot()!
    /// `SizeClass.count` lists of free mailbox nodes.
    @usableFromInline let freeLists: UnsafeMutablePointer<FreeList>
    /// See `HandlerProgress`.
    @usableFromInline var handOffs: UInt = 0
    @usableFromInline var worker: WorkerPointer?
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

    init() {
        freeLists = .allocate(capacity: SizeClass.count)
        freeLists.initialize(repeating: FreeList(), count: SizeClass.count)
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

    private static let all = Guarded<Set<UInt>>([])

    /// The number of nodes in all free lists. See `NodePool.inUse` for when it may be read.
    static var freeNodes: Int {
        all.withLock { states in
            states.reduce(0) { sum, address in
                let lists = ThreadPointer(bitPattern: address).unsafelyUnwrapped.pointee.freeLists
                return (0..<SizeClass.count).reduce(sum) { $0 + lists[$1].count }
            }
        }
    }

    /// The `running` value of each thread that is in actor code or a batch, keyed by the address of its state.
    static var runningActors: [UInt: UInt] {
        all.withLock { states in
            var found: [UInt: UInt] = [:]
            for address in states {
                let state = ThreadPointer(bitPattern: address).unsafelyUnwrapped
                let running = state.pointee.running.load(ordering: .relaxed)
                // A thread that runs no actor may still start one, which counts as code.
                if running > job || state.pointee.runsCode.load(ordering: .relaxed) { found[address] = running }
            }
            return found
        }
    }

    /// A scheduler's actors that run on threads of tasks. Only one thread at a time may call this.
    static func loans(of schedulerID: UInt) -> [Loan] {
        // Without the heavy fence, the thread might release an actor while we read it.
        guard DispatchScheduler.canObserveThreads else { return [] }
        return all.withLock { states in
            var found: [Loan] = []
            for address in states {
                let state = ThreadPointer(bitPattern: address).unsafelyUnwrapped
                let start = state.pointee.loanStart.load(ordering: .relaxed)
                guard start != 0 else { continue }
                // See `leave`: the thread does not release its actor until `isObserved` is cleared.
                state.pointee.isObserved.store(true, ordering: .sequentiallyConsistent)
                conclave_heavy_fence()
                let running = IncarnationPointer(bitPattern: state.pointee.running.load(ordering: .acquiring))
                if let header = running?.pointee.header,
                    header.pointee.workersID.load(ordering: .relaxed) == schedulerID
                {
                    found.append(Loan(actor: header.pointee.cell, thread: address, start: start))
                }
                // Releasing: the thread continues only after the actor has been retained.
                state.pointee.isObserved.store(false, ordering: .releasing)
            }
            return found
        }
    }

    /// Holds a thread if it still runs the same actor. The thread then waits in its next `leaveCode` until `isHeld` is
    /// cleared. Only one thread at a time may call this, and it must clear `isHeld` soon.
    static func hold(_ address: UInt, running: UInt) -> Bool {
        all.withLock { states in
            guard states.contains(address), let state = ThreadPointer(bitPattern: address),
                state.pointee.running.load(ordering: .relaxed) == running
            else { return false }
            // Sequentially consistent: see `leaveCode`.
            state.pointee.isHeld.store(true, ordering: .sequentiallyConsistent)
            return true
        }
    }

    private static func release(_ state: ThreadPointer) {
        let address = UInt(bitPattern: state)
        all.withLock { _ = $0.remove(address) }
        state.leaveCode()  // the thread may be held
        for sizeClass in 0..<SizeClass.count {
            NodePool.drain(UInt32(sizeClass), state.pointee.freeLists + sizeClass)
        }
        state.pointee.freeLists.deallocate()
        state.pointee.releases.deinitialize(count: 1).deallocate()
        conclave_set_thread_state(nil)
        // Looked up again, because Darwin may have freed the slot that `senderSlot` points to.
        conclave_store_sender(conclave_own_sender_slot(), nil)
        state.deinitialize(count: 1)
        state.deallocate()
    }
}

/// An actor that is in its first start or in `attendInPassing`. Lives on the stack of the spawning thread.
struct StartFrame {
    let incarnation: IncarnationPointer
    let outer: UnsafeMutablePointer<StartFrame>?
    /// The value of `running` for the spawning thread.
    let running: UInt

    /// Returns to the code that called `spawn`. If that is no actor's code, any abandoned code has returned.
    func end(_ thread: ThreadPointer) {
        thread.pointee.running.store(running, ordering: .relaxed)
        if outer == nil, running <= ThreadState.job { thread.restoreDelivery() }
    }
}

@usableFromInline typealias ThreadPointer = UnsafeMutablePointer<ThreadState>

extension UnsafeMutablePointer where Pointee == ThreadState {
    /// Asks whose tokens are destroyed during `body` fail with `error`. If `error` is nil, the rules in `Reply` apply.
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

    /// Whether a batch must end even though its time is not up. Read whenever the clock is checked.
    @usableFromInline @inline(never)
    var mustYield: Bool { pointee.yieldsAtCheck || pointee.worker?.hasWokenMany == true }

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

    // MARK: The actor's code

    /// Marks the start of a handler or hook. Releasing: a thread that takes the actor over sees the mailbox's state.
    @inlinable @inline(__always)
    func enterCode() { pointee.runsCode.store(true, ordering: .releasing) }

    /// Marks the end of a handler or a hook, or a call into the runtime.
    ///
    /// While an actor's code runs, the runtime on this thread does not touch the actor. So another thread may take the
    /// actor away: see `ActorCell.abandonCode`. That thread sets `isHeld`, runs the patient fence and reads `runsCode`.
    /// Either it sees our store, or we see `isHeld` and wait for its decision.
    @inlinable @inline(__always)
    func leaveCode() {
        pointee.runsCode.store(false, ordering: .relaxed)
        conclave_free_fence()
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
            conclave_free_fence()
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

    var isCutOff: Bool { conclave_load_sender(pointee.senderSlot) == nil }

    /// Whether this thread's messages are discarded: true for abandoned code, but not for subscribers it triggers.
    @usableFromInline var isDiscarding: Bool { isCutOff && !pointee.isPublishing }
}
