// A thread that is no worker floods many actors, as a server's input thread or a file's reader does.
//
// If the workers keep up, each message wakes its actor through the shared queue. That costs the sender many times as
// much as a send to a busy actor, so the workers keep up for good. During a flood, a worker therefore pauses before it
// takes shared work, and then takes much at once. Mailboxes fill meanwhile, and most sends wake no actor. The flood
// ends with the first pause in which they do not fill, as when the sender waits for its work.

internal import ConclavePlatform
internal import Synchronization

/// Decides whether a thread floods actors. A pure value.
///
/// A sender that waits for answers gains nothing from a pause. So an ask ends the series, and so does a second wake-up
/// of the same actor in a row.
struct WakeSeries {
    static var length: Int { 32 }
    /// Nanoseconds. A slower sender loses too little time to its wake-ups.
    static var longestTime: UInt64 { 32_000 }

    private var count = 0
    private var start: UInt64 = 0
    private var lastActor: UInt = 0

    /// Records a wake-up, and returns whether it completes a fast series. Reads the time only twice in a series.
    mutating func record(_ actor: UInt, now: () -> UInt64) -> Bool {
        count = exchange(&lastActor, with: actor) == actor ? 1 : count + 1
        if count == 2 { start = now() }
        guard count == Self.length else { return false }
        count = 0
        return now() &- start < Self.longestTime
    }
}

extension DispatchScheduler {
    /// Nanoseconds.
    private static var floodPause: UInt64 { 30_000 }
    /// The most items that a worker takes after a pause.
    private static var floodBatch: Int { 32 }
    /// With this many shared items, the workers do not keep up, and a pause would only slow them.
    private static var longBacklog: Int { 64 }

    /// Called before `actor` enters the shared queue.
    func recordWake(of actor: WorkItem) {
        let thread = ThreadState.current
        var series = thread.pointee.wakeSeries
        // Relaxed: a hint.
        if series.record(actor.bits, now: { MonotonicClock.now }), !isFlooded {
            floodFlag.store(true, ordering: .relaxed)
        }
        thread.pointee.wakeSeries = series
    }

    /// Relaxed: a hint.
    var isFlooded: Bool { floodFlag.load(ordering: .relaxed) }

    /// The caller counts as searching, so it wakes another worker for the items that this leaves in its run queue.
    @inline(never)
    func takeSharedInFlood(_ worker: WorkerPointer, _ backoff: inout SpinBackoff) -> WorkItem? {
        let pauses = sharedLength < Self.longBacklog
        if pauses {
            guard ActorSystem.processorCount > 1, backoff.allowsSpin() else {
                endFlood()
                return nil
            }
            let end = MonotonicClock.now + Self.floodPause
            // No `sched_yield`: the sender could keep this processor for milliseconds, and no other worker would wake.
            while MonotonicClock.now < end { conclave_cpu_relax() }
        }
        _ = moveShared(to: worker, limit: Self.floodBatch)
        let oldest = worker.takeQueued()
        if pauses {
            // Relaxed: a hint. The item holds the scheduling right, so its actor lives.
            let hasPaid = (oldest?.header?.pointee.cell.backlog.load(ordering: .relaxed) ?? 0) > 0
            backoff.record(hasPaid: hasPaid)
            if !hasPaid { endFlood() }
        }
        return oldest
    }

    /// Relaxed: see `isFlooded`.
    private func endFlood() { floodFlag.store(false, ordering: .relaxed) }
}
