// Reports the work that a stop has given up.

internal import Synchronization

extension ActorSystem {
    /// Makes `run` throw. Call it only during a shutdown.
    package func recordLoss(messages: Int = 0, hooks: Int = 0, of actor: @autoclosure () -> String) {
        guard messages > 0 || hooks > 0 else { return }
        // The path is made outside of the lock, because it may describe a key, and only for the first loss of a kind.
        let known = endReport.loss.withLock { $0 } ?? IncompleteShutdown()
        let path = messages > 0 && known.droppedMessages == 0 || hooks > 0 && known.unfinishedHooks == 0 ? actor() : ""
        endReport.loss.withLock { loss in
            loss = loss ?? IncompleteShutdown()
            loss?.add(messages: messages, hooks: hooks) { path }
        }
    }
}

// The caller of these methods has the scheduling right.
extension ActorCell {
    /// This actor and its ancestors. Any thread may use it, and `isOfProgram`.
    var lineage: some Sequence<ActorCell> { sequence(first: self, next: \.parent) }

    var isOfProgram: Bool { lineage.first { $0.markedOrigin != .parent }?.markedOrigin != .library }

    /// Whether `ActorRef.kill` or the option `brutalKill`, of this actor or of an ancestor, has ended it.
    var isKilledByChoice: Bool {
        guard case .killed = life.endReason else { return false }
        return lineage.contains {
            $0.shutdown == .brutalKill || $0.sideTable?.wasKilledByProgram.load(ordering: .relaxed) == true
        }
    }

    /// The actor ends without `stopping`, or in the middle of it.
    func recordSkippedHook() {
        guard system.shutdownPlan != nil, !header.pointee.runtime.isSupervisor, !isKilledByChoice, isOfProgram else {
            return
        }
        // A pool's worker has no hook, and is killed for its job.
        if parent?.endOfQueue != nil { return system.recordLoss(messages: 1, of: path) }
        system.recordLoss(hooks: 1, of: path)
    }

    /// The stash returns to the mailbox next, where its messages would look as if they had come after the stop.
    func leaveStash() {
        if let sideTable { sideTable.heir?.keepStash(of: sideTable) }
        guard life.isPastMail, let sideTable, case let count = sideTable.stash.count + sideTable.unstashed.count,
            count > 0, !takesRoutineMessages, !isKilledByChoice
        else { return }
        if system.endReport.isShuttingDown { system.recordLoss(messages: count, of: path) }
    }

    /// The actor has ended without an element that a subscription had buffered at its stop.
    func recordLostElement() {
        if case .normal = life.endReason { return }
        if system.endReport.isShuttingDown, finishesMail, !isKilledByChoice { system.recordLoss(messages: 1, of: path) }
    }

    /// A cancelled handler has thrown, so the shutdown's line counts its message as dropped.
    func recordCancelledMessage() {
        // Relaxed: the caller has the scheduling right.
        guard sideTable?.stop.state == .overdue, system.endReport.isShuttingDown,
            !isStarting.load(ordering: .relaxed), !takesRoutineMessages
        else { return }
        system.endReport.recordDropped(for: path)
    }

    func reportOverdueHandler(_ reason: ExitReason) {
        // Relaxed: the caller has the scheduling right.
        let isStart = isStarting.load(ordering: .relaxed)
        if isStart, reason.isNormal { recordSkippedHook() }
        reportCancellation(of: isStart ? "its `started` hook" : "a handler")
    }

    func reportCancelled(asks: Bool, work: Bool) {
        let parts = [asks ? "open asks" : nil, work ? "work of context.run" : nil].compactMap(\.self)
        if !parts.isEmpty { reportCancellation(of: parts.joined(separator: " and ")) }
    }

    /// No stop has waited for this work: the actor has ended itself, or has begun the work in `stopping`.
    func reportUnfinishedWork(in sideTable: CellSideTable, after reason: ExitReason) {
        guard reason.isNormal, finishesMail, !sideTable.stop.state.skipsResults,
            sideTable.activities.work.all.contains(where: { !$0.isEndless }), !takesRoutineMessages,
            !hasLostClient(reason)
        else { return }
        warnOfCancellation(
            "\(path.forLog) ended without the result of context.run, so that work is cancelled. To wait for it, call "
                + "context.myself.stop() instead of context.stop(), and await it in `stopping`."
        )
    }

    private func reportCancellation(of what: String) {
        warnOfCancellation(
            "the stop of \(path.forLog) cancelled \(what) that did not finish in time. Raise its shutdown time. "
                + "For endless work, use context.subscribe or onStop: .cancelHandler."
        )
    }

    private func warnOfCancellation(_ text: String) {
        let line = LogLine(.warning, text, event: "workCancelled", ["actor": path])
        if system.logLines.printsLines, system.endReport.mayPrint() { system.logLines.print(line) }
        system.logLines.entries.publish(.line(line))
    }
}
