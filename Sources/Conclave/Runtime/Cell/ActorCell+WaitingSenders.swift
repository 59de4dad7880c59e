// Senders that wait for room in a bounded mailbox.

internal import Synchronization

@usableFromInline
struct RoomNode: @unchecked Sendable {
    // SAFETY: handed over once, by the sender that made the node from a message that was sent.
    let node: NodePointer
    @usableFromInline init(_ node: NodePointer) { self.node = node }
}

extension ActorCell {
    @usableFromInline
    func sendWhenRoom(_ message: RoomNode) async throws {
        if let proxy, !ThreadState.current.isDiscarding { return try await proxy.sendWhenRoom(message, to: self) }
        let forwarding = attachRoomTicket(to: message.node)
        try await sendWhenRoomHere(message)
        if let forwarding { for await _ in forwarding {} }
    }

    private func sendWhenRoomHere(_ message: RoomNode) async throws {
        if ThreadState.current.isDiscarding { return send(message.node) }
        guard let lane else {
            if sendBeforeEndOfMail(message.node) { return }
            refuse(message.node, .ended(.shutdown))
            throw SendError.ended(.shutdown)
        }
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
        if let message = waiter.message, sendAheadIfStarting(message) {
            waiter.message = nil
            return RoomAnswer()
        }
        waiter.isSenderRunning = waiter.continuation == nil && ThreadState.current.pointee.current != nil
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
}
