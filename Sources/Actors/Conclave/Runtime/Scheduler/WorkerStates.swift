/// What each thread of a scheduler does. A pure value: `DispatchScheduler.updateWorkerStates` carries out its effects.
///
/// There are `workerCount` slots, plus one for each thread that a handler keeps. Slots are numbered from 0.
struct WorkerStates: Hashable {
    enum Occupancy {
        /// The slot has no thread.
        case absent
        /// The thread waits for work.
        case parked
        /// The thread runs or searches for work. Only these slots count as `awake`.
        case running
        /// A handler has declared that it blocks.
        case blocked
        /// A handler blocks or computes for too long without declaring it.
        case stuck
        /// Like `stuck`, but the actor has continued without the handler. Nothing waits for this thread.
        case abandoned
    }

    let workerCount: Int
    private(set) var workerSlots: [Occupancy]
    /// The number of `running` slots. It exceeds `workerCount` only until a thread that has resumed checks in.
    private(set) var awake = 0
    /// The `parked` slots. The last one is woken first.
    private(set) var parked: [Int] = []
    /// The slots that hold a reservation in `ThreadBudget`, for the thread that their handler keeps.
    private(set) var reserving: Set<Int> = []
    private var freedReservations = 0
    /// Running or waiting batches of actors that have their own thread.
    private var ownThreads = 0
    /// The `ThreadState` addresses of those whose code was abandoned.
    private var abandonedOwnThreads: Set<UInt> = []
    /// The addresses of those that run the job of a Swift actor.
    private(set) var swiftActorThreads: Set<UInt> = []

    init(workerCount: Int) {
        self.workerCount = workerCount
        workerSlots = Array(repeating: .absent, count: workerCount)
    }

    subscript(slot: Int) -> Occupancy { workerSlots[slot] }

    var threadCount: Int { workerSlots.count { $0 != .absent } + ownThreads }
    var abandonedCount: Int { workerSlots.count { $0 == .abandoned } + abandonedOwnThreads.count }
    /// Whether a shutdown has no thread left to wait for.
    var isVacant: Bool { threadCount == abandonedCount }

    /// The number of reservations that the caller must give back.
    mutating func takeFreedReservations() -> Int { exchange(&freedReservations, with: 0) }

    // MARK: Waking and parking

    /// Lets another slot run: `preferred` if it is parked. Returns nil if enough are awake. The slot may be a new one.
    mutating func wake(preferring preferred: Int?) -> (slot: Int, hasThread: Bool)? {
        guard awake < workerCount else { return nil }
        if let slot = preferred.flatMap({ workerSlots[$0] == .parked ? $0 : nil }) ?? parked.last {
            move(slot, to: .running)
            return (slot, true)
        }
        let slot = workerSlots.firstIndex(of: .absent) ?? workerSlots.count
        if slot == workerSlots.count { workerSlots.append(.absent) }
        move(slot, to: .running)
        return (slot, false)
    }

    /// Wakes all parked slots, so that their threads can leave. Returns those slots.
    mutating func wakeAll() -> [Int] {
        let woken = parked
        for slot in woken { move(slot, to: .running) }
        return woken
    }

    /// The thread has found no work. It may have been replaced after its last batch, too late to check in.
    mutating func park(_ slot: Int) {
        release(slot)
        move(slot, to: .parked)
    }

    /// A parked thread wants to run. Returns false if another thread is already waking it, or if enough are awake.
    mutating func unpark(_ slot: Int) -> Bool {
        guard workerSlots[slot] == .parked, awake < workerCount else { return false }
        move(slot, to: .running)
        return true
    }

    /// A parked thread wants to return to Dispatch. Returns false if another thread is already waking it.
    mutating func leave(_ slot: Int) -> Bool {
        guard workerSlots[slot] == .parked else { return false }
        move(slot, to: .absent)
        return true
    }

    // MARK: Handlers that keep their thread

    /// A handler begins to block. The caller has taken a reservation, which is freed if the slot already has one.
    mutating func block(_ slot: Int) {
        if !reserving.insert(slot).inserted { freedReservations += 1 }
        // A slot that was replaced stays as it is.
        if workerSlots[slot] == .running { move(slot, to: .blocked) }
    }

    /// A handler has stopped blocking. Returns true if the thread is surplus, and must check in after its batch.
    mutating func unblock(_ slot: Int) -> Bool { workerSlots[slot] == .blocked && resume(slot) }

    /// Lets another thread take the place of a running one, which must check in after its batch. Returns false if the
    /// slot needs a reservation and `reserve` gets none.
    mutating func replace(_ slot: Int, reserve: () -> Bool) -> Bool {
        guard reserving.contains(slot) || reserve() else { return false }
        reserving.insert(slot)
        move(slot, to: .stuck)
        return true
    }

    /// Like `replace`, and a shutdown no longer waits for the thread. Returns false if `limit` threads are abandoned.
    mutating func abandon(_ slot: Int, limit: Int, reserve: () -> Bool) -> Bool {
        if workerSlots[slot] == .abandoned { return true }
        guard abandonedCount < limit, replace(slot, reserve: reserve) else { return false }
        move(slot, to: .abandoned)
        return true
    }

    /// A thread that was blocked or replaced runs again. Returns true if it is surplus: see `retire`.
    mutating func resume(_ slot: Int) -> Bool {
        move(slot, to: .running)
        if awake <= workerCount { release(slot) }
        return awake > workerCount
    }

    /// Parks a surplus thread that has shared its queues. Returns false if it is no longer surplus.
    mutating func retire(_ slot: Int) -> Bool {
        release(slot)
        guard awake > workerCount else { return false }
        move(slot, to: .parked)
        parked.insert(parked.removeLast(), at: 0)
        return true
    }

    /// The thread has trapped, and never runs again.
    mutating func lose(_ slot: Int) {
        release(slot)
        move(slot, to: .absent)
    }

    // MARK: Actors with a thread of their own

    mutating func beginOwnThread() { ownThreads += 1 }

    mutating func beginSwiftActor(onOwnThread thread: UInt) { swiftActorThreads.insert(thread) }

    /// Returns false if `limit` threads are abandoned.
    mutating func abandonOwnThread(_ thread: UInt, limit: Int) -> Bool {
        if abandonedCount < limit { abandonedOwnThreads.insert(thread) }
        return abandonedOwnThreads.contains(thread)
    }

    /// The batch has returned or trapped.
    mutating func endOwnThread(_ thread: UInt) {
        ownThreads -= 1
        abandonedOwnThreads.remove(thread)
        swiftActorThreads.remove(thread)
    }

    private mutating func move(_ slot: Int, to occupancy: Occupancy) {
        if workerSlots[slot] == .running { awake -= 1 }
        if workerSlots[slot] == .parked { parked.removeAll { $0 == slot } }
        workerSlots[slot] = occupancy
        if occupancy == .running { awake += 1 }
        if occupancy == .parked { parked.append(slot) }
    }

    private mutating func release(_ slot: Int) {
        if !reserving.isEmpty, reserving.remove(slot) != nil { freedReservations += 1 }
    }
}
