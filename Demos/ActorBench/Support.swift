// Shared by all benchmarks.

import Conclave
import Synchronization

/// Returns the operations per second of `body`, which does `operations` of them.
func rate(_ operations: Int, _ body: () async throws -> Void) async rethrows -> Double {
    let start = ContinuousClock.now
    try await body()
    let elapsed = (ContinuousClock.now - start).components
    return Double(operations) / (Double(elapsed.seconds) + Double(elapsed.attoseconds) * 1e-18)
}

/// Runs `body` with an actor system that is shut down afterwards.
func withSystem<Result: Sendable>(
    _ instrument: (any ActorInstrument)? = nil,
    _ body: (ActorSystem) async throws -> Result
) async throws -> Result {
    let system = ActorSystem("bench", instrument: instrument)
    let result = try await body(system)
    await system.shutdown()
    return result
}

/// Opens after `count` arrivals. One task can wait for it.
final class Latch: Sendable {
    private let missing: Atomic<Int>
    private let waiting = Mutex<CheckedContinuation<Void, Never>?>(nil)

    init(_ count: Int) { missing = Atomic(count) }

    /// Adds to the missing arrivals, before the latch opens.
    func expect(_ count: Int) { missing.add(count, ordering: .acquiringAndReleasing) }

    func arrive() {
        guard missing.subtract(1, ordering: .acquiringAndReleasing).newValue == 0 else { return }
        waiting.withLock { $0.take() }?.resume()
    }

    func wait() async {
        await withCheckedContinuation { continuation in
            let isOpen = waiting.withLock { waiting in
                if missing.load(ordering: .acquiring) == 0 { return true }
                waiting = continuation
                return false
            }
            if isOpen { continuation.resume() }
        }
    }
}

/// An unretained reference to a latch.
///
/// Thousands of actors have one. With a strong reference in each, all threads would change the same reference count,
/// and the benchmark would measure that.
struct LatchReference: @unchecked Sendable {
    // SAFETY: the benchmark keeps the latch until the actors have ended.
    private let latch: Unmanaged<Latch>

    init(_ latch: Latch) { self.latch = .passUnretained(latch) }

    func arrive() { latch._withUnsafeGuaranteedRef { $0.arrive() } }
}

/// A linear congruential generator. All implementations use the same one.
struct Dice {
    private var state: UInt64

    init(_ seed: Int) { state = UInt64(truncatingIfNeeded: seed) }

    mutating func roll(_ sides: Int) -> Int {
        state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
        return Int((state >> 33) % UInt64(sides))
    }
}
