// A hold lasts from an ask with `holdingMailbox` until the actor receives the result. It counts as a running handler.

extension Context {
    /// Holds the mailbox, without a time limit, until the returned token is called or dropped.
    func holdMailbox<Value>(then message: @escaping (Result<Value, any Error>) -> Message) -> Reply<Value> {
        let ask = PipedAsk(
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
    var isInHold: Bool { relations?.asks.holdingCount ?? 0 > 0 }

    /// Whether messages wait for a handler that awaits, or for an ask that holds the mailbox.
    var isWaitingInHandler: Bool { incarnation.pointee.isAwaiting || relations?.asks.blocksMailbox == true }

    /// Whether the actor is an agent that has failed. It may hold its mailbox for good, so no stop waits for it.
    var awaitsRestart: Bool { relations?.agentFailure != nil }

    /// Whether a stop must wait for the hold.
    var finishesHold: Bool { isInHold && life.phase == .running && onStop == .finishHandler && !awaitsRestart }

    func beginHold() {
        incarnation.pointee.awaitCount &+= 1
        incarnation.pointee.needsAttention = true
        incarnation.pauseIdleTimer()
    }

    /// Takes the answer to an ask that holds the mailbox. A late one is not received.
    func receive(_ answer: PipedAsk.Answer) {
        if answer.noteArrival() { require().heldAnswers.append(answer.makeNode(ThreadState.current)) }
    }

    /// Puts the answers of a hold that is over in front of the mailbox.
    func restoreAnswers() { if let relations { putInFront(&relations.heldAnswers) } }
}
