/// Decides when a worker in a long batch offers its processor to other threads. A plain value.
///
/// The kernel lets a woken thread wait for milliseconds behind a running one, and an ask of a task wakes two threads.
/// The offers keep a system responsive while long batches occupy all processors. In that situation, a batch
/// also ends after `interval` if the shared queue has work from other threads. Without the offers, the p99 of
/// `actor-bench --bench ask-flooded` is 1.4 ms instead of 0.08 ms.
///
/// A thread that computes may keep the offered processor for longer than a batch lasts. The worker then offers it less
/// often: if each offer takes 3 ms, about once in 100 ms. It still offers it at least once in each `period`.
struct Breather {
    /// Nanoseconds.
    static var interval: UInt64 { 50_000 }

    /// Threads that keep the processor for longer than a batch get about one part in this many of the worker's time.
    private static var parts: UInt64 { 32 }
    /// Nanoseconds. The limit applies to periods of this length, so that a single delay does not end the offers.
    private static var period: UInt64 { 250_000_000 }

    private var last: UInt64 = 0
    /// From this time on, the worker has made up for the time that it has lost.
    private var evenAt: UInt64 = 0

    /// If it returns true, the caller offers its processor and then calls `record`.
    mutating func isDue(at now: UInt64) -> Bool {
        guard now &- last > Self.interval, evenAt < now + Self.period else { return false }
        last = now
        return true
    }

    mutating func record(returnAt now: UInt64) {
        // A stopped process loses any amount of time.
        let lost = min(now - last, Self.period / Self.parts)
        if lost >= BatchLimit.nanoseconds { evenAt = max(evenAt, now) + lost * Self.parts }
        last = now
    }
}
