// Performs a `StopState`. The actor stays in the phase `running` while it finishes its work.
//
// It receives its mail up to an `EndOfMail`. Then its mailbox is *closed*: it receives only signals, such as the
// results of its asks, and runs `batchEnded` after each. An actor without any work skips all this.

internal import Synchronization

/// The stop of an incarnation, and what outlasts it.
struct CellStop {
    var state = StopState.none
    /// Posts the next check of `state`.
    var timer: TimerEntry?
    /// The calls of `ActorRef.stop` that have not taken effect, oldest first.
    var requests: ArraySlice<EndOfMail> = []
    var earlyLimit: EarlyLimit?
    /// How many of the stops that `ActorCell.endsOfMail` counts have taken effect in this incarnation.
    var endsReached: UInt16 = 0
    /// Messages that have reached the closed mailbox, for the next incarnation. A bounded mailbox keeps its own.
    var kept = NodeChain()

    var outlastsIncarnation: Bool { !requests.isEmpty || earlyLimit != nil }
}

// The caller of these methods has the scheduling right.
extension ActorCell {
    /// Whether the actor has been told to stop, and has not begun to end.
    var isFinishing: Bool {
        life.isEndOrdered || incarnation.pointee.isClosed || sideTable?.stop.requests.isEmpty == false
    }

    /// Whether nothing but mail could keep the actor from ending now.
    private var isAtRest: Bool {
        guard life.phase == .running, !incarnation.pointee.isAwaiting else { return false }
        return !incarnation.pointee.needsAttention && !incarnation.pointee.needsBatchEnd && !awaitsResults
    }

    var awaitsResults: Bool {
        sideTable.map { !$0.asks.isEmpty || !$0.activities.work.isEmpty || !$0.unstashed.isEmpty } == true
    }

    // MARK: The ways to be stopped

    func receive(request: EndOfMail) {
        guard life.phase != .terminated, !request.isOver else { return }
        ensureSideTable().stop.requests.append(request)
        guard sideTable?.stop.requests.count == 1 else { return }
        cancelEndlessWork()
        resumeRequests()
    }

    /// Limits the wait of the requests. A suspended actor without mail has nothing to wait for.
    func resumeRequests() {
        guard let last = sideTable?.stop.requests.last else { return }
        guard life.phase == .suspended, onRestart == .discardMailbox || countMessages(before: last) == 0 else {
            return limitHandlers(since: now)
        }
        while let request = sideTable?.stop.requests.first { settle(request, isInTurn: false) }
        dropSpentStops()
        take(life.receiveExit(.shutdown))
    }

    /// `ActorRef.stop` has found the actor idle, so the mail that waits now has come later.
    func stopIdle(isLast: Bool) {
        if let sideTable, !sideTable.stop.kept.isEmpty {
            // The stop is for the incarnation that receives that mail.
            let end = EndOfMail(of: self, isOrdered: false, isLast: isLast)
            sideTable.stop.kept.append(end.makeNode(ThreadState.current))
            return receive(request: end)
        }
        recordEndOfMail(isLast: isLast)
        life.recordStop()
        guard life.phase == .running, !isAtRest else { return take(life.receiveExit(.shutdown)) }
        closeMailbox()
        limitHandlers(since: now)
    }

    /// Lets the actor finish its work, as far as the order allows. The order kills nothing.
    func finish(by order: EndOrder, wasOrdered: Bool) {
        switch order.style {
        case .atOnce: break
        case .afterMail(let since):
            if !wasOrdered, finishMail() { return }
            limitHandlers(since: min(since, system.catchUp.startOfWait(for: self)))
        case .afterHandler(let since):
            if isAtRest { return take(life.receiveExit(.shutdown)) }
            closeMailbox(skippingResults: true)
            limitHandlers(since: since)
        case .hurried(let cutoff):
            ensureSideTable().wasHurried.store(true, ordering: .relaxed)
            if life.phase == .starting || isAtRest { return take(life.receiveExit(.shutdown)) }
            closeMailbox()
            limitHandlers(since: order.time, cutoff: cutoff)
        }
    }

    /// The significant children have ended.
    func shutDownByItself() {
        guard finishesMail, !isAtRest || !isMailboxEmpty else { return beginEnding(.shutdown) }
        requestStop()
    }

    /// A linked actor's exit with `shutdown` has reached the front of the mailbox.
    func stopWithPartner() {
        if !passesMailOn { life.passEndOfMail() }
        closeMailbox()
    }

    /// Ends a key's actor for good. Called by a signal, which has found that the actor has no work.
    func endAsIdle() {
        if case .brutalKill = shutdown { return orderEnd(isFinal: true) }
        life.orderEnd(isUnlimited: !hasChosenShutdown)
        if sideTable == nil { return incarnation.close() }
        closeMailbox()
    }

    /// Returns true if the actor has no work, and has begun to end.
    private func finishMail() -> Bool {
        if let signal = endOfQueue {
            deliver(signal)
            return false
        }
        // The restart that an earlier stop has asked for is off, so this incarnation gets the mail behind that stop.
        if incarnation.pointee.isClosed, !life.isPastMail, life.endReason == nil {
            reopenMailbox()
            sideTable?.stop.state.reopenMailbox()
        }
        let isLast = refuseLaterSenders(isOrdered: true)
        guard isAtRest, isMailboxEmpty, !keepsKeys else {
            cancelEndlessWork()
            deliver(EndOfMail(of: self, isOrdered: true, isLast: isLast), isLast: isLast)
            return false
        }
        recordEndOfMail(isLast: isLast, isOrdered: true)
        take(life.receiveExit(.shutdown))
        return true
    }

    // MARK: The end of the mail

    /// Called in the mailbox loop.
    func reach(_ end: EndOfMail) {
        if end.isOver || keepsKeys && letsKeysCatchUp(before: end) { return }
        // The parent's order follows further back, and no restart would receive the messages in between.
        let isSuperseded = !end.isOrdered && !end.isLast && life.isFinal
        settle(end)
        if !isSuperseded { closeMailbox() }
    }

    /// Lets a stop take effect in this incarnation.
    private func settle(_ end: EndOfMail, isInTurn: Bool = true) {
        end.isOver = true
        // Concurrent callers may be in another order than in the mailbox.
        while sideTable?.stop.requests.first?.isOver == true { sideTable?.stop.requests.removeFirst() }
        if !end.isOrdered { life.recordStop() }
        if isInTurn {
            recordEndOfMail(isLast: end.isLast, isOrdered: end.isOrdered)
        } else if end.isLast {
            ensureSideTable().stop.endsReached += 1
        }
    }

    private func recordEndOfMail(isLast: Bool, isOrdered: Bool = false) {
        // A parent that is ending has forwarded all its messages.
        if isOrdered, let delegate = lane?.delegate, parent?.isEndingChildren == true {
            delegate.hasFinishedMail = true
        }
        guard isLast else { return }
        life.passEndOfMail()
        if restart != .temporary, !life.isFinal { ensureSideTable().stop.endsReached += 1 }
    }

    private func closeMailbox(skippingResults: Bool = false) {
        ensureSideTable().stop.state.closeMailbox(skippingResults: skippingResults)
        incarnation.close()
        cancelEndlessWork()
        updateGroups()
    }

    /// An ask or background work is about to deliver its result, or is cancelled.
    @inline(__always)
    func recordResult(in sideTable: CellSideTable) {
        sideTable.resourceOwner?.resultArrived()
        if sideTable.forewarning != nil { recordForewarnedResult(in: sideTable) }
        if case .none = sideTable.stop.state, !incarnation.pointee.isClosed { return }
        incarnation.pointee.needsAttention = true
    }

    /// Ends the incarnation if it has no more work. Called between two handlers, while the mailbox is closed.
    func continueStop() {
        guard life.phase == .running, life.endReason == nil, !isInHold || awaitsRestart else { return }
        guard awaitsResults, finishesMail, !awaitsRestart, let sideTable else { return flush() }
        if !sideTable.stop.state.skipsResults { sideTable.endTimers() }  // they would begin new work
        let left = StopState.Remainder(
            stashed: sideTable.stash.count + sideTable.unstashed.count,
            open: sideTable.openResultCount
        )
        let newest = sideTable.unstashed.isEmpty ? sideTable.startOfResultWait : now
        perform(sideTable.stop.state.awaitResults(left, newest: newest, at: now, allowance: handlerLimit))
    }

    func flush() {
        guard incarnation.pointee.needsBatchEnd, !awaitsRestart else { return life.requestEnd(.shutdown) }
        // Only the mailbox loop can call `batchEnded`.
        putInFront(
            MessageSignal { [self] _ in
                incarnation.pointee.needsAttention = true
                return false
            }
        )
    }

    // MARK: Failures during a stop

    /// Called when the handler and the children of an ending incarnation are gone.
    func endStop(_ sideTable: CellSideTable, _ reason: ExitReason) {
        sideTable.ending.step = .hook
        cancelCheck()
        if sideTable.stop.state == .overdue { reportOverdueHandler(reason) }
        settleRequest(after: reason)
    }

    /// Decides whether an incarnation that ends before the turn of `ActorRef.stop` is the one to be stopped.
    ///
    /// The actor restarts only while that shortens its mail. Failed starts count as one handler for the time limit.
    private func settleRequest(after reason: ExitReason) {
        // A closed mailbox has a stop of its own, and may keep mail for the next one.
        guard !incarnation.pointee.isClosed, let sideTable, let request = sideTable.stop.requests.first else { return }
        var isHopeless = sideTable.stop.state == .overdue || onRestart == .discardMailbox
        if case .killed = reason { isHopeless = true }
        if !isHopeless {
            let ahead = countMessages(before: request)
            let hasStarted = incarnation.pointee.hasBehavior && !skipsStopping
            isHopeless = ahead == 0 || hasStarted && exchange(&request.aheadAtFailure, with: ahead) <= ahead
        }
        if isHopeless { settle(request, isInTurn: false) }
    }

    func stopWhileSuspended() {
        if let request = sideTable?.stop.requests.first { settle(request, isInTurn: false) }
        take(life.receiveExit(.shutdown))
        sideTable?.stop.state.handlerReturned()
        resumeRequests()
    }

    /// Forgets the stop of the last incarnation.
    func resetStop(_ sideTable: CellSideTable) {
        endsOfMail.subtract(exchange(&sideTable.stop.endsReached, with: 0), ordering: .relaxed)
        if !sideTable.stop.outlastsIncarnation { liftLimit() }
        sideTable.ending.step = .handler
        sideTable.isDown.store(false, ordering: .relaxed)
        sideTable.wasKilledByProgram.store(false, ordering: .relaxed)
        updateGroups()
    }
}

extension UnsafeMutablePointer where Pointee == Incarnation {
    func close() {
        pointee.isClosed = true
        pointee.needsAttention = true
    }

    /// Whether `batchEnded` may run before the runtime attends to the actor.
    @usableFromInline @inline(never)
    func mayEndLastBatch() -> Bool {
        call { cell in
            guard cell.life.phase == .running else { return false }
            return cell.life.endReason?.isNormal ?? !cell.isInHold
        } ?? false
    }
}
