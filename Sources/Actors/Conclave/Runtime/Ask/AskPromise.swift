internal import ConclavePlatform
internal import Synchronization

/// The reply that an asker waits for. The first reply, failure, timeout or cancellation settles it.
///
/// The class is not generic, so specialised callers need no generic metadata. The reply's value arrives in a node.
@usableFromInline
class AskPromise: TimerEntry, @unchecked Sendable {
    // SAFETY: `phase` is atomic and lets only one thread call `conclude`. `request` is set before the request can
    // wait, and before another thread reads it. The asker takes `outcome` after `conclude`. The rest is atomic,
    // locked, or constant from `open` until `reset`.

    private enum Phase {
        /// Not settled, and no task is suspended.
        static var open: UInt8 { 0 }
        /// Not settled. The asking task is suspended, and the thread that settles the ask resumes it.
        static var awaited: UInt8 { 1 }
        /// Settled. The outcome is about to be stored.
        static var settled: UInt8 { 2 }
        /// The asker can take the outcome.
        static var concluded: UInt8 { 3 }
    }
    private final let phase = Atomic<UInt8>(Phase.open)
    /// See `finishAccess`. `phase` cannot serve, because its last store would hide an earlier release.
    private final let accesses = Atomic<UInt8>(0)
    /// The system had keyed actors when the ask began.
    @exclusivity(unchecked) private(set) final var beganFollowed = false
    /// When the ask began, on the clock of `OpenAsks`. 0 unless `beganFollowed`.
    @exclusivity(unchecked) private(set) final var beginTick: UInt64 = 0
    /// Set before the timer starts, and read only after that.
    @exclusivity(unchecked) private final var timeoutNanoseconds: UInt64 = 0
    /// The system of `asked`, which keeps it alive.
    final let system: Unmanaged<ActorSystem>
    /// Retained from `open` until `reset`. Each use of a strong variable would retain the actor again, and its senders
    /// compete for that count.
    @exclusivity(unchecked) private final var askedReference: Unmanaged<ActorCell>?

    /// Nil unless the ask involves a keyed actor.
    @exclusivity(unchecked) @usableFromInline private(set) final var keyed: KeyedAsk?
    /// The ticket in a line of `OpenAsks`, whose lock guards it until `releaseParts`. 0 if the ask has joined none.
    @exclusivity(unchecked) final var place: UInt64 = 0

    /// The request, if it may have to wait for capacity in a bounded mailbox.
    @exclusivity(unchecked) private final var request: CapacityWaiter?
    /// Fired when the ask fails. See `onFailure`. Retained. Releasing and acquiring: it publishes the notice.
    /// The thread sanitizer cannot see the ordering of an `AtomicLazyReference` in a debug build.
    private final let failureNotice = Atomic<Unmanaged<AskNotice>?>(nil)

    /// Stored by the thread that settles the ask, before it calls `conclude`.
    @exclusivity(unchecked) final var outcome: AskOutcome?

    /// The caller must call `open`.
    init(in system: Unmanaged<ActorSystem>) { self.system = system }

    init(asking actor: borrowing ActorCell, isFollowed: Bool = true) {
        system = actor.owningSystem
        super.init()
        open(asking: actor, isFollowed: isFollowed)
    }

    deinit { releaseParts() }

    /// Begins an ask of an actor of `system`.
    @inline(__always)
    final func open(asking actor: borrowing ActorCell, isFollowed: Bool) {
        let header = actor.header.pointee.isMapped ? actor.resolved.header : actor.header
        askedReference = header.pointee.cellReference.retain()
        system._withUnsafeGuaranteedRef { system in
            timerShard = system.timers.shardOfCaller
            beganFollowed = isFollowed && system.openAsks.areFollowed
            guard beganFollowed else { return }
            beginTick = system.openAsks.now
            keyed = system.openAsks.makeKeyedAsk(at: beginTick, isAddressed: header.pointee.keyedRole == .parent)
            if keyed == nil { system.openAsks.add(self) }
        }
    }

    @inline(__always)
    final func isInSystem(of actor: borrowing ActorCell) -> Bool { system.toOpaque() == actor.owningSystem.toOpaque() }

    /// Prepares another `open`. The caller has taken the outcome, and has the only reference.
    @inline(__always)
    final func reset() {
        // Acquiring: other threads have finished with the ask before they released their references.
        atomicMemoryFence(ordering: .acquiring)
        _ = accesses.load(ordering: .acquiring)  // see `finishAccess`
        releaseParts()
        place = 0
        beginTick = 0
        deadline = 0
        if keyed != nil { keyed = nil }
        if request != nil { request = nil }
        // Relaxed: the next request publishes the ask.
        failureNotice.store(nil, ordering: .relaxed)
        phase.store(Phase.open, ordering: .relaxed)
    }

    @inline(__always)
    private final func releaseParts() {
        if place != 0 { system._withUnsafeGuaranteedRef { $0.openAsks.remove(self) } }
        failureNotice.load(ordering: .acquiring)?.release()
        askedReference.take()?.release()
    }

    /// Orders the accesses of a thread that may not settle the ask before `reset`. The reference count does that too,
    /// but the thread sanitizer cannot see it.
    final func finishAccess() { accesses.wrappingAdd(1, ordering: .releasing) }

    /// The actor that was asked.
    final var asked: ActorCell { askedReference.unsafelyUnwrapped.takeUnretainedValue() }

    /// Like `asked`, without retaining it.
    @inline(__always)
    final func withAsked<Result>(_ body: (ActorCell) -> Result) -> Result {
        askedReference.unsafelyUnwrapped._withUnsafeGuaranteedRef(body)
    }

    /// The time of the timers, for an ask that has just begun. In real time, `open` may have read that clock already.
    final var startTime: UInt64 {
        system._withUnsafeGuaranteedRef { beganFollowed && $0.timers.isReal ? beginTick : $0.timers.now }
    }

    /// Delivers `outcome`. Called once.
    ///
    /// - Parameter isAwaited: a task is suspended until the outcome is available.
    func conclude(isAwaited: Bool) { recordConclusion() }

    /// Returns the node of the value. Called once, after `conclude` has begun.
    @usableFromInline
    final func takeOutcome() throws -> NodePointer {
        guard let outcome = outcome.take() else { preconditionFailure("an ask was settled without an outcome") }
        return try outcome.get()
    }

    override func fire() {
        if isPending { end(throwing: timeoutError) }
        finishAccess()
    }

    /// Asks the request's queue, if it has one, whether the request has started.
    final var timeoutError: AskError {
        let isRefused = failureNotice.load(ordering: .acquiring)?.takeUnretainedValue().refuse() ?? false
        return .timeout(ask: FailedAsk(asked, timeout: .nanoseconds(timeoutNanoseconds), isRefused: isRefused))
    }

    @usableFromInline
    final var isPending: Bool { phase.load(ordering: .relaxed) < Phase.settled }

    /// Returns false if the ask was already settled. The caller then keeps the node and its value.
    @usableFromInline
    final func succeed(_ value: NodePointer) -> Bool {
        let isFirst = settle(with: .success(value))
        SimulatedEffect.record(.shares)
        return isFirst
    }

    /// Ends the ask without a reply.
    func fail(_ error: AskError) { end(throwing: Undeliverable.cause(of: error) ?? named(error)) }

    /// Adds this ask to an `AskError` that names none.
    func named(_ error: any Error) -> any Error {
        if let refusal = error as? TooLate {
            guard isPending else { return AskError.timeout }
            defer { finishAccess() }
            let isRefused = refusal.queue == ObjectIdentifier(asked)
            return AskError.timeout(ask: FailedAsk(asked, timeout: times.timeout, isRefused: isRefused))
        }
        guard isPending, let error = error as? AskError else { return error }
        defer { finishAccess() }
        // A durable call has a timer of its own, with the ask's deadline. The timers' lock orders the read.
        if case .timeout(nil) = error, asked.system.timers.deadline(of: self) != nil {
            return timeoutError
        }
        return error.naming(FailedAsk(asked, timeout: nil))
    }

    /// Returns false if the ask was already settled.
    @discardableResult
    final func end(throwing error: any Error) -> Bool { settle(with: .failure(error)) }

    /// Fires `notice` if the ask fails, before the asker learns of it. May fire it twice. Call this at most once.
    final func onFailure(_ notice: AskNotice) {
        let retained = Unmanaged.passRetained(notice)
        let isFirst = failureNotice.compareExchange(expected: nil, desired: retained, ordering: .releasing).exchanged
        if !isFirst { retained.release() }
        // Sequentially consistent: either this thread sees that the ask is settled, or `settle` sees the notice.
        atomicMemoryFence(ordering: .sequentiallyConsistent)
        if !isPending { notice.fire(at: asked) }
    }

    /// Settles the ask without an outcome. Returns false if it was already settled.
    final func cancel() -> Bool {
        guard settle() != nil else { return false }
        fireFailureNotice()
        return true
    }

    private final func fireFailureNotice() {
        atomicMemoryFence(ordering: .sequentiallyConsistent)  // see `onFailure`
        failureNotice.load(ordering: .acquiring)?.takeUnretainedValue().fire(at: asked)
    }

    private final func settle(with outcome: AskOutcome) -> Bool {
        // A stack overflow between `settle` and `conclude` would leave the asker suspended forever.
        conclave_enter_section()
        defer { conclave_leave_section() }
        guard let isAwaited = settle() else { return false }
        if case .failure(let error) = outcome {
            SimulatedEffect.record(.askFailed(error, ask: self, ActorInfo(asked)))
            fireFailureNotice()
        }
        self.outcome = outcome
        conclude(isAwaited: isAwaited)
        return true
    }

    /// Returns false if the system has shut down.
    ///
    /// - Parameter start: when the ask began, if that was not just now.
    @inline(__always) @discardableResult
    final func startTimer(_ timeout: Duration, since start: UInt64? = nil) -> Bool {
        SimulatedEffect.record(.asks(ObjectIdentifier(self)))
        timeoutNanoseconds = timeout.nanoseconds
        return system._withUnsafeGuaranteedRef { system in
            let deadline = (start ?? system.timers.now).addingWithoutOverflow(timeoutNanoseconds)
            defer { if !beganFollowed, system.openAsks.areFollowed { system.openAsks.add(self) } }
            return system.timers.addTimeout(self, deadline: deadline)
        }
    }

    /// Lets the request wait for capacity, if the overflow rule is `suspendSender`. Call it before `startTimer`.
    final func allowWaiting() {
        if withAsked({ $0.lane?.overflow == .suspendSender }) { request = CapacityWaiter(nil) }
    }

    @usableFromInline
    final func send(_ node: NodePointer) {
        guard let request, !ThreadState.current.isDiscarding else { return withAsked { $0.send(node) } }
        request.message = node
        // The result reaches the asker through its reply token.
        asked.addOrWait(request)
    }

    /// Called when the ask has ended. Destroys the request and returns true if it still waits for capacity.
    @inline(__always) @discardableResult
    final func withdrawRequest() -> Bool { request.map { asked.withdraw($0) } ?? false }

    /// The time until the timeout, and the whole timeout. Both are zero once the ask is settled.
    final var times: (remaining: Duration, timeout: Duration) {
        guard isWanted else { return (.zero, .zero) }
        defer { finishAccess() }
        guard let deadline = system._withUnsafeGuaranteedRef({ $0.timers.deadline(of: self) }) else {
            let timeout = (self as? AwaitedAsk)?.timeoutBeforeTimer ?? .zero
            return (timeout, timeout)
        }
        return (.nanoseconds(deadline - min(deadline, asked.now)), .nanoseconds(timeoutNanoseconds))
    }

    final var remainingTime: Duration { times.remaining }

    /// Best called by the asker, so that the shard of its timer stays with its processor.
    final func cancelTimer() {
        _ = system._withUnsafeGuaranteedRef { $0.timers.cancel(self) }
    }

    /// Called before a reply that may contain a token.
    @usableFromInline
    final func recordSend() { ThreadState.current.recordSend(in: system) }

    @usableFromInline
    final func recordLateReply() {
        SimulatedEffect.record(.findsAskOver(ObjectIdentifier(self)))
        system._withUnsafeGuaranteedRef { $0.recordLateReply() }
    }

    /// Like `isPending`, for the holder of the reply.
    final var isWanted: Bool {
        if isPending { return true }
        SimulatedEffect.record(.findsAskOver(ObjectIdentifier(self)))
        return false
    }

    /// Settles the ask and returns whether a task is suspended, or nil if it was already settled.
    @inline(__always)
    final func settle() -> Bool? {
        var before = phase.load(ordering: .relaxed)
        while before < Phase.settled {
            // Acquiring and releasing: this thread sees what the asker wrote before the request and the suspension.
            let (done, now) = phase.compareExchange(
                expected: before,
                desired: Phase.settled,
                ordering: .acquiringAndReleasing
            )
            if done {
                if let keyed { system._withUnsafeGuaranteedRef { $0.openAsks.close(keyed) } }
                return before == Phase.awaited
            }
            before = now
        }
        return nil
    }

    // MARK: For an asking task

    /// Marks the calling task as suspended. Returns false if the ask was already settled.
    final func beginAwaiting() -> Bool {
        // Releasing: the thread that settles sees the continuation.
        phase.compareExchange(
            expected: Phase.open,
            desired: Phase.awaited,
            successOrdering: .releasing,
            failureOrdering: .relaxed
        ).exchanged
    }

    /// Releasing: the asker sees the outcome.
    final func recordConclusion() { phase.store(Phase.concluded, ordering: .releasing) }

    /// Waits for another thread that has settled the ask.
    final func awaitConclusion() {
        var pause = Pause()
        while !isConcluded { pause.wait() }
    }

    /// Acquiring: see `recordConclusion`.
    @usableFromInline
    final var isConcluded: Bool { phase.load(ordering: .acquiring) == Phase.concluded }
}

extension ActorRef {
    /// A function of its own, because a debug build keeps `message` until its scope ends. The node must have the last
    /// copy of the token: that copy decides with which error an unanswered ask fails.
    @inlinable
    func makeRequest<Value>(
        _ promise: AskPromise,
        awaitedBy wait: HandlerWait? = nil,
        _ request: (Reply<Value>) -> sending Message
    ) -> NodePointer {
        guard wait != nil || promise.keyed != nil else { return makeNode(request(Reply(promise))) }
        var message: Transferred<Message>?
        if wait == nil, promise.keyed?.isAddressed == false {
            message = Transferred(request(Reply(promise)))
        } else if promise.watchRequest({ message = Transferred(request(Reply(promise))) }) {
            wait?.recordTokenOut()
        }
        let thread = ThreadState.current
        let outer = thread.pointee.replies.cause
        thread.pointee.replies.cause = promise.keyed ?? outer
        defer { thread.pointee.replies.cause = outer }
        return makeNode(message.take().unsafelyUnwrapped.value, awaitedBy: wait)
    }
}

extension AskPromise {
    private final class RequestObserver: SendObserver, @unchecked Sendable {
        // SAFETY: constant or atomic.
        private let ask: AskPromise
        /// Relaxed: it only matters on the thread that sets it.
        let hasSeenSend = Atomic(false)

        init(_ ask: AskPromise) { self.ask = ask }

        override func recordSend() {
            hasSeenSend.store(true, ordering: .relaxed)
            if let keyed = ask.keyed { ask.asked.system.openAsks.loosen(keyed) }
            ask.finishAccess()
        }
    }

    /// Runs the closure that makes the request. Returns true if it may have passed the token on.
    @usableFromInline
    final func watchRequest(_ body: () -> Void) -> Bool {
        let system = keyed?.isAddressed == true ? system : nil
        let shard = timerShard
        system?._withUnsafeGuaranteedRef { $0.taskWatches.add(1, in: shard) }
        defer { system?._withUnsafeGuaranteedRef { $0.taskWatches.add(-1, in: shard) } }
        var sendObserver = RequestObserver(self)
        SendObserver.watch(with: &sendObserver, body)
        return sendObserver.hasSeenSend.load(ordering: .relaxed)
    }
}

/// The node's payload is the value.
@usableFromInline typealias AskOutcome = Result<NodePointer, any Error>

extension NodePool {
    @inlinable @inline(__always)
    static func allocate(payloadBytes: Int, _ thread: ThreadPointer) -> NodePointer {
        let sizeClass = SizeClass.of(payloadBytes: payloadBytes)
        if sizeClass == SizeClass.unpooled { return allocateUnpooled(payloadBytes: payloadBytes) }
        return allocate(sizeClass, thread)
    }

    /// Stores a value that is not a message. A value with a larger alignment than the node's gets separate memory.
    @inlinable @inline(__always)
    static func store<Value>(_ value: consuming Value) -> NodePointer {
        let thread = ThreadState.current
        if MemoryLayout<Value>.alignment <= NodeHeader.payloadOffset {
            let node = allocate(payloadBytes: MemoryLayout<Value>.size, thread)
            node.payload.bindMemory(to: Value.self, capacity: 1).initialize(to: value)
            return node
        }
        let node = allocate(0, thread)
        let memory = UnsafeMutablePointer<Value>.allocate(capacity: 1)
        memory.initialize(to: value)
        node.payload.bindMemory(to: UnsafeMutablePointer<Value>.self, capacity: 1).initialize(to: memory)
        return node
    }

    /// Moves the value out of a node that `store` made, and frees the node.
    @inlinable @inline(__always)
    static func take<Value>(_ type: Value.Type, _ node: NodePointer) -> Value {
        defer { free(node, ThreadState.current) }
        if MemoryLayout<Value>.alignment <= NodeHeader.payloadOffset {
            return node.payload.assumingMemoryBound(to: Value.self).move()
        }
        let memory = node.payload.assumingMemoryBound(to: UnsafeMutablePointer<Value>.self).move()
        defer { memory.deallocate() }
        return memory.move()
    }
}
