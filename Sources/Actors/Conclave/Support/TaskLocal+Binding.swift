// Before Swift 6.3, the runtime corrupts its heap if an `isolated deinit` runs outside a task while a task-local value
// is bound.

extension TaskLocal {
    /// Like `withValue`, around the user's code. With an older runtime, `body` always runs in a task.
    func bind(_ value: Value, _ body: () throws -> Void) throws {
        guard InlineTask.isNeeded else { return try withValue(value, operation: body) }
        var result = Result<Void, any Error>.success(())
        InlineTask.run { result = Result { try withValue(value, operation: body) } }
        try result.get()
    }

    func bind(_ value: Value, _ body: () -> Void) {
        guard InlineTask.isNeeded else { return withValue(value, operation: body) }
        InlineTask.run { withValue(value, operation: body) }
    }
}

/// The executor of a task that runs synchronous code on the thread that makes it.
final class InlineTask: TaskExecutor, @unchecked Sendable {
    // SAFETY: the task is never suspended, so only the thread that makes it enqueues a job.
    private var job: UnownedJob?

    static var isRuntimeFaulty: Bool {
        // On Apple's platforms, the runtime is a part of the operating system.
        #if compiler(>=6.3)
            if #available(macOS 26.4, iOS 26.4, *) { return false }
        #endif
        return true
    }

    fileprivate static var isNeeded: Bool { isRuntimeFaulty && withUnsafeCurrentTask { $0 == nil } }

    /// Returns when `body` has returned. The task inherits the thread's task-local values and its priority.
    static func run(_ body: () -> Void) {
        withoutActuallyEscaping(body) { body in
            withUnsafePointer(to: body) { pointer in
                // SAFETY: the task calls `body` before this frame ends. It may be freed later, so it must not own it.
                let body = Transferred(pointer)
                let executor = InlineTask()
                Task(executorPreference: executor) { body.value.pointee() }
                while let job = executor.job.take() { job.runSynchronously(on: executor.asUnownedTaskExecutor()) }
            }
        }
    }

    func enqueue(_ job: consuming ExecutorJob) { self.job = UnownedJob(job) }
}
