import Conclave

/// Measures how long the state machine takes for the commands, or for the queries, of one client.
final class WorkMeter: Sendable {
    /// The mean follows about this many requests.
    private static let weightLimit: UInt64 = 16

    private let clock: ActorClock
    private let state = Guarded((mean: UInt64(0), weight: UInt64(0)))

    init(_ clock: ActorClock) { self.clock = clock }

    /// Nil before the first request.
    var meanNanoseconds: UInt64? { state.withLock { $0.weight > 0 ? $0.mean : nil } }

    fileprivate var now: UInt64 { clock.steadyNow }

    fileprivate func record(since start: UInt64) {
        let nanoseconds = max(now, start) - start
        state.withLock { state in
            state.weight = min(state.weight + 1, Self.weightLimit)
            state.mean = (state.mean * (state.weight - 1) + nanoseconds) / state.weight
        }
    }
}

extension WorkMeter? {
    @inline(__always)
    func measure<Value>(_ work: () throws -> Value) rethrows -> Value {
        let start = self?.now ?? 0
        defer { self?.record(since: start) }
        return try work()
    }
}
