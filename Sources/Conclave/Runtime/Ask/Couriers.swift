// Resumes many answered tasks with one wake-up of a thread.

internal import ConclavePlatform
internal import Synchronization

/// Passes answered tasks to *couriers*: tasks on Swift's global executor that run them one after another.
///
/// That executor wakes a sleeping thread for each task, which takes longer than the rest of a quick ask.
final class Couriers: @unchecked Sendable {
    // SAFETY: `line` is only accessed under `lock`, so it needs no exclusivity checks.
    typealias Continuation = UnsafeContinuation<Void, Never>

    /// Nanoseconds. A reply that follows the last one after a longer pause is not worth a courier.
    private static var longestPause: UInt64 { 50_000 }
    /// Nanoseconds. A courier that starts later shows that the executor is busy.
    private static var longestStart: UInt64 { 4 * BatchLimit.nanoseconds }
    /// Nanoseconds that a courier looks for the next task.
    private static var spinLimit: UInt64 { 20_000 }
    /// How often it looks before it offers its processor to other threads.
    private static var checksPerYield: Int { 32 }

    /// A courier and its tasks have the same priority. Tasks of other priorities are resumed directly.
    private static let high = Couriers(.high)
    private static let medium = Couriers(.medium)

    // These three are only hints, so all accesses are relaxed.
    /// Couriers of all priorities that have a thread.
    private static let running = Atomic<Int>(0)
    /// A copy of `!line.isEmpty`.
    private let isFilled = Atomic<Bool>(false)
    /// When a worker last answered a task while no courier ran.
    private let lastReply = Atomic<UInt64>(0)

    private let priority: TaskPriority
    private let lock = SpinLock()
    @exclusivity(unchecked) private var line = CourierLine<Continuation>()

    init(_ priority: TaskPriority) { self.priority = priority }

    /// The couriers for tasks with this priority on the global executor. Not retained, because they live forever.
    static func of(priority: Int32) -> Unmanaged<Couriers>? {
        guard ActorSystem.processorCount > 1 else { return nil }
        if priority == TaskPriority.high.rawValue { return .passUnretained(high) }
        return priority == TaskPriority.medium.rawValue ? .passUnretained(medium) : nil
    }

    /// Usually because tasks ask in quick succession. But a courier also stays with a task that runs long.
    static var areRunning: Bool { running.load(ordering: .relaxed) > 0 }

    var hasWaitingTasks: Bool { isFilled.load(ordering: .relaxed) }

    /// Called by a worker. Uses a courier if replies are frequent.
    func resume(_ task: Continuation) {
        if areRepliesFrequent(), conclave_can_resume_here() != 0 { add(task) } else { task.resume() }
    }

    func add(_ task: Continuation) {
        ThreadState.current.noteHandOff()
        update { $0.add(task) }
    }

    private func areRepliesFrequent() -> Bool {
        if Self.areRunning { return true }
        let now = MonotonicClock.now
        return now &- lastReply.exchange(now, ordering: .relaxed) < Self.longestPause
    }

    @inline(__always)
    private func update<Result>(_ change: (inout CourierLine<Continuation>) -> Result) -> Result {
        lock.lock()
        let result = change(&line)
        let needsCourier = line.claimCourier()
        isFilled.store(!line.isEmpty, ordering: .relaxed)
        lock.unlock()
        if needsCourier { startCourier() }
        return result
    }

    @inline(never)
    private func startCourier() {
        let dueAt = MonotonicClock.now + Self.longestStart
        Task.detached(priority: priority) {
            if MonotonicClock.now > dueAt { self.resumeAll() } else { self.runCourier() }
        }
    }

    /// On a busy executor, all waiting tasks together would get only the courier's turns. So each gets its own.
    private func resumeAll() {
        var tasks = update { $0.endSearchWithAll() }
        while let task = tasks.popFirst() { task.resume() }
    }

    /// Ends after the time of a batch, so that the executor's other tasks get the thread.
    private func runCourier() {
        Self.running.add(1, ordering: .relaxed)
        defer { Self.running.subtract(1, ordering: .relaxed) }
        let end = MonotonicClock.now + BatchLimit.nanoseconds
        var next = update { $0.endSearch() }
        while var task = next {
            // SAFETY: the pointer is to `task`, and is used only during the call.
            conclave_resume_here(&task) { $0.load(as: Continuation.self).resume() }
            if MonotonicClock.now > end { return }
            next = update { $0.takeOrSearch() } ?? search()
        }
    }

    private func search() -> Continuation? {
        let thread = ThreadState.current
        var backoff = thread.pointee.courierSpin
        defer { thread.pointee.courierSpin = backoff }
        guard backoff.allowsSpin() else { return update { $0.endSearch() } }
        let start = MonotonicClock.now
        while true {
            for _ in 0..<Self.checksPerYield where !hasWaitingTasks { conclave_cpu_relax() }
            let time = MonotonicClock.now - start
            if time > Self.spinLimit {
                let task = update { $0.endSearch() }
                // A worker may have used this processor meanwhile, to answer many tasks.
                backoff.note(hasPaid: task != nil && time < BatchLimit.nanoseconds)
                return task
            }
            if hasWaitingTasks, let task = update({ $0.isEmpty ? nil : $0.endSearch() }) {
                backoff.note(hasPaid: true)
                return task
            }
            Pause.offerProcessor()
        }
    }
}
