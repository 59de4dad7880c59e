internal import Synchronization

extension ActorRef {
    /// Sends `message` and returns nil, or returns the message if the mailbox is full.
    ///
    /// `dropOldest` and `fail` never return a message: they make room or fail the receiver. A message to an actor that
    /// has ended becomes a dead letter.
    @inlinable
    public func offer(_ message: consuming sending Message) -> sending Message? {
        let node = makeNode(message)
        if cell.offer(node) { return nil }
        let rejected = node.payload.assumingMemoryBound(to: Message.self).move()
        node.pointee.kind = .hollow
        NodePool.free(node, ThreadState.current)
        return Transferred(rejected).value
    }

    /// Sends `message`, waiting in line for room if the mailbox is full.
    ///
    /// Senders are served in order of arrival, and each task's messages arrive in the order sent. Waits with every
    /// overflow rule except `dropOldest`, which makes room at once.
    ///
    /// - Throws: `SendError.ended` if the actor ends before there is room; the message becomes a dead letter.
    ///   `CancellationError` if the task is cancelled first; the message is lost. An unbounded mailbox never throws.
    @inlinable
    public func sendWhenRoom(_ message: consuming sending Message) async throws {
        try await cell.sendWhenRoom(RoomNode(makeNode(message)))
    }
}

@usableFromInline
struct RoomNode: @unchecked Sendable {
    // SAFETY: handed over once, by the sender that made the node from a message that was sent.
    let node: NodePointer
    @usableFromInline init(_ node: NodePointer) { self.node = node }
}

/// A value without other references: it was sent and is returned to its sender.
@usableFromInline
struct Transferred<Value>: @unchecked Sendable {
    // SAFETY: made from a value that was sent, and read once.
    @usableFromInline let value: Value
    @inlinable init(_ value: Value) { self.value = value }
}

extension ActorCell {
    @usableFromInline
    func send(_ node: NodePointer) {
        let thread = ThreadState.current
        if thread.isDiscarding { return refuse(node, .senderAbandoned) }
        noteSender(thread)
        // Relaxed: the flag matters only when this thread is running the actor's start.
        if isStarting.load(ordering: .relaxed),
            thread.outsideOfCode({ thread.pointee.current == header && sendAhead(node) })
        {
            return
        }
        if lane != nil { return sendBounded(node) }
        if mustSenderDiscard(thread) { return refuseAfterEnd(node) }
        enqueue(node, thread)
    }

    /// Notifies the simulation, if any, when mail comes from a thread that is not simulated.
    private func noteSender(_ thread: ThreadPointer) {
        if thread.pointee.yieldsAtCheck { return }
        owningSystem._withUnsafeGuaranteedRef { $0.onOutsider?() }
    }

    /// Returns false if the actor has ended. The caller then keeps the signal.
    func addSignal(_ node: NodePointer, _ thread: ThreadPointer) -> Bool {
        noteSender(thread)
        if let lane { return lane.addSignal(node, for: self) }
        if mustSenderDiscard(thread) { return false }
        enqueue(node, thread)
        return true
    }

    /// A message becomes a dead letter, and so does a signal that carries a closure.
    func refuseAfterEnd(_ node: NodePointer) { refuse(node, .ended(exitReason ?? .noProcess)) }

    @usableFromInline @inline(never)
    func sendBounded(_ message: NodePointer) {
        if let reason = sendUnlessEnded(message) { refuse(message, .ended(reason)) }
    }

    /// Adds a message to a bounded mailbox. Returns the reason if the actor has ended. The caller keeps the node then.
    func sendUnlessEnded(_ message: NodePointer) -> ExitReason? {
        switch bounded.add(message, for: self) {
        case .accepted: break
        case .displaced(let oldest): refuse(oldest, sender: nil, .mailboxFull(.dropOldest))
        case .full: refuse(message, .mailboxFull(bounded.overflow))
        case .overflowed:
            header.post(.mailboxOverflowed)
            refuse(message, .mailboxFull(.fail))
        case .ended(let reason): return reason
        }
        return nil
    }

    /// Returns false if there is no room. The caller then keeps the message.
    @usableFromInline
    func offer(_ message: NodePointer) -> Bool {
        guard let lane, !ThreadState.current.isDiscarding else {
            send(message)
            return true
        }
        switch lane.overflow {
        case .dropOldest, .fail: sendBounded(message)
        case .rejectNewest, .dropNewest, .suspendSender:
            switch lane.add(message, for: self) {
            case .accepted: break
            case .ended(let reason): refuse(message, .ended(reason))
            case .full, .overflowed, .displaced:
                publishOverflow()
                return false
            }
        }
        return true
    }

    @usableFromInline
    func sendWhenRoom(_ message: RoomNode) async throws {
        guard let lane, !ThreadState.current.isDiscarding else { return send(message.node) }
        let waiter = RoomWaiter(message.node)
        try await withTaskCancellationHandler {
            try await withUnsafeThrowingContinuation { continuation in
                waiter.continuation = continuation
                if let verdict = addOrWait(waiter, lane) { waiter.resume(throwing: verdict.error) }
            }
        } onCancel: {
            withdraw(waiter, lane) { waiter.resume(throwing: CancellationError()) }
        }
    }

    struct RoomAnswer {
        /// Nil if the message is in the mailbox.
        var error: (any Error)?
    }

    /// Returns nil if the sender has to wait.
    func addOrWait(_ waiter: RoomWaiter, _ lane: BoundedLane) -> RoomAnswer? {
        switch lane.addOrWait(waiter, for: self) {
        case .waits:
            publishOverflow()
            return nil
        case .withdrawn:
            takeBack(waiter)
            return RoomAnswer(error: CancellationError())
        case .decided(.ended(let reason)):
            if let message = waiter.message.take() { refuse(message, .ended(reason)) }
            return RoomAnswer(error: SendError.ended(reason))
        case .decided(.displaced(let oldest)):
            refuse(oldest, sender: nil, .mailboxFull(.dropOldest))
            return RoomAnswer()
        case .decided: return RoomAnswer()
        }
    }

    /// Withdraws a sender that waits or is about to wait. Calls `then` if it was waiting.
    func withdraw(_ waiter: RoomWaiter, _ lane: BoundedLane, then: () -> Void = {}) {
        guard let message = lane.withdraw(waiter) else { return }
        destroy(message)
        then()
    }

    private func takeBack(_ waiter: RoomWaiter) {
        if let message = waiter.message.take() { destroy(message) }
    }

    private func destroy(_ message: NodePointer) {
        header.pointee.runtime.discardMessage(message.payload)
        message.pointee.kind = .hollow
        NodePool.free(message, ThreadState.current)
    }

    private var bounded: BoundedLane {
        guard let lane else { preconditionFailure("\(path) has no bounded mailbox") }
        return lane
    }

    // MARK: Dead letters

    private func refuse(_ message: NodePointer, _ reason: DeadLetter.Reason) {
        refuse(message, sender: ThreadState.current.pointee.current, reason)
    }

    /// Turns a message, or a signal that carries a closure, into a dead letter. The node must not be in the mailbox.
    private func refuse(_ message: NodePointer, sender: CellPointer?, _ reason: DeadLetter.Reason) {
        let failure: AskError
        switch reason {
        case .mailboxFull:
            publishOverflow()
            failure = .mailboxFull
        case .ended(let reason): failure = .afterEnd(reason)
        case .recipientRestarted, .senderAbandoned: failure = .unanswered
        }
        let thread = ThreadState.current
        thread.withAskFailure(failure) { discard(message, sender, reason) }
        NodePool.free(message, thread)
    }

    private func publishOverflow() {
        system.counters.overflows.add(1, ordering: .relaxed)
        system.publish(
            .mailboxOverflowed(path: path, bounded.overflow, overflows: bounded.counts.overflows)
        )
    }

    func publishDeadLetter(sender: CellPointer?, _ reason: DeadLetter.Reason) {
        system.publishDeadLetter(
            DeadLetter(
                messageType: header.pointee.runtime.messageType,
                recipient: path,
                sender: sender?.pointee.cell.path,
                reason: reason
            )
        )
    }
}

extension CellPointer {
    /// Takes the next node behind a doorbell, or nil if system mail comes first. Requires the scheduling right.
    @usableFromInline @inline(never)
    func takeWaiting(behind doorbell: NodePointer) -> NodePointer? {
        guard let lane = pointee.cell.lane else { preconditionFailure("a doorbell without a bounded mailbox") }
        let (node, more) = lane.take(unlessMailFor: self)
        if !more { doorbell.pointee.kind = .hollow }
        return node
    }
}
