internal import Synchronization

/// Decides whether a keyed actor may hold the reply token of an open ask, without a look at its state.
///
/// An ask to a key is *addressed*: it counts for that key alone, until the key's code may have passed the token on.
/// Every other ask is *loose*: it counts for each key that has finished a handler since the ask began.
@usableFromInline
class ReplyHolder: MailboxDelegate, @unchecked Sendable {
    // SAFETY: `lock` guards the variables.

    /// Changes when the actor's code is lost, whose watches then no longer count.
    @exclusivity(unchecked) private final var generation: UInt8 = 0
    /// Where the actor counts in `TaskWatches`.
    @exclusivity(unchecked) private final var shard: UInt8 = 0
    /// How many observers watch the actor's code now.
    @exclusivity(unchecked) private final var watches: UInt16 = 0
    /// Relaxed: the parent reads it after a message from the actor.
    private final let tick = Atomic<UInt64>(0)
    private final let lock = SpinLock()
    @exclusivity(unchecked) private final var asks = AddressedAsks()
    /// Retained, because a task that the actor has started may outlive it. Each use of a strong reference would
    /// retain it again, and all threads would compete for that count.
    private final let system: Unmanaged<ActorSystem>

    init(in system: ActorSystem, isUnderLimit: Bool) {
        self.system = .passRetained(system)
        super.init(isUnderLimit: isUnderLimit)
    }

    deinit { system.release() }

    /// Whether an addressed ask counts for this actor.
    final var isAsked: Bool {
        update {
            asks.trim()
            return !asks.isEmpty
        }
    }

    /// Whether a loose ask counts for this actor.
    final var mayHoldLooseReply: Bool { system._withUnsafeGuaranteedRef { $0.openAsks.oldestLoose } <= lastTick }

    /// When the last handler or start ended, on the clock of `OpenAsks`.
    final var lastTick: UInt64 { tick.load(ordering: .relaxed) }

    @usableFromInline final func add(_ ask: KeyedAsk) { update { asks.add(ask) } }

    /// Takes over the asks of an actor whose messages go to this one, which has none yet.
    final func inheritAsks(of ended: ReplyHolder) {
        let inherited = ended.update { exchange(&ended.asks, with: AddressedAsks()) }
        update { asks = inherited }
    }

    // MARK: The actor's code

    override func runBatch(_ body: () -> Void) {
        let generation = beginWatch()
        var sendObserver = HolderObserver(self)
        SendObserver.watch(with: &sendObserver, body)
        endWatch(generation)
    }

    override func runTask(of cell: ActorCell, _ body: () async -> Void) async {
        // Relaxed: the first job of a task has the scheduling right.
        let isStart = cell.isStarting.load(ordering: .relaxed)
        let generation = beginWatch()
        var sendObserver: SendObserver = HolderObserver(self)
        await SendObserver.watchTask(with: &sendObserver, body)
        if isStart { recordHandlerEnd() }
        endWatch(generation)
    }

    override func startReturned(in cell: ActorCell) { recordHandlerEnd() }

    /// The tasks that the lost code has started stay unknown.
    override func codeWasLost() {
        update {
            system._withUnsafeGuaranteedRef { asks.loosen(in: $0.openAsks) }
            generation &+= 1
            watches = 0
        }
    }

    private final class HolderObserver: SendObserver, @unchecked Sendable {
        // SAFETY: constant.
        private let holder: ReplyHolder

        init(_ holder: ReplyHolder) { self.holder = holder }

        override func recordSend() { holder.loosenAsks() }

        override func recordHandlerEnd() { holder.recordHandlerEnd() }
    }

    private final func loosenAsks() { update { system._withUnsafeGuaranteedRef { asks.loosen(in: $0.openAsks) } } }

    private final func recordHandlerEnd() {
        tick.store(system._withUnsafeGuaranteedRef { $0.openAsks.tick() }, ordering: .relaxed)
        // Frees an answered ask while it is in this processor's cache.
        update { asks.trim() }
    }

    /// Returns the argument for `endWatch`.
    private final func beginWatch() -> UInt8 {
        update {
            watches += 1
            return generation
        }
    }

    private final func endWatch(_ begun: UInt8) { update { if begun == generation, watches > 0 { watches -= 1 } } }

    /// Runs `change` under the lock. The actor counts in `TaskWatches` while it runs and is asked.
    @inline(__always)
    private final func update<Result>(_ change: () -> Result) -> Result {
        lock.lock()
        defer { lock.unlock() }
        let before = watches > 0 && !asks.isEmpty
        let result = change()
        let after = watches > 0 && !asks.isEmpty
        guard after != before else { return result }
        system._withUnsafeGuaranteedRef { system in
            if after { shard = system.timers.shardOfCaller }
            system.taskWatches.add(after ? 1 : -1, in: shard)
        }
        return result
    }
}
