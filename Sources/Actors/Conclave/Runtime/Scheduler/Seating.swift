/// What each thread of a scheduler does. A pure value: `DispatchScheduler.updateSeating` carries out its effects.
///
/// There are `workerCount` seats, plus one for each thread that a handler keeps. Seats are numbered from 0.
struct Seating: Hashable {
    enum Occupancy {
        /// The seat has no thread.
        case absent
        /// The thread waits for work.
        case parked
        /// The thread runs or searches for work. Only these seats count as `awake`.
        case running
        /// A handler has declared that it blocks.
        case blocked
        /// A handler blocks or computes for too long without declaring it.
        case stuck
        /// Like `stuck`, but the actor has continued without the handler. Nothing waits for this thread.
        case abandoned
    }

    let workerCount: Int
    private(set) var seats: [Occupancy]
    /// The number of `running` seats. It exceeds `workerCount` only until a thread that has resumed checks in.
    private(set) var awake = 0
    /// The `parked` seats. The last one is woken first.
    private(set) var parked: [Int] = []
    /// The seats that hold a reservation in `ThreadBudget`, for the thread that their handler keeps.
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
        seats = Array(repeating: .absent, count: workerCount)
    }

    subscript(seat: Int) -> Occupancy { seats[seat] }

    var threadCount: Int { seats.count { $0 != .absent } + ownThreads }
    var abandonedCount: Int { seats.count { $0 == .abandoned } + abandonedOwnThreads.count }
    /// Whether a shutdown has no thread left to wait for.
    var isVacant: Bool { threadCount == abandonedCount }

    /// The number of reservations that the caller must give back.
    mutating func takeFreedReservations() -> Int { exchange(&freedReservations, with: 0) }

    // MARK: Waking and parking

    /// Lets another seat run: `preferred` if it is parked. Returns nil if enough are awake. The seat may be a new one.
    mutating func wake(preferring preferred: Int?) -> (seat: Int, hasThread: Bool)? {
        guard awake < workerCount else { return nil }
        if let seat = preferred.flatMap({ seats[$0] == .parked ? $0 : nil }) ?? parked.last {
            move(seat, to: .running)
            return (seat, true)
        }
        let seat = seats.firstIndex(of: .absent) ?? seats.count
        if seat == seats.count { seats.append(.absent) }
        move(seat, to: .running)
        return (seat, false)
    }

    /// Wakes all parked seats, so that their threads can leave. Returns those seats.
    mutating func wakeAll() -> [Int] {
        let woken = parked
        for seat in woken { move(seat, to: .running) }
        return woken
    }

    /// The thread has found no work. It may have been replaced after its last batch, too late to check in.
    mutating func park(_ seat: Int) {
        release(seat)
        move(seat, to: .parked)
    }

    /// A parked thread wants to run. Returns false if another thread is already waking it, or if enough are awake.
    mutating func unpark(_ seat: Int) -> Bool {
        guard seats[seat] == .parked, awake < workerCount else { return false }
        move(seat, to: .running)
        return true
    }

    /// A parked thread wants to return to Dispatch. Returns false if another thread is already waking it.
    mutating func leave(_ seat: Int) -> Bool {
        guard seats[seat] == .parked else { return false }
        move(seat, to: .absent)
        return true
    }

    // MARK: Handlers that keep their thread

    /// A handler begins to block. The caller has taken a reservation, which is freed if the seat already has one.
    mutating func block(_ seat: Int) {
        if !reserving.insert(seat).inserted { freedReservations += 1 }
        // A seat that was replaced stays as it is.
        if seats[seat] == .running { move(seat, to: .blocked) }
    }

    /// A handler has stopped blocking. Returns true if the thread is surplus, and must check in after its batch.
    mutating func unblock(_ seat: Int) -> Bool { seats[seat] == .blocked && resume(seat) }

    /// Lets another thread take the place of a running one, which must check in after its batch. Returns false if the
    /// seat needs a reservation and `reserve` gets none.
    mutating func replace(_ seat: Int, reserve: () -> Bool) -> Bool {
        guard reserving.contains(seat) || reserve() else { return false }
        reserving.insert(seat)
        move(seat, to: .stuck)
        return true
    }

    /// Like `replace`, and a shutdown no longer waits for the thread. Returns false if `limit` threads are abandoned.
    mutating func abandon(_ seat: Int, limit: Int, reserve: () -> Bool) -> Bool {
        if seats[seat] == .abandoned { return true }
        guard abandonedCount < limit, replace(seat, reserve: reserve) else { return false }
        move(seat, to: .abandoned)
        return true
    }

    /// A thread that was blocked or replaced runs again. Returns true if it is surplus: see `retire`.
    mutating func resume(_ seat: Int) -> Bool {
        move(seat, to: .running)
        if awake <= workerCount { release(seat) }
        return awake > workerCount
    }

    /// Parks a surplus thread that has shared its queues. Returns false if it is no longer surplus.
    mutating func retire(_ seat: Int) -> Bool {
        release(seat)
        guard awake > workerCount else { return false }
        move(seat, to: .parked)
        parked.insert(parked.removeLast(), at: 0)
        return true
    }

    /// The thread has trapped, and never runs again.
    mutating func lose(_ seat: Int) {
        release(seat)
        move(seat, to: .absent)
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

    private mutating func move(_ seat: Int, to occupancy: Occupancy) {
        if seats[seat] == .running { awake -= 1 }
        if seats[seat] == .parked { parked.removeAll { $0 == seat } }
        seats[seat] = occupancy
        if occupancy == .running { awake += 1 }
        if occupancy == .parked { parked.append(seat) }
    }

    private mutating func release(_ seat: Int) {
        if !reserving.isEmpty, reserving.remove(seat) != nil { freedReservations += 1 }
    }
}
