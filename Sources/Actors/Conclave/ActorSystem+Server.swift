// A system has at most one Raft server. Its failure ends `run`. Without `run`, the program may start another server.
// A supervisor that gives up for good counts as such a failure.

extension ActorSystem {
    struct ServerState: Sendable {
        var failure: (any Error)?
        var isRunAsService = false
        var shutdownTime: Duration?

        var mustShutDown: Bool { isRunAsService && failure != nil }
    }

    /// Why the system's server has stopped for good. Nil while it runs, and after an orderly stop.
    package var serverFailure: (any Error)? { serverState.withLock { $0.failure } }

    /// Forgets the failure of an earlier server, unless that already ends `run`.
    package func serverStarted() {
        serverState.withLock { if !$0.isRunAsService, !($0.failure is SupervisionError) { $0.failure = nil } }
    }

    /// Keeps the first error. Does nothing during a shutdown, which may kill the server.
    package func serverFailed(_ error: any Error) {
        guard shutdownPlan == nil else { return }
        changeServerState { $0.failure = $0.failure ?? error }
    }

    func shutDownIfServerFails(within time: Duration?) {
        changeServerState {
            $0.isRunAsService = true
            $0.shutdownTime = time
        }
    }

    private func changeServerState(_ change: @Sendable (inout ServerState) -> Void) {
        let (old, new) = serverState.withLock { state in
            let old = state
            change(&state)
            return (old, state)
        }
        guard new.mustShutDown, !old.mustShutDown else { return }
        Task(executorPreference: taskExecutor) { await self.shutdown(within: new.shutdownTime) }
    }
}
