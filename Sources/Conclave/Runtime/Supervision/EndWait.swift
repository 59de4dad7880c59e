/// Resumes a task when an actor has ended or the task is cancelled.
final class EndWait: Sendable {
    private struct State {
        var continuation: CheckedContinuation<ExitReason?, Never>?
        /// The task was cancelled, or the actor has ended.
        var isOver = false
    }
    private let state = Guarded(State())

    static func wait(for cell: ActorCell) async throws(CancellationError) -> ExitReason {
        let wait = EndWait()
        let watch = CallbackWatch(target: cell) { wait.resume($0) }
        let reason = await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                let isOver = wait.state.withLock { state in
                    if !state.isOver { state.continuation = continuation }
                    return state.isOver
                }
                if isOver { continuation.resume(returning: nil) } else { watch.begin() }
            }
        } onCancel: {
            wait.resume(nil)
        }
        if let reason { return reason }
        watch.cancel()
        throw CancellationError()
    }

    /// Waits until `cell` has ended, even if the calling task is cancelled.
    static func waitRegardless(for cell: ActorCell) async -> ExitReason {
        await withCheckedContinuation { continuation in
            CallbackWatch(target: cell) { continuation.resume(returning: $0) }.begin()
        }
    }

    private func resume(_ reason: ExitReason?) {
        let continuation = state.withLock { state in
            state.isOver = true
            return state.continuation.take()
        }
        continuation?.resume(returning: reason)
    }
}

extension ActorRef {
    package func terminatedRegardless() async -> ExitReason { await EndWait.waitRegardless(for: cell) }
}
