// The hooks `started` and `stopping` in their forms that throw or await.
//
// A synchronous method also satisfies an asynchronous requirement, so the type system cannot tell which form a
// behaviour has. The runtime calls the synchronous form first. If that was the empty default, it calls the asynchronous
// form in a task, whose first job runs at once. A behaviour without the hook is therefore never suspended.

internal import Synchronization

@usableFromInline
enum Hook: UInt8, Sendable {
    case started, stopping
}

extension BehaviorRuntime {
    /// Calls the synchronous `stopping`. Only in this extension does the name mean the form that throws.
    @inlinable @inline(__always)
    mutating func runStopping(_ reason: ExitReason, _ header: CellPointer) {
        do { try stopping(reason, Context<Message>(header)) } catch { header.failStop(error) }
    }

    /// A generic behaviour that wraps this one reaches the default even if this one has a `stopping` that throws. So
    /// the default calls that form, once, because that form may be the default too.
    @inlinable
    mutating func runDefaultStopping(_ reason: ExitReason, _ header: CellPointer) {
        if header.pointee.runtime == Self.self {
            header.pointee.defaultHook = .stopping
        } else if !header.pointee.isInWrappedHook {
            header.pointee.isInWrappedHook = true
            runStopping(reason, header)
            header.pointee.isInWrappedHook = false
        }
    }
}

extension AsyncBehavior {
    /// Makes the behaviour in the actor's memory and runs `started` until it returns or is suspended.
    @inlinable
    public static func startBehavior(_ runnable: RunnableCell) throws {
        runnable.header.pointee.defaultHook = nil
        try makeAndStart(runnable.header)
        guard runnable.header.pointee.defaultHook == .started else { return }
        beginStarted(runnable)
    }

    /// Calls `stopping`, unless `reason` is `killed`, and destroys the behaviour unless the hook is suspended.
    @inlinable
    public static func endBehavior(_ runnable: RunnableCell, _ reason: ExitReason) {
        let header = runnable.header
        if case .killed = reason {
        } else {
            header.pointee.defaultHook = nil
            header.behavior(Self.self).pointee.runStopping(reason, header)
            if header.pointee.defaultHook == .stopping, beginStopping(runnable, reason) { return }
        }
        header.behavior(Self.self).deinitialize(count: 1)
    }

    // These two are not inlinable, because the asynchronous requirements are hidden from other modules.

    @usableFromInline
    static func beginStarted(_ runnable: RunnableCell) {
        runnable.header.beginHook(.started) {
            try await runnable.header.behavior(Self.self).pointee.started(Context<Message>(runnable.header))
        }
    }

    /// Returns true if the hook is suspended.
    @usableFromInline
    static func beginStopping(_ runnable: RunnableCell, _ reason: ExitReason) -> Bool {
        runnable.header.beginHook(.stopping) {
            try await runnable.header.behavior(Self.self).pointee.stopping(reason, Context<Message>(runnable.header))
        }
    }
}

// Called in the actor's code, which may be abandoned at any time. So each step looks up the cell anew.
extension UnsafeMutablePointer where Pointee == CellHeader {
    /// Runs a hook on this thread until it returns or is suspended. Returns true if it is suspended.
    @usableFromInline @discardableResult
    func beginHook(_ hook: Hook, _ body: @escaping @Sendable () async throws -> Void) -> Bool {
        let thread = ThreadState.current
        let (runnable, executor) = (RunnableCell(self), HandlerExecutor(self, keepsFirstJob: true))
        let cell = thread.outsideOfCode {
            pointee.isAwaiting = true
            return pointee.cell
        }
        // As in `beginHandler`, the task inherits nothing and retains the actor.
        let task = Task.detached(executorPreference: executor) {
            var failure: (any Error)?
            do { try await body() } catch { failure = error }
            runnable.header.endHook(hook, failure)
            withExtendedLifetime((cell, executor)) {}
        }
        // The spawner may be a task that can lend this thread. The hook's task must not use that permission.
        let (current, lendings) = (thread.pointee.current, thread.pointee.lendingsLeft)
        thread.pointee.current = self
        thread.pointee.lendingsLeft = 0
        executor.runFirstJob()
        thread.pointee.current = current
        thread.pointee.lendingsLeft = lendings
        return thread.outsideOfCode {
            if pointee.isAwaiting { pointee.cell.awaitHook(hook, task, executor) }
            return pointee.isAwaiting
        }
    }

    /// Never inlined: the task may have resumed on another thread.
    @inline(never)
    private func endHook(_ hook: Hook, _ failure: (any Error)?) {
        ThreadState.current.outsideOfCode {
            endHandler()
            switch (hook, failure) {
            case (.started, nil): pointee.cell.finishAwaitedStart()
            case (.started, let error?): pointee.cell.requestEnd(.failed(error))
            case (.stopping, nil): break
            case (.stopping, let error?): failStop(error)
            }
        }
    }

    /// `stopping` threw an error.
    @usableFromInline
    func failStop(_ error: any Error) {
        ThreadState.current.outsideOfCode {
            let cell = pointee.cell
            if cell.isAbandoned { return }
            if cell.life.failStop(error) { return }
            cell.system.publishFailure(path: cell.path, error)
        }
    }
}

extension ActorCell {
    /// Treats a suspended hook like a handler from now on.
    fileprivate func awaitHook(_ hook: Hook, _ task: Task<Void, Never>, _ executor: HandlerExecutor) {
        let relations = require()
        relations.handlerExecutor = executor
        relations.handler = task
        relations.hasBegunStopping = hook == .stopping
        hasBehavior = true
        failDroppedAsks()
        if isAbandoned { task.cancel() }
    }

    fileprivate func finishAwaitedStart() {
        switch life.phase {
        case .running:
            life.start()
            finishStart()
        case .ending: finishStart()
        case .starting: break  // the hook was never suspended, so `start` continues
        case .suspended, .terminated: break  // abandoned code
        }
    }

    /// Whether the end of this incarnation must not call `stopping`, because it has run or `started` has not succeeded.
    /// Relaxed: the caller has the scheduling right.
    var skipsStopping: Bool { isStarting.load(ordering: .relaxed) || relations?.hasBegunStopping == true }

    /// Called while `stopping` is suspended. The hook may never return, so a failure is reported now.
    func watchStoppingHook(after reason: ExitReason, isThrown: Bool) {
        let relations = require()
        if case .failed(let error) = reason, !relations.hasReportedFailure {
            relations.hasReportedFailure = true
            system.publishFailure(path: path, error, isThrown: isThrown)
        }
        // The search for overdue code cannot find a suspended hook, so it needs a timer.
        guard relations.endTimer == nil else { return }
        let now = system.timers.now
        // Relaxed: an order whose deadline this load misses is still unread, and starts the timer itself.
        guard let wait = endDeadline.load(ordering: .relaxed).wait(at: now) ?? timeForStopping else { return }
        startEndTimer(now.addingWithoutOverflow(wait))
    }

    /// In nanoseconds, for an end that the parent has not ordered.
    private var timeForStopping: UInt64? {
        let rule = if case .brutalKill = shutdown { Shutdown.default } else { shutdown }
        if case .timeout(let time) = rule { return time.nanoseconds }
        return nil
    }
}
