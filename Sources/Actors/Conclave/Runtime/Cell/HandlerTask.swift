public import Synchronization

/// The task of an asynchronous handler or hook, or one of its child tasks.
///
/// Neither a thread nor an executor identifies such code. A handler may prefer another executor or call a Swift actor,
/// and one of its jobs may run a `Task.immediate`.
@usableFromInline
struct HandlerTask {
    let executor: HandlerExecutor
    let isChild: Bool

    /// Bound in the handler's task. Child tasks inherit it, and so do unstructured tasks, which may outlive the actor.
    final class Mark: @unchecked Sendable {
        // SAFETY: `task` is only compared, and only while it runs.
        let executor: HandlerExecutor
        private let number: Int
        private let task: UnsafeCurrentTask

        /// Called by the handler's task.
        init(_ executor: HandlerExecutor, number: Int) {
            self.executor = executor
            self.number = number
            task = withUnsafeCurrentTask { $0.unsafelyUnwrapped }
        }

        fileprivate var isRunning: Bool { executor.taskNumber.load(ordering: .relaxed) == number }

        fileprivate func isHandler(_ other: UnsafeCurrentTask) -> Bool { other == task }
    }

    static let mark = TaskLocal<Mark?>(wrappedValue: nil)

    /// How many abandoned tasks the process has. Relaxed: code that knows of the actor's end also sees the count.
    @usableFromInline static let abandonedCount = Atomic(0)

    /// The mark of the running handler that the calling task is, or descends from.
    static var inherited: Mark? {
        guard let mark = mark.get(), mark.isRunning else { return nil }
        return mark
    }

    /// Child tasks inherit the preferred executor, and unstructured tasks do not. Swift shows no other difference
    /// between them, so a child task that prefers another executor counts as an unstructured one.
    static var current: HandlerTask? {
        withUnsafeCurrentTask { task in
            guard let task else { return nil }
            let mark = inherited
            if let mark, mark.isHandler(task) { return HandlerTask(executor: mark.executor, isChild: false) }
            // An `isolated deinit` hides the mark.
            guard let executor = mark?.executor ?? ThreadState.current.jobExecutor,
                task.unownedTaskExecutor == executor.asUnownedTaskExecutor()
            else { return nil }
            return HandlerTask(executor: executor, isChild: true)
        }
    }

    /// Whether the caller is such a task, and its actor has continued without it.
    @inlinable static var isAbandoned: Bool { abandonedCount.load(ordering: .relaxed) != 0 && isAmongAbandoned }

    @usableFromInline static var isAmongAbandoned: Bool {
        if let current { return current.executor.abandonedCode != nil }
        guard inherited?.executor.abandonedCode != nil else { return false }
        // A child task that prefers another executor was cancelled with the handler.
        return withUnsafeCurrentTask { $0?.isCancelled == true && $0?.unownedTaskExecutor != nil }
    }

    /// The caller may not have its scheduling right.
    var actor: ActorCell { executor.header.pointee.cell }
}

extension UnsafeMutablePointer where Pointee == ThreadState {
    /// The incarnation whose handler or `started` is calling, on any thread.
    var sendingIncarnation: IncarnationPointer? { pointee.current ?? HandlerTask.current?.executor.incarnation }

    /// The incarnation whose handler or hook is calling, on any thread.
    var callingIncarnation: IncarnationPointer? {
        // A synchronous `stopping` runs without `current`. Relaxed: this thread has stored `running`.
        let running = pointee.job.executor == nil ? pointee.running.load(ordering: .relaxed) : 0
        return pointee.current ?? pointee.spawns.innermost?.pointee.incarnation
            ?? (running > ThreadState.job ? IncarnationPointer(bitPattern: running) : sendingIncarnation)
    }

    /// Like `sendingIncarnation`, but only in a batch or a job of that actor, whose end the runtime notices.
    var scheduledIncarnation: IncarnationPointer? {
        if let current = pointee.current { return current }
        guard pointee.job.executor != nil, let task = HandlerTask.current, runsJob(of: task.executor) else {
            return nil
        }
        return task.executor.incarnation
    }
}

extension ActorCell {
    /// The actor whose handler or hook is calling, on any thread. The caller may not have its scheduling right.
    static var caller: ActorCell? { ThreadState.current.callingIncarnation?.pointee.cell }
}
