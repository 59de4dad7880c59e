internal import Dispatch
public import Synchronization

/// The reference-counted part of an actor. What every message needs is in `CellHeader` and `Incarnation`.
///
/// The parent's child table retains it until its final drain, so scheduling a live actor needs no reference counting.
@usableFromInline
final class ActorCell: @unchecked Sendable {
    // SAFETY: the scheduling right guards the variables. The exceptions are the `sibling` links, `number` and
    // `holdsPlace`, which the lock of the parent's child table guards. While the actor has a task, see `HandlerLock`.
    //
    // Exclusivity checks are off, because only one thread uses the variables at a time and no access runs other code.
    // Swift's own checks account for a sixth of an actor's total cost.

    /// The address of the last node in the mailbox, with `NodeBlock.tailBit` if it lies in a block, or `idle`.
    ///
    /// One exchange enqueues a message and shows whether the mailbox was idle. A separate count could disagree with the
    /// list, and two threads would run the actor.
    ///
    /// Placed right after the reference count, whose cache line most senders write to anyway.
    @usableFromInline let tail: Atomic<UInt>
    @usableFromInline let header: CellPointer
    /// The queue of a bounded mailbox. Next to `header` because senders read both.
    @usableFromInline let lane: BoundedLane?
    /// Messages go straight into the lock-free mailbox. True for a started actor with an unbounded mailbox, unless it
    /// is a `KeyedActors`, or the system has an instrument or watches senders.
    @usableFromInline let usesFastPath = Atomic<Bool>(false)
    /// Set at termination. Senders then make dead letters themselves, so they cannot prolong the final drain.
    /// Always set for a `Proxy` or a `Mapping`, so that the tests for one cost a living actor nothing.
    let hasEnded = Atomic<Bool>(false)
    /// True until `started` returns, or until the incarnation ends if an asynchronous `started` fails. Other threads
    /// may read it.
    let isStarting = Atomic<Bool>(true)
    /// See `SpawnOptions.borrowsTaskThreads`. Cleared by `Context.blocking`.
    let borrowsTaskThreads: Atomic<Bool>
    let restart: RestartType
    let isSignificant: Bool
    let onRestart: OnRestart
    /// Counts the nodes since the mailbox was idle or a block ended early. Relaxed: a hint, which may miss some.
    @usableFromInline let backlog = Atomic<UInt8>(0)
    @exclusivity(unchecked) var life: Lifecycle {
        didSet { header.pointee.intake = life.phase == .running ? .open : .closed }
    }
    /// The parent's child table counts this actor, and holds its name if it has one.
    @exclusivity(unchecked) var holdsPlace = false
    /// Set while the actor takes only system mail, which then needs no node in the mailbox: see `push`.
    let takesOnlySystemMail = Atomic<Bool>(false)
    /// Whether `sideTable.waits` has an ask. Changed under its lock. An asker sets its own flag and then reads others,
    /// both sequentially consistent. So at least one ask of a cycle sees all the others.
    let hasWaits = Atomic<Bool>(false)
    /// The parent has been notified that it need not wait for this actor any longer.
    @exclusivity(unchecked) var isGone = false
    /// The stops behind which mail is refused, until the incarnation that reaches one is over, and `FailedTree.bit`.
    /// Relaxed: a sender reads it under the lock that orders its message with such a stop.
    let endsOfMail = Atomic<UInt16>(0)
    /// Not retained, to avoid contention on the system's reference count. Each actor retains its parent, and the root
    /// retains the system.
    @usableFromInline let owningSystem: Unmanaged<ActorSystem>
    /// Retained; released by `deinit`. Nil for the root of a system.
    @exclusivity(unchecked) private(set) var parentReference: Unmanaged<ActorCell>?
    /// Makes the behaviour on a restart. Nil if the actor will not restart.
    @exclusivity(unchecked) var factory: AnyObject?

    @exclusivity(unchecked) var previousSibling: Unmanaged<ActorCell>?
    @exclusivity(unchecked) var nextSibling: Unmanaged<ActorCell>?
    /// The position among the parent's children; 0 before the actor is added to them.
    @exclusivity(unchecked) var number = ChildNumber(0)
    /// Set once, and released by `deinit`. Atomic, because an asker on another thread may set it to count its wait.
    /// Acquiring and releasing: a thread that finds the table sees it initialised.
    private let sideTableReference = Atomic<Unmanaged<CellSideTable>?>(nil)
    /// `sideTable.children`, so that snapshots and other threads can use it without retaining it.
    let sharedChildren = Atomic<Unmanaged<ChildTable>?>(nil)
    /// The name and the rare options, if any was given.
    private let extendedOptions: ExtendedOptions?
    /// The deadline that the mail taken from the system lane has set.
    @exclusivity(unchecked) var codeDeadline = CodeDeadline()

    @inline(__always)
    init(
        runtime: any BehaviorRuntime.Type,
        system: Unmanaged<ActorSystem>,
        parent: Unmanaged<ActorCell>?,
        name: String?,
        options: SpawnOptions,
        factory: AnyObject?,
        proxy: Proxy? = nil,
        mapping: Mapping? = nil
    ) {
        let thread = ThreadState.current
        owningSystem = system
        parentReference = parent?.retain()
        self.factory = factory
        let isInTree = parent?._withUnsafeGuaranteedRef { $0.header.pointee.standby == .tree } == true
        let standby = isInTree ? .tree : options.standby
        if case .bounded(let capacity, let overflow) = options.mailbox {
            lane = BoundedLane(capacity: capacity, overflow: overflow)
        } else {
            lane = nil
        }
        let isInstrumented = system._withUnsafeGuaranteedRef { $0.instrument != nil }
        restart = options.restart
        life = Lifecycle(restart: parent == nil ? .temporary : options.restart)
        isSignificant = options.isSignificant
        onRestart = options.onRestart
        borrowsTaskThreads = Atomic(
            standby == .none && system._withUnsafeGuaranteedRef { $0.lendsTaskThreads(to: options) }
        )
        let stopsAsUsual = options.shutdown == nil && options.onStop == .finishHandler
        let isUsual = stopsAsUsual && options.startTimeout == nil && options.onFailure == nil
        let origin = thread.pointee.nextOrigin
        if origin != .parent { thread.pointee.nextOrigin = .parent }
        extendedOptions =
            name == nil && isUsual && origin == .parent
            ? nil : ExtendedOptions(name: name, options, origin, proxy: proxy, mapping: mapping)
        let incarnation: IncarnationPointer
        (header, incarnation) = ActorMemory(for: runtime).makeActor(thread)
        // A stub node keeps the mailbox from being idle: the spawner holds the scheduling right during the start.
        let first = NodePool.allocate(0, thread)
        first.pointee.kind = .stub
        tail = Atomic(first.address)
        header.initialize(
            to: CellHeader(
                runtime: runtime,
                workersID: Atomic(
                    options.runsOn == .ownThread || standby != .none
                        ? 0 : system._withUnsafeGuaranteedRef { UInt(bitPattern: ObjectIdentifier($0.scheduler)) }
                ),
                cellReference: .passUnretained(self),
                systemLane: Atomic(0),
                head: first,
                incarnationAddress: Atomic(incarnation),
                isTerminated: Atomic(false),
                isInstrumented: isInstrumented,
                runsOnOwnThread: options.runsOn == .ownThread,
                standby: standby
            )
        )
        if options.intensity != .default { ensureSideTable().intensity = options.intensity }
        if let backoff = options.backoff {
            ensureSideTable().starts.backoff = BackoffHistory(backoff, isUnlimited: options.restartsWithoutLimit)
        }
        if options.runsOn == .ownThread {
            makeOwnQueue()
        } else if standby != .none, let scheduler = self.system.scheduler as? DispatchScheduler {
            ensureSideTable().standby = (scheduler, scheduler.makeStandbySlot())
        }
        system._withUnsafeGuaranteedRef { $0.cellCount.add(1, thread) }
    }

    deinit {
        let thread = ThreadState.current
        owningSystem._withUnsafeGuaranteedRef { $0.cellCount.add(-1, thread) }
        // Avoids recursive release, because the error may refer to another failed actor.
        if case .failed = life.endReason { thread.release(life.endReason as Any) { life.releaseReason() } }
        memory.free(header, thread)
        // Not recursive: this may be the last reference to a long chain of ended ancestors.
        var link = parentReference
        while let reference = link {
            var above = reference.takeRetainedValue()
            link = nil
            if isKnownUniquelyReferenced(&above) { swap(&link, &above.parentReference) }
        }
        sideTableReference.load(ordering: .acquiring)?.release()
    }

    var memory: ActorMemory { ActorMemory(for: header.pointee.runtime) }

    /// See `CellHeader.incarnation`.
    var incarnation: IncarnationPointer { header.pointee.incarnation }

    /// Why the actor ended; nil while it lives. The caller must hold the scheduling right or have seen `hasEnded`.
    /// Reads only the two fields of `life` that are constant after termination.
    var exitReason: ExitReason? { life.phase == .terminated ? life.endReason : nil }

    var parent: ActorCell? { parentReference?.takeUnretainedValue() }

    var system: ActorSystem { owningSystem.takeUnretainedValue() }

    /// The time of this actor's system, in nanoseconds.
    @usableFromInline var now: UInt64 { owningSystem._withUnsafeGuaranteedRef { $0.timers.now } }

    /// Unique among the parent's children. Nil if not given.
    var name: String? { extendedOptions?.name ?? lane?.delegate?.name }

    /// Relaxed: a proxy's flag is set before another thread knows its cell.
    var proxy: Proxy? { hasEnded.load(ordering: .relaxed) ? extendedOptions?.proxy : nil }

    /// Relaxed: as for `proxy`.
    var mapping: Mapping? { hasEnded.load(ordering: .relaxed) ? extendedOptions?.mapping : nil }

    var onStop: OnStop { extendedOptions?.onStop ?? .finishHandler }

    /// Whether a stop lets the actor finish its handler, its mail and its results.
    var finishesMail: Bool { onStop == .finishHandler }

    var startTimeout: Duration? { extendedOptions?.startTimeout }

    var onFailure: (@Sendable (any Error) -> OnFailure)? { extendedOptions?.onFailure }

    var markedOrigin: ActorOrigin { extendedOptions?.origin ?? .parent }

    /// How the parent stops this actor.
    var shutdown: Shutdown {
        extendedOptions?.shutdown ?? (header.pointee.runtime.isSupervisor ? .infinite : .default)
    }

    var hasChosenShutdown: Bool { extendedOptions?.shutdown != nil }

    /// Children, monitors and timers. Nil until the first one is needed.
    @inline(__always)
    var sideTable: CellSideTable? { sideTableReference.load(ordering: .acquiring)?.takeUnretainedValue() }

    func ensureSideTable() -> CellSideTable { sideTable ?? makeSideTable().takeUnretainedValue() }

    /// Like `ensureSideTable`, without a retain. SAFETY: `sideTable` never changes once it is set.
    @inline(__always)
    func withSideTable<Result>(_ body: (CellSideTable) -> Result) -> Result {
        (sideTableReference.load(ordering: .acquiring) ?? makeSideTable())._withUnsafeGuaranteedRef(body)
    }

    @inline(never)
    private func makeSideTable() -> Unmanaged<CellSideTable> {
        let made = Unmanaged.passRetained(CellSideTable())
        let result = sideTableReference.compareExchange(expected: nil, desired: made, ordering: .acquiringAndReleasing)
        if !result.exchanged { made.release() }
        return result.original ?? made
    }

    func makeOwnQueue() { ensureSideTable().ownQueue = DispatchQueue(label: "conclave.\(name ?? "actor")") }

    var ownQueue: DispatchQueue {
        guard let queue = sideTable?.ownQueue else { preconditionFailure("\(path) has no thread of its own") }
        return queue
    }

    /// The name, or else the type of the behaviour.
    var label: String { name ?? "\(header.pointee.runtime)" }

    /// The position in the tree, as `/parent/child`.
    var path: String {
        guard parent != nil else { return "/" }
        // Not recursive: a tree may be deeper than the stack.
        var names: [String] = []
        var cell = self
        while let parent = cell.parent {
            names.append(cell.label)
            cell = parent
        }
        return "/" + names.reversed().joined(separator: "/")
    }
}
