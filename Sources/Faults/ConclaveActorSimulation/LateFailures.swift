internal import ConclaveSystem
internal import Synchronization

/// Keeps and prints the failure of a single run if no call such as `run` or `advance` is open to throw it.
final class LateFailures: Sendable {
    private struct State {
        var openCalls = 0
        var unthrown: SimulationError?
    }

    private let seed: UInt64
    private let state = Mutex(State())

    init(seed: UInt64) { self.seed = seed }

    /// A failure since the last call.
    var unthrown: SimulationError? { state.withLock { $0.unthrown } }

    /// Returns whether no other call is open. The caller must throw the simulation's failure.
    func beginCall() -> Bool {
        state.withLock { state in
            state.openCalls += 1
            state.unthrown = nil
            return state.openCalls == 1
        }
    }

    func endCall() { state.withLock { $0.openCalls -= 1 } }

    func record(_ violation: String) {
        guard state.withLock({ $0.openCalls == 0 }) else { return }
        state.withLock { $0.unthrown = .violation(violation) }
        // Not in `deinit`, which never runs if an actor holds the simulation.
        let line = "Simulation(seed: \(seed)) has FAILED: \(violation)\nThe next run, advance or settle throws this.\n"
        try? FileDescriptor.standardError.writeAll(Array(line.utf8))
    }
}
