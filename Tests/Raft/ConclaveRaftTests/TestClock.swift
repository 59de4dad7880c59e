import Conclave
import Synchronization

/// A clock that the test advances.
final class TestClock: TimeSource {
    private struct State {
        var now: UInt64 = 1_000_000_000
        var alarm: (deadline: UInt64, handler: @Sendable () -> Void)?
    }

    private let state = Mutex(State())

    var now: UInt64 { state.withLock { $0.now } }

    func setAlarm(at deadline: UInt64?, _ handler: @escaping @Sendable () -> Void) {
        state.withLock { $0.alarm = deadline.map { ($0, handler) } }
    }

    /// Waits until a timer is set, and advances to its deadline.
    func advanceToAlarm() async throws {
        while true {
            if let wait = state.withLock({ state in state.alarm.map { max($0.deadline, state.now) - state.now } }) {
                return advance(by: .nanoseconds(wait))
            }
            try Task.checkCancellation()
            await Task.yield()
        }
    }

    func advance(by duration: Duration) {
        let handler = state.withLock { state -> (@Sendable () -> Void)? in
            state.now += duration.nanoseconds
            guard let alarm = state.alarm, alarm.deadline <= state.now else { return nil }
            state.alarm = nil
            return alarm.handler
        }
        handler?()
    }
}
