// Actors that get their mailbox at once, and start later on a worker.

internal import Synchronization

/// Lets a parent decide when a child starts, and tells it of the start and the end.
///
/// The child's bounded mailbox retains its keeper. A name and a monitor would cost several times as much memory. The
/// keeper is a `TimerEntry`, so that the parent can sort its children in a `TimerHeap`.
@usableFromInline
class MailboxKeeper: TimerEntry, @unchecked Sendable {
    // SAFETY: `lock` guards the private variables. The actor writes `hasFinishedMail`, and its parent reads it after
    // the actor's end.

    /// Relaxed: the system mail that follows the store makes it visible.
    final let mayStart = Atomic<Bool>(false)
    /// The actor has received all that its parent forwarded before it began to end: see `sendEndOfMail`.
    final var hasFinishedMail = false

    /// The parent has a limit of actors, so other keys may wait for this one's place.
    final let isUnderLimit: Bool
    /// Changes when the actor's code is lost, whose watches then no longer count.
    @exclusivity(unchecked) private final var generation: UInt8 = 0
    /// How many calls of `SendWitness` watch the actor's code now.
    @exclusivity(unchecked) private final var watches: UInt16 = 0

    /// When its last handler ended, on the clock of `OpenAsks`. Relaxed: the parent reads it after a message from the
    /// actor.
    final let lastTick = Atomic<UInt64>(0)
    private final let lock = SpinLock()
    @exclusivity(unchecked) private final var asks = AddressedAsks()
    /// Retained, because a task that the actor has started may outlive it.
    private final let system: ActorSystem

    init(in system: ActorSystem, isUnderLimit: Bool) {
        self.system = system
        self.isUnderLimit = isUnderLimit
    }

    /// The keeper of the actor whose code runs on this thread.
    static var current: MailboxKeeper? { ThreadState.current.pointee.current?.pointee.cell.lane?.keeper }

    // MARK: Reply tokens

    /// Whether an ask is open whose token only this actor can have.
    final var isAsked: Bool {
        update {
            asks.trim()
            return !asks.isEmpty
        }
    }

    @usableFromInline final func add(_ ask: KeyedAsk) { update { asks.add(ask) } }

    /// Takes over the asks of an actor whose messages go to this one.
    final func addAsks(of ended: MailboxKeeper) { for ask in ended.lock.withLock({ ended.asks.all }) { add(ask) } }

    final func loosenAsks() { update { asks.loosen(in: system.openAsks) } }

    final func noteHandlerEnd() {
        lastTick.store(system.openAsks.tick(), ordering: .relaxed)
        // Frees an answered ask while it is in this processor's cache.
        update { asks.trim() }
    }

    /// Returns the argument for `endWatch`.
    final func beginWatch() -> UInt8 {
        update {
            watches += 1
            return generation
        }
    }

    final func endWatch(_ begun: UInt8) { update { if begun == generation, watches > 0 { watches -= 1 } } }

    /// The actor's code has trapped or was abandoned. It may never return, so the tasks that it started stay unknown.
    final func noteLostCode() {
        update {
            asks.loosen(in: system.openAsks)
            generation &+= 1
            watches = 0
        }
    }

    /// Runs `change` under the lock. The actor counts for `OpenAsks.watchesTasks` while it runs and is asked.
    private final func update<Result: Sendable>(_ change: () -> Result) -> Result {
        lock.withLock {
            let before = watches > 0 && !asks.isEmpty
            let result = change()
            let after = watches > 0 && !asks.isEmpty
            if after != before { system.openAsks.countTaskWatch(after ? 1 : -1) }
            return result
        }
    }

    // MARK: Start and end

    /// The actor's name. Called on any thread.
    var name: String { fatalError("MailboxKeeper.name is abstract") }

    /// What to bind around the first start. Called once.
    func takeBaggage() -> Baggage? { nil }

    /// The first start, or a successful restart, no longer holds a thread. Not called if it traps or is abandoned.
    func startReturned(in cell: ActorCell) {}

    /// The actor has ended and has notified its watches. Its mailbox is closed, and has not been drained yet.
    func actorEnded(_ cell: ActorCell) {}
}

/// A behaviour whose children have keepers.
protocol KeepingBehavior {
    /// Called while the actor ends, each time that all its children are gone. May start others for the mail they left.
    static func startSuccessors(in cell: ActorCell)
}

extension ActorCell {
    /// Makes a child that collects messages, and does not start before `allowStart`. Its mailbox must be bounded.
    func spawnUnstarted<Child: ActorBehavior>(
        _ options: SpawnOptions,
        _ factory: BehaviorFactory<Child>,
        keeper: MailboxKeeper
    ) throws(SpawnError) -> ActorCell {
        precondition(MemoryLayout<Child.Message>.alignment <= 16, "the alignment of a message must be at most 16 bytes")
        if case .timeout = options.shutdown, Child.isSupervisor { throw .supervisorWithTimeout }
        let cell = try Self.register(Child.self, under: self, nil, options, factory)
        cell.bounded.keeper = keeper
        cell.header.pointee.keyedRole = .key
        if !cell.header.park() { cell.header.schedule(ThreadState.current) }
        return cell
    }

    /// Lets an actor from `spawnUnstarted` start.
    func allowStart() {
        bounded.keeper?.mayStart.store(true, ordering: .relaxed)
        header.post(.endBatch)  // any system mail wakes it
    }

    /// Runs the first start of an actor from `spawnUnstarted`. Returns false if the actor must still wait.
    ///
    /// An actor that has the order to finish its mail needs no permission, because its parent may be ending.
    func startIfAllowed() -> Bool {
        guard let keeper = lane?.keeper else { preconditionFailure("\(path) was scheduled before its start was over") }
        guard keeper.mayStart.load(ordering: .relaxed) || life.isEndOrdered else { return false }
        let thread = ThreadState.current
        incarnation.enterHook(thread)
        defer { thread.leave() }
        do {
            expectEndOfHook()
            try keeper.takeBaggage().bind(start)
        } catch is AbandonedStart {
            return true
        } catch {
            withdrawReservedNames()
            beginEnding(.failed(error), isFinal: true)
        }
        keeper.startReturned(in: self)
        return true
    }
}
