// Senders that wait for capacity in a bounded mailbox.

extension ActorCell {
    @usableFromInline
    func sendWhenRoom(_ message: Transferred<NodePointer>) async throws {
        if let original { return try await original.sendWhenRoom(message) }
        if let proxy, !ThreadState.current.isDiscarding { return try await proxy.sendWhenRoom(message, to: self) }
        let forwarding = attachCapacityTicket(to: message.value)
        let message = Transferred(try runSendCheck(on: message.value, waitsForTicket: forwarding != nil))
        if try !sendIfRoom(message.value) { try await waitForRoom(message) }
        if let forwarding { try await waitForTicket(forwarding) }
    }

    /// Like `sendWhenRoom` to a local actor or key, but only the message waits in line. Its sender continues.
    func queueBeyondCapacity(_ message: NodePointer) throws {
        if let original { return try original.queueBeyondCapacity(message) }
        _ = attachCapacityTicket(to: message)
        let message = try runSendCheck(on: message, waitsForTicket: false)
        if try !sendIfRoom(message) { addOrWait(CapacityWaiter(message)) }
    }

    /// Returns false if the caller must use `waitForRoom`, which costs four switches of executors even with room.
    ///
    /// Never inlined: the task may have resumed on another thread.
    @inline(never)
    private func sendIfRoom(_ message: NodePointer) throws -> Bool {
        if ThreadState.current.isDiscarding {
            send(message)
            throw CancellationError()
        }
        guard let lane else {
            guard let reason = sendBeforeEndOfMail(message) else { return true }
            refuse(message, .ended(reason), isReported: true)
            throw SendError.ended(reason)
        }
        recordDirectSend(of: message)
        return !Task.isCancelled && (sendAheadIfStarting(message) || lane.addIfRoom(message, for: self))
    }

    private func waitForRoom(_ message: Transferred<NodePointer>) async throws {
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
