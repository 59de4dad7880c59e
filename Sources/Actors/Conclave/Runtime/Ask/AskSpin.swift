// A task waits for a quick reply on its thread, because that costs less than to suspend and resume it.
//
// It spins only while a worker is awake. After the spin, the task is suspended, and only then does the timer of its
// timeout start. Handlers and other tasks on a worker do not spin. Nor does an ask to a bounded mailbox or a
// `KeyedActors`, or in a system with an instrument. A task whose `sendWhenRoom` waits for a key's answer does spin.

internal import ConclavePlatform
internal import Synchronization

/// What a thread remembers about the asks of its tasks.
struct AskSpin {
    /// Nanoseconds that one ask may spin: about what a suspension costs.
    fileprivate static var limit: UInt64 { 3_000 }

    private var backoff = SpinBackoff()
    /// When the first ask since the last suspension began, or 0.
    private var seriesStart: UInt64 = 0

    /// A task that asks in a loop is suspended after the time of a batch, so that other tasks get the thread.
    mutating func allowsSpin(at now: UInt64) -> Bool {
        if seriesStart == 0 { seriesStart = now }
        if now &- seriesStart < BatchLimit.nanoseconds, backoff.allowsSpin() { return true }
        seriesStart = 0
        return false
    }

    mutating func record(hasPaid: Bool) {
        backoff.record(hasPaid: hasPaid)
        if !hasPaid { seriesStart = 0 }
    }
}

// Never inlined: the task may resume on another thread, and the compiler must not reuse this thread's state.
extension ActorCell {
    /// Whether this actor may answer within `AskSpin.limit`, and the calling task may keep its thread until then.
    @inline(never)
    func maySpin(at now: UInt64) -> Bool {
        let thread = ThreadState.current
        // The task has lent its thread for the time of a batch, and must now be suspended.
        if thread.pointee.loans.series.isOver { return false }
        // Relaxed: hints. A sleeping worker takes longer to wake up than the limit.
        guard thread.pointee.worker == nil, owningSystem._withUnsafeGuaranteedRef({ $0.hasAwakeWorker }),
            ActorSystem.processorCount > 1
        else { return false }
        var spin = thread.pointee.askSpin
        defer { thread.pointee.askSpin = spin }
        return spin.allowsSpin(at: now)
    }

    /// Waits for this actor's answer on the calling thread, if `maySpin` allows it.
    @inline(never)
    func spinBriefly(until isAnswered: () -> Bool) {
        let start = now
        if maySpin(at: start) { _ = AskSpin.spin(since: start, until: isAnswered) }
    }
}

extension AwaitedAsk {
    /// Returns false if the ask is not concluded in time.
    @inline(never)
    func spin(since start: UInt64) -> Bool { AskSpin.spin(since: start) { isConcluded } }
}

extension AskSpin {
    @inline(__always)
    fileprivate static func spin(since start: UInt64, until isAnswered: () -> Bool) -> Bool {
        var checks = 0
        while !isAnswered() {
            checks += 1
            if checks % 8 == 0, MonotonicClock.now &- start > limit { break }
            conclave_cpu_relax()
        }
        let thread = ThreadState.current
        let hasPaid = isAnswered()
        var spin = thread.pointee.askSpin
        spin.record(hasPaid: hasPaid)
        thread.pointee.askSpin = spin
        return hasPaid
    }
}

extension ActorSystem {
    /// False unless the system has real threads and a real clock.
    fileprivate var hasAwakeWorker: Bool {
        realScheduler?._withUnsafeGuaranteedRef { $0.awake.load(ordering: .relaxed) > 0 } ?? false
    }
}
