/// What an actor does after it has thrown an error: see `SpawnOptions.onFailure`.
///
/// ```swift
/// let byError = SpawnOptions(restart: .permanent) { error in
///     switch error {
///     case is DecodingError: .resume  // keeps the state, and receives the next message
///     case is CancellationError: .stop  // ends without a restart
///     default: .restart
///     }
/// }
/// ```
public enum OnFailure: Hashable, Sendable {
    /// The actor keeps its state, including the handler's changes up to the error, and receives its next message.
    ///
    /// The failure is reported, and does not count toward the restart intensity. If the handler has dropped a `Reply`,
    /// its ask fails with `AskError.unanswered`. For an agent, and for an error of `started`, this means `restart`.
    case resume
    /// The incarnation ends, and the parent restarts the actor unless it is `temporary`.
    case restart
    /// The actor ends with the error, and is not restarted even if it is `permanent`.
    case stop
}

extension UnsafeMutablePointer where Pointee == Incarnation {
    /// A handler or `batchEnded` threw an error. Called while the thread still counts as running the actor's code.
    @usableFromInline @inline(never)
    func recordFailure(_ error: any Error) {
        let decision = decide(on: error)
        ThreadState.current.leaveCode()
        call { cell in
            resumeIdleTimer()
            if decision == .resume {
                cell.system.publishFailure(of: cell, error, peer: cell.peer)
            } else {
                cell.requestEnd(.failed(error))
            }
        }
    }

    /// Calls `SpawnOptions.onFailure` as a part of the actor's code, and records a decision to stop.
    @discardableResult
    func decide(on error: any Error) -> OnFailure {
        guard let onFailure = pointee.cell.onFailure, call({ $0.isOwnCancellation(error) }) == false else {
            return .restart
        }
        let decision = onFailure(error)
        if decision == .stop { call { $0.life.refuseRestart() } }
        return decision
    }
}
