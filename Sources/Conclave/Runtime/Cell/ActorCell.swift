internal import Dispatch
public import Synchronization

/// The reference-counted part of an actor. What every message needs is in `CellHeader` and `Incarnation`.
///
/// The parent's child table retains it until its final drain, so scheduling a live actor needs no reference counting.
@usableFromInline
final class ActorCell: @unchecked Sendable {
    // SAFETY: the scheduling right guards the variables. The exceptions are the `sibling` links, `number` and
    // `ownsName`, which the lock of the parent's child table guards.
    //
    // Exclusivity checks are off, because only one thread uses the variables at a time and no access runs other code.
    // Swift's own checks account for a sixth of an actor's total cost.

    /// The address of the last node in the mailbox, or `idle`.
    ///
    /// One exchange enqueues a message and shows whether the mailbox was idle. A separate count could disagree with the
    /// list, and two threads would run the actor.
    ///
    /// Placed right after the reference count, whose cache line most senders write to anyway.
    @usableFromInline let tail: Atomic<UInt>
    @usableFromInline let header: CellPointer
    /// The queue of a bounded mailbox. Next to `header` because senders read both.
    @usableFromInline let lane: BoundedLane?
    /// Messages go straight into the lock-free mailbox. True for a started actor with an unbounded mailbox, unless the
    /// system has an instrument or watches senders.
    @usableFromInline let isPlain = Atomic<Bool>(false)
    /// Set at termination. Senders then make dead letters themselves, so they cannot prolong the final drain.
    let hasEnded = Atomic<Bool>(false)
    /// True until `started` returns, or until the incarnation ends if an asynchronous `started` fails. Other threads
    /// may read it.
    let isStarting = Atomic<Bool>(true)
    let restart: RestartType
    let isSignificant: Bool
    let onRestart: OnRestart
    /// The parent's child table holds this actor's name.
    @exclusivity(unchecked) var ownsName = false
    @exclusivity(unchecked) var life: Lifecycle { didSet { header.pointee.isReceiving = life.phase == .running } }
    /// The parent waits for `childStarted` after the next start.
    @exclusivity(unchecked) private var isStartAnswered = false
    /// The parent has been notified that it need not wait for this actor any longer.
    @exclusivity(unchecked) private var isGone = false
    /// See `SpawnOptions.borrowsTaskThreads`. Cleared by `Context.blocking`. Declared here to avoid padding.
    let borrowsTaskThreads: Atomic<Bool>
    /// Not retained, to avoid contention on the system's reference count. Each actor retains its parent, and the root
    /// retains the system.
    let owningSystem: Unmanaged<ActorSystem>
    /// Retained; released by `deinit`. Nil for the root of a system.
    @exclusivity(unchecked) private(set) var parentReference: Unmanaged<ActorCell>?
    /// Makes the behaviour on a restart. Nil if the actor will not restart.
    @exclusivity(unchecked) var factory: AnyObject?

    @exclusivity(unchecked) var previousSibling: Unmanaged<ActorCell>?
    @exclusivity(unchecked) var nextSibling: Unmanaged<ActorCell>?
    /// The position among the parent's children; 0 before the actor is added to them.
    @exclusivity(unchecked) var number = ChildNumber(0)
    /// Children, monitors and timers. Nil until the first one is needed.
    @exclusivity(unchecked) var relations: CellRelations?
    /// The address of `relations.children`, so that snapshots and other threads can use it without retaining it.
    let childTableAddress = Atomic<UInt>(0)
    /// The name and the options for stopping, if any was given.
    private let particulars: Particulars?
    /// The deadline that the mail taken from the system lane has set.
    @exclusivity(unchecked) var codeDeadline = CodeDeadline()

    init(
        runtime: any BehaviorRuntime.Type,
        system: Unmanaged<ActorSystem>,
        parent: Unmanaged<ActorCell>?,
        name: String?,
        options: SpawnOptions,
        factory: AnyObject?
    ) {
        let thread = ThreadState.current
        owningSystem = system
        parentReference = parent?.retain()
        self.factory = factory
        lane = BoundedLane.make(options.mailbox)
        let isInstrumented = system._withUnsafeGuaranteedRef { $0.instrument != nil }
        restart = options.restart
        life = Lifecycle(restart: parent == nil ? .temporary : options.restart)
        isSignificant = options.isSignificant
        onRestart = options.onRestart
        borrowsTaskThreads = Atomic(system._withUnsafeGuaranteedRef { $0.lendsTaskThreads(to: options) })
        let stopsAsUsual = options.shutdown == nil && options.onStop == .cancelHandler && !options.stopsAfterMail
        particulars = name == nil && stopsAsUsual ? nil : Particulars(name: name, options)
        header = NodePool.allocateMemory(MemoryLayout<CellHeader>.size, alignment: 8, thread)
            .bindMemory(to: CellHeader.self, capacity: 1)
        // A hollow node keeps the mailbox from being idle: the spawner holds the scheduling right during the start.
        let first = NodePool.allocate(0, thread)
        first.pointee.kind = .hollow
        tail = Atomic(first.address)
        header.initialize(
            to: CellHeader(
                runtime: runtime,
                workersID: Atomic(
                    options.runsOn == .ownThread
                        ? 0 : system._withUnsafeGuaranteedRef { UInt(bitPattern: ObjectIdentifier($0.scheduler)) }
                ),
                cellReference: .passUnretained(self),
                systemLane: Atomic(0),
                head: first,
                incarnationAddress: Atomic(.make(runtime, header, thread)),
                isTerminated: Atomic(false),
                isInstrumented: isInstrumented,
                runsOnOwnThread: options.runsOn == .ownThread
            )
        )
        if options.intensity != .default { require().intensity = options.intensity }
        if let backoff = options.backoff { require().backoff = BackoffHistory(backoff) }
        if options.runsOn == .ownThread { makeOwnQueue() }
        system._withUnsafeGuaranteedRef { $0.cellCount.add(1, thread) }
    }

    deinit {
        let thread = ThreadState.current
        owningSystem._withUnsafeGuaranteedRef { $0.cellCount.add(-1, thread) }
        // Avoids recursive release, because the error may refer to another failed actor.
        if case .failed = life.endReason { thread.release(life.endReason as Any) { life.releaseReason() } }
        incarnation.free(thread)
        NodePool.freeMemory(header.deinitialize(count: 1), MemoryLayout<CellHeader>.size, alignment: 8, thread)
        // Not recursive: this may be the last reference to a long chain of ended ancestors.
        var link = parentReference
        while let reference = link {
            var above = reference.takeRetainedValue()
            link = nil
            if isKnownUniquelyReferenced(&above) { swap(&link, &above.parentReference) }
        }
    }

    /// See `CellHeader.incarnation`.
    var incarnation: IncarnationPointer { header.pointee.incarnation }

    /// Why the actor ended; nil while it lives. The caller must hold the scheduling right or have seen `hasEnded`.
    /// Reads only the two fields of `life` that are constant after termination.
    var exitReason: ExitReason? { life.phase == .terminated ? life.endReason : nil }

    var parent: ActorCell? { parentReference?.takeUnretainedValue() }

    var system: ActorSystem { owningSystem.takeUnretainedValue() }

    /// Unique among the parent's children. Nil if not given.
    var name: String? { particulars?.name ?? lane?.keeper?.name }

    var onStop: OnStop { particulars?.onStop ?? .cancelHandler }

    var stopsAfterMail: Bool { particulars?.stopsAfterMail ?? false }

    /// How the parent stops this actor.
    var shutdown: Shutdown {
        particulars?.shutdown ?? (header.pointee.runtime.isSupervisor ? .infinite : .default)
    }

    func require() -> CellRelations {
        if let relations { return relations }
        let made = CellRelations()
        relations = made
        return made
    }

    func makeOwnQueue() { require().ownQueue = DispatchQueue(label: "conclave.\(name ?? "actor")") }

    var ownQueue: DispatchQueue {
        guard let queue = relations?.ownQueue else { preconditionFailure("\(path) has no thread of its own") }
        return queue
    }

    /// The position in the tree, as `/parent/child`. An actor without a name appears as its type.
    var path: String {
        guard parent != nil else { return "/" }
        // Not recursive: a tree may be deeper than the stack.
        var names: [String] = []
        var cell = self
        while let parent = cell.parent {
            names.append(cell.name ?? "\(cell.header.pointee.runtime)")
            cell = parent
        }
        return "/" + names.reversed().joined(separator: "/")
    }

    // MARK: Starting

    /// Runs the first start on the calling thread. If the start throws, the actor ends, although its children may still
    /// be stopping when this method returns.
    ///
    /// - Parameter make: a `FirstStart` that makes the behaviour; nil to use the factory.
    @usableFromInline
    func startFirst(_ make: UnsafeRawPointer?) throws {
        let thread = ThreadState.current
        let running = thread.pointee.running.load(ordering: .relaxed)
        let incarnation = incarnation
        var frame = StartFrame(incarnation: incarnation, outer: thread.pointee.starting, running: running)
        // If an agent's action is spawning this actor, the actor's sends must not be held with the agent's.
        let held = thread.pointee.heldSends
        thread.pointee.heldSends = nil
        defer { thread.pointee.heldSends = held }
        do {
            try withUnsafeMutablePointer(to: &frame) { frame in
                thread.pointee.starting = frame
                defer { thread.pointee.starting = frame.pointee.outer }
                thread.pointee.firstStart = make
                try start()
            }
        } catch is AbandonedStart {
            _ = incarnation.finishIfAbandoned()
            frame.end(thread)
            throw SpawnError.parentStopping
        } catch {
            life.beginEnding(.failed(error), isFinal: true)
            // Release the name now, so that the caller can reuse it while the children are still stopping.
            releaseName()
            withdrawReservedNames()
            stopChildren()
            if attendInPassing() {
                precondition(life.phase == .terminated, "\(path) failed to start and yet is running")
                header.schedule(thread)  // to drain its mailbox
            }
            throw error
        }
        if incarnation.pointee.isAwaiting { return header.schedule(thread) }
        // An actor that stopped itself in `started` ends here, without being scheduled or waiting for its parent.
        if incarnation.pointee.needsAttention {
            guard attendInPassing() else { return }
            if life.phase == .terminated { return header.schedule(thread) }
        }
        let first = header.pointee.head.unsafelyUnwrapped
        let isIdle = !incarnation.pointee.needsAttention && header.becomeIdle(after: first)
        if isIdle { NodePool.free(first, thread) } else { header.schedule(thread) }
    }

    /// Calls `attend` on the spawning thread, then restores the thread's state for the code that called `spawn`.
    private func attendInPassing() -> Bool {
        let thread = ThreadState.current
        let running = thread.pointee.running.load(ordering: .relaxed)
        var frame = StartFrame(incarnation: incarnation, outer: thread.pointee.starting, running: running)
        defer {
            frame.end(thread)
            // `attend` overwrote `running`, so a check for overdue code may have missed the spawning actor.
            if running != ThreadState.job {
                IncarnationPointer(bitPattern: running)?.call {
                    $0.expectEndOfHook(minimumWait: CodeDeadline.graceNanoseconds)
                }
            }
        }
        return withUnsafeMutablePointer(to: &frame) { frame in
            thread.pointee.starting = frame
            defer { thread.pointee.starting = frame.pointee.outer }
            return incarnation.attend()
        }
    }

    /// Undoes the initialiser for an actor that was rejected before its start.
    func discardUnstarted() {
        NodePool.free(header.pointee.head.unsafelyUnwrapped, ThreadState.current)
    }

    func start() throws {
        let thread = ThreadState.current
        let before = thread.pointee.current
        let incarnation = incarnation
        thread.pointee.current = incarnation
        defer { thread.pointee.current = before }
        // Relaxed: only messages that `started` itself sends must find the actor starting.
        isStarting.store(true, ordering: .relaxed)
        isPlain.store(false, ordering: .relaxed)
        if let backoff = relations?.backoff { backoff.noteStart(at: system.timers.now) }
        incarnation.pointee.owesBatchEnd = false
        var failure: (any Error)?
        thread.enterCode()
        do { try header.pointee.runtime.startBehavior(RunnableCell(incarnation)) } catch { failure = error }
        thread.leaveCode()
        incarnation.pointee.hasBehavior = failure == nil
        if incarnation.pointee.isAbandoned { throw AbandonedStart() }
        if let failure {
            startIsOver()
            throw failure
        }
        life.start()
        // An asynchronous `started` may be suspended, or may have failed the actor.
        if !incarnation.pointee.isAwaiting, life.endReason?.isNormal ?? true { finishStart() }
        if restart == .temporary { factory = nil }
    }

    /// `started` has succeeded.
    func finishStart() {
        startIsOver()
        showReservedNames()
        if header.pointee.isInstrumented {
            instrument?.pointee.actorStarted(ActorInfo(self), incarnation: Int(life.incarnation))
        }
    }

    private func startIsOver() {
        isStarting.store(false, ordering: .relaxed)
        let watchesSenders = owningSystem._withUnsafeGuaranteedRef { $0.onOutsider != nil }
        isPlain.store(lane == nil && !header.pointee.isInstrumented && !watchesSenders, ordering: .relaxed)
    }

    // MARK: Attention

    /// Ends the incarnation after the current handler. A failure takes precedence over a stop.
    func requestEnd(_ reason: ExitReason) {
        // Not a failure: the runtime has cancelled the handler.
        if case .failed(let error) = reason, error is CancellationError, life.phase == .ending { return }
        life.requestEnd(reason)
        incarnation.pointee.needsAttention = true
    }

    /// A handler dropped the token of an ask. The asker's error depends on whether the handler fails.
    func noteDropped(_ ask: AskPromise) {
        require().droppedAsks.append(ask)
        incarnation.pointee.needsAttention = true
    }

    /// Fails asks whose tokens were dropped. Called when the handler returns, and before it awaits or blocks.
    func failDroppedAsks() {
        guard let relations, !relations.droppedAsks.isEmpty else { return }
        let failure: AskError =
            if let exitReason = exitReason {
                .stopped(by: exitReason)
            } else if let endReason = life.endReason {
                life.willRestart(after: endReason) ? .restarted(by: endReason) : .stopped(by: endReason)
            } else {
                .unanswered
            }
        for ask in relations.takeDroppedAsks() { ask.fail(failure) }
    }

    fileprivate enum Attended {
        /// The caller still has the scheduling right and must schedule the actor again.
        case goesOn
        /// The scheduling right has been released.
        case isDone
        /// Another thread has taken the scheduling right while this one ran the actor's code.
        case isAbandoned
    }

    fileprivate func attend(in incarnation: IncarnationPointer) -> Attended {
        while true {
            if isHandlerOver { attendToHandler() }
            handleMail(in: incarnation)
            if incarnation.pointee.isAbandoned { return .isAbandoned }
            if isHandlerOver { continue }  // `started` of a restart needs attention
            switch life.phase {
            case .starting:
                if !startIfAllowed(), header.park() { return .isDone }
                if incarnation.pointee.isAbandoned { return .isAbandoned }
            case .running:
                // System mail resumes a suspended handler. Yield to other actors even if mail is waiting.
                return incarnation.pointee.isAwaiting && header.park() ? .isDone : .goesOn
            case .ending:
                let isAlone = isLastChildGone  // also stops children while a handler awaits
                if incarnation.pointee.isAwaiting {
                    // A stop waits for the handler, which it has cancelled. A kill does not.
                    guard case .killed = life.endReason else { return header.park() ? .isDone : .goesOn }
                    abandonTask()
                    return .isDone
                }
                if isAlone { endIncarnation() } else if header.park() { return .isDone }
                if incarnation.pointee.isAbandoned { return .isAbandoned }
            case .suspended:
                if header.park() { return .isDone }
            case .terminated:
                // Access `isGone` before the drain releases the scheduling right. After the drain, another thread may
                // already be handling a late order from the parent.
                let (wasGone, byItself) = (isGone, !life.isFinal)
                isGone = true
                guard drainTerminated(sender: nil, atMost: BatchLimit.untimedMessages, isFirst: !wasGone) else {
                    isGone = wasGone
                    return .goesOn
                }
                if !wasGone {
                    reportDroppedMail()
                    if let parentReference {
                        parentReference._withUnsafeGuaranteedRef { $0.childIsGone(self, byItself: byItself) }
                    } else {
                        system.rootIsGone()
                    }
                    factory = nil
                }
                return .isDone
            }
        }
    }

    /// Handles system mail. While one item runs actor code, which may be abandoned, the rest waits in `unreadMail`.
    private func handleMail(in incarnation: IncarnationPointer) {
        guard header.hasSystemMail || relations?.unreadMail.isEmpty == false else { return }
        var mail = header.takeSystemMail()[...]
        codeDeadline.receive(mail)
        if let relations, !relations.unreadMail.isEmpty {
            swap(&mail, &relations.unreadMail)
            mail.append(contentsOf: relations.unreadMail)
            relations.unreadMail = []
        }
        while let next = mail.popFirst() {
            let keeper = next.runsCode && !mail.isEmpty ? require() : nil
            if let keeper { swap(&mail, &keeper.unreadMail) }
            handle(next)
            if incarnation.pointee.isAbandoned { return }
            if let keeper { swap(&mail, &keeper.unreadMail) }
        }
    }

    /// A handler has returned, failed or stopped the actor, and needs attention.
    private var isHandlerOver: Bool { incarnation.pointee.needsAttention && !incarnation.pointee.isAwaiting }

    private func attendToHandler() {
        incarnation.pointee.needsAttention = false
        failDroppedAsks()
        if relations?.unstashes == true { restoreStash() }
        restoreSentInStart()
        if life.mustEnd { beginEnding() }
    }

    func handle(_ mail: SystemMail) {
        switch mail {
        case .stop: take(life.receiveExit(.shutdown))
        case .kill: take(life.receiveExit(.killed))
        case .end(let order): take(life.receiveOrder(order), deadline: order.deadline)
        case .endTimeOver(let entry): if relations?.endTimer === entry { take(life.receiveTimeout()) }
        case .watch(let watch):
            if exitReason != nil { watch.deliverDown(.noProcess) } else { require().add(watch) }
        case .unwatch(let watch): relations?.remove(watch)
        case .link(let link): accept(link)
        case .unlink(let link): relations?.removeLinks(to: link.other(than: self)) { $0 === link }
        case .childEnded(let child, let notBefore):
            supervise(child) { $0.childEnded(child.number, notBefore: notBefore, now: $1, children: $2) }
        case .childStopped(let child): supervise(child) { $0.childStopped(child.number, now: $1, children: $2) }
        case .childStarted(let child): supervise(child) { $0.childStarted(child.number, now: $1, children: $2) }
        case .childGone(let child, let byItself):
            // A group restart may have replaced the child before this report arrived.
            if let successor = relations?.children?.member(child.number), successor !== child { return }
            supervise(nil) { $0.childGone(child.asEnded(byItself), byItself: byItself, now: $1, children: $2) }
        case .restart(let notBefore, let isAnswered): restart(notBefore: notBefore, isAnswered: isAnswered)
        case .backoffOver(let entry): if relations?.restartTimer === entry { restartIncarnation() }
        case .mailboxOverflowed: failOverOverflow()
        case .inspect(let inquiry): answer(inquiry)
        case .endBatch: break  // the batch is over already
        case .job(let job): job.run(for: self)
        }
    }

    /// Performs the step that an exit signal or an order has led to.
    private func take(_ step: Lifecycle.Step, deadline: UInt64? = nil) {
        switch step {
        case .nothing: break
        case .beginEnding:
            stopChildren()
            startEndTimer(deadline)
        case .finishMail:
            deliver(EndOfMail(self))
            if let deadline { setEndTimer(deadline) }
        case .killChildren: killChildren()
        case .limitTime: startEndTimer(deadline)
        case .terminate(let reason): terminate(reason)
        case .confirm:
            relations?.clearTimers(system.timers)
            parent?.header.post(.childStopped(self))
        }
    }

    /// Limits how long an ending actor waits for its children or for a handler that awaits.
    func startEndTimer(_ deadline: UInt64?) {
        guard let deadline, let relations, relations.children?.last != nil || incarnation.pointee.isAwaiting else {
            return
        }
        setEndTimer(deadline)
    }

    private func setEndTimer(_ deadline: UInt64) {
        let relations = require()
        if let earlier = relations.endTimer, earlier.deadline <= deadline { return }
        // The entry captures `self` strongly and is dropped when the incarnation ends. A weak capture would permanently
        // move the reference count to a side table, which is several times slower.
        let entry = TimerCallback { entry in
            self.header.post(.endTimeOver(entry))
            // An actor that finishes its mail may have begun a handler since the last check.
            self.checkCode(after: deadline)
        }
        if let earlier = relations.endTimer { system.timers.cancel(earlier) }
        relations.endTimer = entry
        system.timers.add(entry, deadline: deadline)
    }

    private func killChildren() {
        guard let children = relations?.children else { return }
        for child in children.stopTogether ? children.all : [children.stoppingChild].compactMap({ $0 }) {
            child.orderEnd(isFinal: true, kills: true)
        }
    }

    // MARK: The end of an incarnation

    /// A message found the mailbox full, and the overflow policy is `fail`.
    private func failOverOverflow() {
        guard let lane else { preconditionFailure("\(path) has no bounded mailbox") }
        lane.noteFailure()
        guard life.phase == .running else { return }  // it ends anyway
        beginEnding(.failed(MailboxOverflow(capacity: lane.capacity)))
    }

    /// Ends the incarnation, for `reason` or for the reason that a handler gave.
    func beginEnding(_ reason: ExitReason? = nil, isFinal: Bool = false) {
        life.beginEnding(reason, isFinal: isFinal)
        stopChildren()
    }

    private func stopChildren() {
        if parentReference == nil { system.endReport.beginShutdown() }
        if onStop == .cancelHandler { relations?.handler?.cancel() }
        if let children = relations?.children {
            children.close()
            stopNextChildren()
        }
    }

    /// Stops the children one by one, youngest first, or all at once if `stopTogether` is set.
    private func stopNextChildren() {
        guard let children = relations?.children, let last = children.last else { return }
        var isKilled = false
        if case .killed = life.endReason { isKilled = true }
        // A handler that is allowed to finish may still need the children. `isLastChildGone` stops them later.
        if onStop == .finishHandler, incarnation.pointee.isAwaiting, !isKilled { return }
        children.stoppingChild = last
        for child in children.stopTogether ? children.nextToStopTogether() : [last] {
            child.orderEnd(isFinal: true, kills: isKilled)
        }
    }

    /// Whether all children are gone. Stops the next child once the previous one has ended.
    private var isLastChildGone: Bool {
        guard let children = relations?.children else { return true }
        guard let last = children.last else {
            children.stoppingChild = nil
            return true
        }
        if children.stopTogether ? children.pace != nil : children.stoppingChild !== last { stopNextChildren() }
        return false
    }

    /// Returns early if `stopping` is suspended, and is called again when the hook has returned.
    private func endIncarnation() {
        let incarnation = incarnation
        var reason = life.endReason ?? .shutdown
        var isSuspended = life.willRestart(after: reason)
        let isThrown =
            parentReference == nil || (life.incarnation == 1 && !incarnation.pointee.hasBehavior && life.isFinal)
        let thread = ThreadState.current
        thread.withAskFailure(isSuspended ? .restarted(by: reason) : .stopped(by: reason)) {
            if incarnation.pointee.hasBehavior {
                incarnation.pointee.hasBehavior = false
                let reasonForHook = skipsStopping ? .killed : reason
                limitStoppingHook(after: reasonForHook)
                incarnation.enterHook(thread)
                thread.enterCode()
                header.pointee.runtime.endBehavior(RunnableCell(incarnation), reasonForHook)
                thread.leaveCode()
                if incarnation.pointee.isAbandoned { return }
                thread.leave()
                if incarnation.pointee.isAwaiting { return }
            }
            // After the `stopping` hook, which may have started timers and monitors.
            relations?.endActivities()
            restoreStash()
            restoreSentInStart()
            relations?.clearTimers(system.timers)
        }
        if incarnation.pointee.isAbandoned { return }
        if incarnation.pointee.isAwaiting { return watchStoppingHook(after: reason, isThrown: isThrown) }
        // Relaxed: see `start`.
        if isStarting.load(ordering: .relaxed) { startIsOver() }
        relations?.hasBegunStopping = false
        incarnation.pointee.needsAttention = false
        // `stopping` may have thrown.
        if case .failed(let error) = life.endReason {
            reason = .failed(error)
            isSuspended = life.willRestart(after: reason)
        }
        if case .failed(let error) = reason, relations?.hasReportedFailure != true {
            system.publishFailure(path: path, error, isThrown: isThrown)
        }
        relations?.hasReportedFailure = false
        if isSuspended, let parent {
            life.suspend()
            reportDroppedMail()
            relations?.endLinks(of: self, reason)
            if life.isEndOrdered {
                parent.header.post(.childStopped(self))
            } else {
                parent.header.post(.childEnded(self, notBefore: endOfBackoff()))
            }
        } else {
            terminate(reason)
        }
    }

    private func endOfBackoff() -> UInt64 {
        guard let backoff = relations?.backoff else { return 0 }
        let now = system.timers.now
        return now + backoff.delay(at: now, random: system.random())
    }

    private func restart(notBefore: UInt64, isAnswered: Bool) {
        guard life.phase == .suspended else { return }
        isStartAnswered = isAnswered
        let now = system.timers.now
        guard notBefore > now else { return restartIncarnation() }
        let entry = TimerCallback { entry in self.header.post(.backoffOver(entry)) }
        require().restartTimer = entry
        publish(.restartDelayed(path: path, by: .nanoseconds(Int64(clamping: notBefore - now))))
        system.timers.add(entry, deadline: notBefore)
    }

    private func restartIncarnation() {
        guard life.phase == .suspended else { return }
        if onRestart == .discardMailbox { discardMessages() }
        life.restartIncarnation()
        codeDeadline = CodeDeadline(unread: relations?.unreadMail ?? [])
        if codeDeadline.isSet { codeDeadline.allowGrace(from: system.timers.now) }
        expectEndOfHook()
        if let relations {
            relations.restartTimer = nil
            relations.children?.reopen(relations.intensity)
        }
        let thread = ThreadState.current
        incarnation.enterHook(thread)
        defer { thread.leave() }
        do {
            try start()
            let relations = require()
            relations.restartCount += 1
            system.counters.restarts.add(1, ordering: .relaxed)
            publish(.actorRestarted(path: path, restarts: relations.restartCount))
            if isStartAnswered { parent?.header.post(.childStarted(self)) }
        } catch is AbandonedStart {
            // Another thread runs this actor now.
        } catch {
            beginEnding(.failed(error))
        }
    }

    // MARK: Termination

    private func terminate(_ reason: ExitReason) {
        life.terminate(reason)
        header.pointee.markTerminated()
        lane?.close(reason)
        releaseName()
        if parent == nil {
            system.rootHasEnded(reason)
            system.summarizeShutdown()
        }
        publish(.actorStopped(path: path, reason: reason))
        if header.pointee.isInstrumented { instrument?.pointee.actorEnded(ActorInfo(self), reason: reason) }
        if let relations {
            relations.deliverDowns(reason)
            relations.endLinks(of: self, reason)
            relations.clearTimers(system.timers)
        }
        lane?.keeper?.actorEnded(self)
        // Releasing: a thread that sees the flag also sees the reason.
        hasEnded.store(true, ordering: .releasing)
        // Relaxed: only a hint. A sender that reads the old value uses the mailbox, which is drained.
        isPlain.store(false, ordering: .relaxed)
    }
}

extension UnsafeMutablePointer where Pointee == Incarnation {
    /// Handles everything but messages. Returns true if the caller keeps the scheduling right and must reschedule.
    ///
    /// No handler is running, so a dropped token fails its ask at once. May release the last reference to the actor.
    func attend() -> Bool {
        let thread = ThreadState.current
        thread.leave()
        let before = thread.pointee.current.take()
        defer { thread.pointee.current = before }
        if finishIfAbandoned() { return false }
        return withExtendedLifetime(pointee.cell) { cell in
            let attended = cell.attend(in: self)
            if attended == .isAbandoned { _ = finishIfAbandoned() }
            return attended == .goesOn
        }
    }
}

/// Thrown when a start returns after it was abandoned.
struct AbandonedStart: Error {}
