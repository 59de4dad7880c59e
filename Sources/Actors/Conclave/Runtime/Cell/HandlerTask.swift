internal import Synchronization

/// The task of an asynchronous handler or hook, or one of its child tasks.
///
/// A thread cannot identify such code. The task runs on other threads while it calls a Swift actor, and a
/// `Task.immediate` begins on the handler's thread without being a part of the handler.
@usableFromInline
struct HandlerTask {
    let executor: HandlerExecutor
    let isChild: Bool

    /// How many abandoned tasks the process has. Relaxed: code that knows of the actor's end also sees the count.
    static let abandonedCount = Atomic(0)

    /// Child tasks inherit the handler's preferred executor, and unstructured tasks do not.
    static var current: HandlerTask? {
        withUnsafeCurrentTask { task in
            guard let task, let executor = task.unownedTaskExecutor?.object as? HandlerExecutor else { return nil }
            return HandlerTask(executor: executor, isChild: !executor.isHandler(task))
        }
    }

    /// Whether the caller is such a task, and its actor has continued without it. Then it is also cancelled, which is
    /// cheaper to find out.
    @usableFromInline static var isAbandoned: Bool {
        abandonedCount.load(ordering: .relaxed) != 0 && Task.isCancelled && current?.executor.abandonedCode != nil
    }

    /// The caller may not have its scheduling right.
    var actor: ActorCell { executor.header.pointee.cell }
}

extension UnownedTaskExecutor {
    /// SAFETY: this frozen type is the executor's object and its conformance. A task keeps the executor that it prefers
    /// alive. `asTaskExecutor` does the same, but needs macOS 26.
    fileprivate var object: AnyObject? {
        unsafeBitCast(self, to: (Unmanaged<AnyObject>?, UInt).self).0?.takeUnretainedValue()
    }
}

extension ActorCell {
    /// The actor whose handler or hook is calling, on any thread. The caller may not have its scheduling right.
    static var caller: ActorCell? { ThreadState.current.incarnationInCode?.pointee.cell ?? HandlerTask.current?.actor }
}
