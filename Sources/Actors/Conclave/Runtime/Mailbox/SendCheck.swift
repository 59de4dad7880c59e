// Lets `sendWhenRoom` throw at the call, for a reason that lies behind an actor that forwards the message.

internal import Synchronization

/// Throws to refuse the message at this address.
typealias SendCheck = @Sendable (UnsafeMutableRawPointer) throws -> Void

extension ActorRef {
    /// Makes `sendWhenRoom` call `check` in the sender's task, and throw its error.
    ///
    /// The message is then a dead letter, except after a `CancellationError`. The actor is a supervisor that forwards
    /// messages, or has a bounded mailbox.
    package func checkSends(_ check: @escaping @Sendable (Message) throws -> Void) {
        // SAFETY: the address is that of a message for this actor, which only the sender uses.
        cell.setSendCheck { try check($0.assumingMemoryBound(to: Message.self).pointee) }
    }
}

extension ActorCell {
    /// See `ActorRef.checkSends`.
    func setSendCheck(_ check: @escaping SendCheck) {
        let system = system
        let id = ObjectIdentifier(self)
        lane?.checksSends.store(true, ordering: .relaxed)
        guard system.sendChecks.withLock({ $0.updateValue(check, forKey: id) }) == nil else { return }
        ActorHandle(self).watch { _ in _ = system.sendChecks.withLock { $0.removeValue(forKey: id) } }
    }

    /// Frees the message if it throws. Never inlined: see `sendBeforeEndOfMail`.
    @inline(never)
    func runSendCheck(on message: NodePointer, waitsForTicket: Bool) throws {
        guard waitsForTicket || lane?.checksSends.load(ordering: .relaxed) == true else { return }
        if ThreadState.current.isDiscarding { return }
        let check = system.sendChecks.withLock { [id = ObjectIdentifier(self)] in $0[id] }
        do {
            try check?(message.payload)
        } catch let error as CancellationError {
            destroy(message)
            throw error
        } catch {
            AskError.undeliverable(error).failAsks { destroy(message) }
            ActorHandle(self).recordDeadLetter(.ended(.failed(error)))
            throw error
        }
    }
}
