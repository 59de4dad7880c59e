internal import Synchronization

/// A task in `Simulation.sleep`. Its time, its cancellation and the end of the run each wake it, but only once.
final class SleepingTask: Sendable {
    private struct State {
        /// The task never resumes if the simulation ends first. A checked continuation would report that as a leak.
        var continuation: UnsafeContinuation<Void, Never>?
        var isAwake = false
    }

    private let state = Mutex(State())

    func begin(_ continuation: UnsafeContinuation<Void, Never>) {
        let isAwake = state.withLock { state in
            if !state.isAwake { state.continuation = continuation }
            return state.isAwake
        }
        if isAwake { continuation.resume() }
    }

    func wake() {
        let continuation = state.withLock { state in
            state.isAwake = true
            return state.continuation.take()
        }
        continuation?.resume()
    }
}
