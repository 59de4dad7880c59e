/// Resumes callers from a task on the global executor, if they had to wait for an actor whose handlers suspend.
///
/// Such an actor is usually slower than its callers, so the threads of Swift's global executor fall asleep between two
/// replies. Waking one for each reply would take half of the actor's time. Only the first caller in this queue costs a
/// wake-up. No caller waits for the actor, because the task that empties the queue runs beside it. Replies must
/// not wait for the end of a batch, because the next handler may block. The queue nearly doubles the rate of
/// `actor-bench --bench ask-chain`.
///
/// This applies only to callers on the global executor with medium or high priority, and only if the asked actor was
/// already waiting in a handler. Such a caller waits for the executor twice: for the queue's task, at the priority that
/// the caller had when it asked, and then for its own task.
final class ResumeQueue: Sendable {
    typealias Caller = UnsafeContinuation<Void, Never>

    struct State {
        var callers: [Caller] = []
        /// Invariant: true if a caller waits.
        var hasTask = false
    }

    private let priority: TaskPriority
    let state = Guarded(State())

    init(priority: TaskPriority) { self.priority = priority }

    /// - Parameter caller: a task with this queue's priority, which continues on the global executor.
    func add(_ caller: Caller) {
        let hadTask = state.withLock { state in
            state.callers.append(caller)
            return exchange(&state.hasTask, with: true)
        }
        if !hadTask { Task.detached(priority: priority) { await self.resumeAll() } }
    }

    func resumeAll() async {
        while let callers = takeCallers() {
            for caller in callers { caller.resume() }
            // Lets the resumed callers run. Further replies gather meanwhile.
            await Task.yield()
        }
    }

    /// Nil if the task must end.
    private func takeCallers() -> [Caller]? {
        state.withLock { state in
            state.hasTask = !state.callers.isEmpty
            return state.hasTask ? exchange(&state.callers, with: []) : nil
        }
    }
}

/// A worker's queues for the two usual priorities. The worker resumes tasks of other priorities itself.
struct ResumeQueues {
    private let medium = ResumeQueue(priority: .medium)
    private let high = ResumeQueue(priority: .high)

    subscript(priority: TaskPriority) -> ResumeQueue? { priority == .medium ? medium : priority == .high ? high : nil }
}

extension UnsafeMutablePointer where Pointee == ThreadState {
    /// Nil unless this thread is a worker that runs a handler after a suspension.
    ///
    /// Handlers that are never suspended often keep up with their callers, and the queue would only slow those.
    @inline(never)
    func resumeQueue(for rawPriority: UInt8) -> ResumeQueue? {
        // Each job clears `jobStart`, and taking a message sets it.
        let isResumed = pointee.batch.jobStart == 0
        guard isResumed, pointee.job.executor != nil else { return nil }
        return pointee.worker?.pointee.resumeQueues[TaskPriority(rawValue: rawPriority)]
    }
}
