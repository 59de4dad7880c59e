import ConclaveSimulation
import Synchronization

/// Each run of a session's handler with the true time, whether or not the run is committed.
final class HandlerLog: Sendable {
    struct Run {
        /// Rises with time, so it orders the committed runs of a key.
        let number: Int
        let key: String
        let event: Session.Event
        /// The session's state before the run.
        let turnCount: Int
        /// In whole microseconds, as the servers' clocks show it.
        let time: Duration
    }

    /// A handler has only its stored state, and several simulations may run in one process.
    @TaskLocal static var current: HandlerLog?

    private let now: @Sendable () -> Duration
    private let runs = Mutex<[Run]>([])

    init(_ simulation: Simulation) { now = { [weak simulation] in simulation?.time ?? .zero } }

    subscript(number: Int) -> Run { runs.withLock { $0[number] } }

    /// Returns the number of the run.
    func add(_ event: Session.Event, of key: String, turnCount: Int) -> Int {
        runs.withLock { [time = Duration.microseconds(Int(now().attoseconds / 1_000_000_000_000))] runs in
            runs.append(Run(number: runs.count, key: key, event: event, turnCount: turnCount, time: time))
            return runs.count - 1
        }
    }
}
