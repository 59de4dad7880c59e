// A hold lasts from an ask with `holdingMailbox` until the actor receives the result. It counts as a running handler.

extension Context {
    /// Holds the mailbox, without a time limit, until the returned token is called or dropped.
    func holdMailbox<Value>(then message: @escaping (Result<Value, any Error>) -> Message) -> Reply<Value> {
        let ask = PipedAsk.open(
            from: incarnation,
            asking: cell,
            holds: true,
            isFollowed: false,
            valueType: Value.self,
            writer: PipedAsk.writer(message)
        )
        return Reply(ask)
    }
}

extension ActorCell {
    /// Whether the actor has not yet received the result of an ask that holds the mailbox.
    var isInHold: Bool { sideTable?.asks.holdingCount ?? 0 > 0 }

    /// Whether messages wait for a handler that awaits, or for an ask that holds the mailbox.
    var isWaitingInHandler: Bool { incarnation.pointee.isAwaiting || sideTable?.asks.blocksMailbox == true }

    /// Whether the actor is an agent that has failed. It may hold its mailbox for good, so no stop waits for it.
    var awaitsRestart: Bool { sideTable?.agentFailure != nil }

    func beginHold() {
        incarnation.pointee.awaitCount &+= 1
        incarnation.pointee.needsAttention = true
        incarnation.pauseIdleTimer()
    }

    /// Parks the actor if its handler has begun a hold, and has left nothing else for `attend` to do. Returns false if
    /// the caller keeps the scheduling right.
    @inline(__always)
    func parkForHold() -> Bool {
        let incarnation = incarnation
        // `isAwaiting` comes first, because a task may change the others: see `HandlerLock`.
        guard !incarnation.pointee.isAwaiting, !incarnation.pointee.hasTasks, sideTable?.asks.blocksMailbox == true,
            life.phase == .running, !life.mustEnd, !header.hasSystemMail, withSideTable({ !$0.needsAttention })
        else { return false }
        incarnation.pointee.needsAttention = false
        watchWait()
        return parkForSystemMail()
    }

    /// Delivers the answer to an ask that holds the mailbox. Safe on any thread.
    ///
    /// If the actor is parked, the caller ends the hold, which saves the actor a turn. A simulation keeps that turn,
    /// because system mail can arrive before it. So does an actor that must yield its worker.
    func deliverHeld(_ answer: PipedAsk.Answer) {
        guard owningSystem._withUnsafeGuaranteedRef({ $0.realScheduler != nil }), header.unpark() else {
            return header.post(.answer(answer))
        }
        let incarnation = incarnation
        if !incarnation.pointee.isAwaiting, !incarnation.pointee.needsAttention, life.phase == .running,
            withSideTable({ $0.asks.holdingCount - $0.asks.arrivedCount == 1 && $0.waitWatch?.claimYield() == false }),
            answer.recordArrival()
        {
            withSideTable { $0.heldAnswers.append(answer.makeNode(ThreadState.current)) }
            _ = returnToMailbox()  // a batch looks for system mail first
            endWait()
        } else {
            header.push(.answer(answer))
        }
        header.schedule(ThreadState.current)
    }

    /// Called when an actor that may have waited receives messages again.
    func endWait() {
        guard sideTable != nil else { return }
        withSideTable { sideTable in
            // SAFETY: `recordEndOfWait` does not change `waitWatch`.
            sideTable.waitWatch.map(Unmanaged.passUnretained)?._withUnsafeGuaranteedRef { $0.recordEndOfWait() }
            putInFront(&sideTable.heldAnswers)
        }
    }

    /// Takes the answer to an ask that holds the mailbox. A late one is not received.
    func receive(_ answer: PipedAsk.Answer) {
        if answer.recordArrival() { ensureSideTable().heldAnswers.append(answer.makeNode(ThreadState.current)) }
    }

    /// Puts the answers of a hold that is over in front of the mailbox.
    func restoreAnswers() { if let sideTable { putInFront(&sideTable.heldAnswers) } }
}
