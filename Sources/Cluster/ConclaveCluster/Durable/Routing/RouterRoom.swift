import Conclave
import ConclaveFaultSites
import Synchronization

/// Numbers the calls of one server, and pauses the fronts while the router holds too many.
///
/// Each front has a share of its own, a sixteenth of the room. So other kinds can fill the room, but not stop it.
final class RouterRoom: Sendable {
    /// Names a front.
    typealias Share = Int

    /// Of a small message.
    static let usualWeight = 4200

    private struct State {
        var weights: [Int] = []
        var total = 0
        var paused: [(share: Share, front: ActorHandle)] = []
        var isClosed = false
    }

    /// Each front may exceed the two limits by one call.
    let weightLimit: Int
    private let shareWeight: Int
    private let state = Guarded(State())
    /// Relaxed: the numbers need only be unique, and rise for each front.
    private let lastNumber = Atomic<UInt64>(0)

    init(_ options: DurableOptions) {
        weightLimit = options.routerLimit * Self.usualWeight
        shareWeight = PlantedBug.sharedRoom.fires ? 0 : weightLimit / 16
    }

    var hasPausedFronts: Bool { state.withLock { !$0.paused.isEmpty } }

    func nextNumber() -> UInt64 { lastNumber.add(1, ordering: .relaxed).newValue }

    func addShare() -> Share {
        state.withLock {
            $0.weights.append(0)
            return $0.weights.count - 1
        }
    }

    /// Takes room for a call, and pauses its front if none is left. Returns false if the router has ended.
    func take(_ weight: Int, of share: Share, for front: @autoclosure () -> ActorHandle) -> Bool {
        let (isFull, isClosed) = state.withLock {
            $0.total += weight
            $0.weights[share] += weight
            return (self.isFull(share, $0), $0.isClosed)
        }
        guard isFull else { return !isClosed }
        let front = front()
        // Pause before listing it, so that no resumption is missed.
        front.setPaused(true)
        change { $0.paused.append((share, front)) }
        return true
    }

    /// - Parameter weights: by share.
    func free(_ weights: [Int]) {
        change { state in
            for share in weights.indices { state.weights[share] -= weights[share] }
            state.total -= weights.reduce(0, +)
        }
    }

    func close() { change { $0.isClosed = true } }

    private func isFull(_ share: Share, _ state: State) -> Bool {
        !state.isClosed && state.total >= weightLimit && state.weights[share] >= shareWeight
    }

    private func change(_ body: (inout State) -> Void) {
        let resumed = state.withLock { state in
            body(&state)
            let resumed = state.paused.filter { !isFull($0.share, state) }
            if !resumed.isEmpty { state.paused = state.paused.filter { isFull($0.share, state) } }
            return resumed
        }
        for (_, front) in resumed { front.setPaused(false) }
    }
}
