extension ActorCell {
    /// Waits until this actor has ended or the task is cancelled.
    func waitForEnd() async throws(CancellationError) -> ExitReason {
        if Task.isCancelled { throw CancellationError() }
        let sleeper = Sleeper()
        let ending = Guarded<ExitReason?>(nil)
        let watch = CallbackWatch(target: self) { reason in
            ending.withLock { $0 = reason }
            sleeper.fire()
        }
        watch.begin()
        await sleeper.wait()
        if let reason = ending.withLock({ $0 }) { return reason }
        watch.cancel()
        throw CancellationError()
    }

    /// Waits until this actor has ended, even if the calling task is cancelled.
    func waitForEndRegardless() async -> ExitReason {
        await withCheckedContinuation { continuation in
            CallbackWatch(target: self) { continuation.resume(returning: $0) }.begin()
        }
    }
}

extension ActorRef {
    package func terminatedRegardless() async -> ExitReason { await cell.waitForEndRegardless() }
}
