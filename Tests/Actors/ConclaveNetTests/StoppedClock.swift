import Conclave
import Synchronization

/// A clock for a system on real threads. Until `resume`, only the test moves it.
final class StoppedClock: TimeSource {
    private struct State {
        var stoppedAt: UInt64?
        var added: UInt64 = 0
        var alarm: (deadline: UInt64, handler: @Sendable () -> Void)?
    }

    private let real = DispatchTimeSource()
    private let state: Mutex<State>

    init() { state = Mutex(State(stoppedAt: real.now)) }

    var now: UInt64 { state.withLock { ($0.stoppedAt ?? real.now) + $0.added } }

    func makeSystem() -> ActorSystem {
        let make: @Sendable () -> any TimeSource = { self }
        return ActorSystem.makeTimeSource.withValue(make) { ActorSystem("stopped", workers: 2, failureOutput: .none) }
    }

    func setAlarm(at deadline: UInt64?, _ handler: @escaping @Sendable () -> Void) {
        state.withLock { state in
            state.alarm = deadline.map { ($0, handler) }
            if state.stoppedAt == nil { real.setAlarm(at: deadline.map { $0 - min($0, state.added) }, handler) }
        }
    }

    /// Fires the timers that become due.
    func advance(by time: Duration) {
        state.withLock { $0.added += time.nanoseconds }
        if let alarm = state.withLock({ $0.alarm }), alarm.deadline <= now { alarm.handler() }
    }

    /// Call it before the shutdown, which may need timers.
    func resume() {
        state.withLock { state in
            state.stoppedAt = nil
            guard let alarm = state.alarm else { return }
            real.setAlarm(at: alarm.deadline - min(alarm.deadline, state.added), alarm.handler)
        }
    }
}
