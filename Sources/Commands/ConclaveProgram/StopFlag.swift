import Synchronization

/// Whether the user has pressed Ctrl-C. Running work is then finished, but no new work starts.
package final class StopFlag: Sendable {
    private let state = Mutex(false)

    package init() {}

    package var isUp: Bool { state.withLock { $0 } }

    package func raise() { state.withLock { $0 = true } }

    /// Resets the flag, so that the next Ctrl-C can stop the next phase.
    package func lower() { state.withLock { $0 = false } }

    /// Raises the flag with each signal, until the task is cancelled.
    package func raise(on signals: AsyncStream<Void>) -> Task<Void, Never> {
        Task { for await _ in signals { raise() } }
    }
}
