import Conclave
import Synchronization

/// Numbers the letters of one server, and pauses the fronts while the router holds too many.
final class RouterRoom: Sendable {
    /// About 10,000 small messages. Each front may exceed it by one letter.
    static let weightLimit = 10_000 * 4200

    private struct State {
        var weight = 0
        var paused: [ActorHandle] = []
        var isClosed = false
    }

    private let state = Guarded(State())
    /// Relaxed: the numbers need only be unique, and rise for each front.
    private let lastNumber = Atomic<UInt64>(0)

    func nextNumber() -> UInt64 { lastNumber.add(1, ordering: .relaxed).newValue }

    /// Takes room for a letter, and pauses its front if none is left. Returns false if the router has ended.
    func take(_ weight: Int, for front: @autoclosure () -> ActorHandle) -> Bool {
        let (isFull, isClosed) = state.withLock {
            $0.weight += weight
            return ($0.weight >= Self.weightLimit, $0.isClosed)
        }
        guard isFull, !isClosed else { return !isClosed }
        let front = front()
        // Pause before listing it, so that no resumption is missed.
        front.setPaused(true)
        change { $0.paused.append(front) }
        return true
    }

    func free(_ weight: Int) { change { $0.weight -= weight } }

    func close() { change { $0.isClosed = true } }

    private func change(_ body: (inout State) -> Void) {
        let resumed = state.withLock { state in
            body(&state)
            return state.isClosed || state.weight < Self.weightLimit ? exchange(&state.paused, with: []) : []
        }
        for front in resumed { front.setPaused(false) }
    }
}
