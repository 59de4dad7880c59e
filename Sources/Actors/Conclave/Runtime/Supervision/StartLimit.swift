internal import Synchronization

/// An actor's start took longer than its `SpawnOptions.startTimeout`.
public struct StartTimeout: Error, Hashable, CustomStringConvertible {
    /// The time that the start was allowed.
    public let limit: Duration

    /// A human-readable description.
    public var description: String { "the actor did not start within \(limit)" }
}

/// Kills an actor whose start is not over in time.
///
///     running ──► killing ──► missed        running ──► met
final class StartLimit: TimerEntry, @unchecked Sendable {
    // SAFETY: constant or atomic.
    private enum Phase: UInt8, AtomicRepresentable {
        case running, killing, missed, met
    }

    private let cell: ActorCell
    private let timeout: StartTimeout
    /// Releasing and acquiring: an actor that sees `missed` also finds the kill in its system lane.
    private let phase = Atomic(Phase.running)

    fileprivate init(_ cell: ActorCell, _ limit: Duration) {
        self.cell = cell
        timeout = StartTimeout(limit: limit)
    }

    /// Nil unless the timer has fired in time to kill the actor.
    var missed: StartTimeout? { [.killing, .missed].contains(phase.load(ordering: .acquiring)) ? timeout : nil }

    override func fire() {
        guard phase.compareExchange(expected: .running, desired: .killing, ordering: .relaxed).exchanged else { return }
        cell.kill()
        phase.store(.missed, ordering: .releasing)
        cell.system.publishFailure(of: cell, timeout)
    }

    /// Called when the start is over. Waits for a kill that is being posted, so that it cannot hit a later incarnation.
    func end() {
        cell.system.timers.cancel(self)
        var pause = Pause()
        while phase.compareExchange(expected: .running, desired: .met, ordering: .acquiring).original == .killing {
            pause.wait()
        }
    }
}

extension ActorCell {
    /// Starts the timer of a start. Returns nil if the start has no time limit.
    func limitStart() -> StartLimit? {
        guard let startTimeout else { return nil }
        let limit = StartLimit(self, startTimeout)
        ensureSideTable().starts.limit = limit
        system.timers.add(limit, deadline: system.timers.deadline(after: startTimeout))
        return limit
    }
}
