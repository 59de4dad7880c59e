// Senders that wait for capacity in a bounded mailbox.

/// The part of `sendWhenRoom` that may have to wait.
@usableFromInline
struct PendingSend: @unchecked Sendable {
    // SAFETY: only the sender has the node.
    fileprivate let receiver: ActorCell
    /// Nil if the message is in the mailbox.
    fileprivate let message: NodePointer?
    fileprivate let forwarding: TicketWait?

    @usableFromInline
    nonisolated(nonsending) func finish() async throws {
        if let message {
            if let proxy = receiver.proxy { return try await proxy.sendWhenRoom(Transferred(message), to: receiver) }
            try await receiver.waitForRoom(Transferred(message))
        }
        if let forwarding { try await receiver.waitForTicket(forwarding) }
    }

    /// Instead of `finish`, for a local actor or key: only the message waits in line, and its sender continues.
    func queue() { if let message { receiver.addOrWait(CapacityWaiter(message)) } }
}

extension ActorCell {
    /// Does the part of `sendWhenRoom` that needs no suspension. Returns nil if that was all.
    @usableFromInline
    func beginSend(_ message: NodePointer) throws -> PendingSend? {
        if let original { return try original.beginSend(message) }
        if proxy != nil, !ThreadState.current.isDiscarding {
            return PendingSend(receiver: self, message: message, forwarding: nil)
        }
        let forwarding = attachCapacityTicket(to: message)
        let message = try runSendCheck(on: message, waitsForTicket: forwarding != nil)
        let isSent = try sendIfRoom(message)
        if isSent, forwarding == nil { return nil }
        return PendingSend(receiver: self, message: isSent ? nil : message, forwarding: forwarding)
    }

    /// Returns false if the caller must use `waitForRoom`.
    private func sendIfRoom(_ message: NodePointer) throws -> Bool {
        if ThreadState.current.isDiscarding {
            send(message)
            throw CancellationError()
        }
        guard lane != nil else {
            guard let reason = sendBeforeEndOfMail(message) else { return true }
            refuse(message, .ended(reason), isReported: true)
            throw SendError.ended(reason)
        }
        recordDirectSend(of: message)
        return !Task.isCancelled && (sendAheadIfStarting(message) || withLane { $0.addIfRoom(message, for: self) })
    }

    nonisolated(nonsending) fileprivate func waitForRoom(_ message: Transferred<NodePointer>) async throws {
        let waiter = CapacityWaiter(message.value)
        recordAwaited(UInt(bitPattern: header))
        defer {
            recordAwaited(0)
            recordEndOfWait()
        }
        try await withTaskCancellationHandler {
            try await withUnsafeThrowingContinuation { continuation in
                waiter.continuation = continuation
                addOrWait(waiter)
            }
        } onCancel: {
            if withdraw(waiter) { waiter.resume(throwing: CancellationError()) }
        }
    }

    /// Never inlined: the task may have resumed on another thread.
    @inline(never)
    private func recordAwaited(_ actor: UInt) { ThreadState.current.recordAwaited(actor) }

    /// Adds the waiter's message to the bounded mailbox, at once or when there is free space, and then resumes the
    /// waiter.
    func addOrWait(_ waiter: CapacityWaiter) {
        if let message = waiter.message, sendAheadIfStarting(message) {
            waiter.message = nil
            return waiter.resume()
        }
        if let message = waiter.message { recordDirectSend(of: message) }
        waiter.isSenderRunning = waiter.continuation == nil && ThreadState.current.sendingIncarnation != nil
        switch bounded.addOrWait(waiter, for: self) {
        case .waits: publishOverflow()
        case .withdrawn:
            if let message = waiter.message.take() { destroy(message) }
            waiter.resume(throwing: CancellationError())
        case .decided(.ended(let reason)):
            if let message = waiter.message.take() {
                refuse(message, .ended(reason), isReported: waiter.continuation != nil)
            }
            waiter.resume(throwing: SendError.ended(reason))
        case .decided(let verdict):
            if case .displaced(let oldest) = verdict { refuse(oldest, sender: nil, .mailboxFull(.dropOldest)) }
            waiter.resume()
        }
    }

    /// Withdraws a sender that waits or is about to wait. Returns true if it was waiting.
    @discardableResult
    func withdraw(_ waiter: CapacityWaiter) -> Bool {
        guard let message = bounded.withdraw(waiter) else { return false }
        destroy(message)
        return true
    }

    /// Frees a message that is in no mailbox, without a dead letter.
    func destroy(_ message: NodePointer) {
        header.pointee.runtime.discardMessage(message.payload)
        NodePool.free(message, ThreadState.current)
    }
}
