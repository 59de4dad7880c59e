// Lets a `send` wait in line for a bounded mailbox, if a budget of the receiver allows that.

internal import Synchronization

extension ActorRef {
    /// Makes each `send` call `admit` on the sender's thread, outside any lock. If the mailbox is full, the message
    /// then waits in line with the other senders, and `send` returns. So `admit` must limit such messages.
    ///
    /// The result of `admit` travels with the message: see `takeNote`. If it throws, the message is destroyed, and
    /// `admit` must report the loss. The mailbox has the rule `suspendSender`.
    package func queueSends(_ admit: @escaping @Sendable (inout Message, _ isFull: Bool) throws -> SendNote?) {
        let check: SendCheck = { [lane = cell.bounded, isMarked = cell.header.pointee.isInstrumented] node in
            // SAFETY: the node has a message for this actor, which only the sender uses.
            let message = node.payload.assumingMemoryBound(to: Message.self)
            guard let note = try admit(&message.pointee, lane.isFull) else { return node }
            return Self.attach(note, to: node, isMarked: isMarked)
        }
        let system = cell.system
        let id = ObjectIdentifier(cell)
        cell.bounded.queuesSends.store(true, ordering: .relaxed)
        guard system.queueChecks.withLock({ $0.updateValue(check, forKey: id) }) == nil else { return }
        ActorHandle(self).watch { _ in _ = system.queueChecks.withLock { $0.removeValue(forKey: id) } }
    }
}

extension ActorHandle {
    /// Whether a local actor has ended, or ends after the mail that it has now.
    package var isEnding: Bool { cell.isMailEnding || cell.isKnownToHaveEnded }
}

extension ActorCell {
    /// See `ActorRef.queueSends`.
    func sendOrQueue(_ node: NodePointer) {
        // An actor that has ended has no check.
        let check = system.queueChecks.withLock { [id = ObjectIdentifier(self)] in $0[id] }
        do {
            let message = try check?(node) ?? node
            if let reason = bounded.addOrQueue(message, for: self) { refuse(message, .ended(reason)) }
        } catch {
            AskError.undeliverable(error).failAsks { destroy(node) }
        }
    }
}
