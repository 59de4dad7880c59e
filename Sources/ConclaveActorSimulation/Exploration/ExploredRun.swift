internal import Conclave

/// What the world keeps for a run of `Simulation.explore`. Times are in nanoseconds.
struct ExploredRun {
    struct Ask {
        let asker: Int
        let start: UInt64
        let latenessAtStart: UInt64
    }

    /// How much time may pass in a run while actors are ready. It is well below the default timeout of an ask.
    static let latenessLimit: UInt64 = 1_000_000_000
    /// The time that a step takes once the parties may be polling.
    static let busyStepTime: UInt64 = 4_000

    var schedule: ExploredSchedule
    /// Nil unless the run is for a report.
    var story: Story?
    /// How long an interrupted step waits for another step to end, in real time.
    var patienceMilliseconds = 0

    /// The party whose step runs. Nil between steps, and while a timer or an event fires.
    var running: Int?
    var isFiring = false
    /// Above 0 while a step calls into the simulation, as for a crash. It cannot be interrupted then.
    var nesting = 0
    /// The steps that are interrupted, and also in `ready`.
    var interruptedCount = 0
    /// Steps that wait until all interrupted ones have ended.
    var waiting: [Interruption] = []
    /// The step that did not end while another one was interrupted, probably because that one holds a lock.
    var stuckStep: Int?

    /// The steps and the time since nothing was ready.
    var busySteps = 0
    var busySince = WorldState.start
    /// The time that has passed while parties were ready.
    var lateness: UInt64 = 0
    var asks: [ObjectIdentifier: Ask] = [:]
    /// Whether an ask has timed out that might have been answered without the lateness.
    var hasHurriedAsk = false
    /// Whether the run has ended with a failure that is not the program's.
    var isExcused = false

    /// Returns the asker, if it is known.
    mutating func endAsk(_ id: ObjectIdentifier, isTimeout: Bool, at now: UInt64) -> Int? {
        guard let ask = asks.removeValue(forKey: id) else { return nil }
        let late = lateness - ask.latenessAtStart
        // An ask that has also waited through three idle seconds was not just slow.
        if isTimeout, late > 0, now - ask.start < late + 3 * Self.latenessLimit { hasHurriedAsk = true }
        return ask.asker
    }
}

extension Error {
    /// Whether this is the timeout of an ask, or the result of an actor's failure with one.
    var isAskTimeout: Bool {
        switch self as? AskError {
        case .timeout: true
        case .stopped(.failed(let cause)), .restarted(after: .failed(let cause)): cause.isAskTimeout
        default: false
        }
    }
}
