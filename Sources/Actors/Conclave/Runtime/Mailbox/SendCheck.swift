// Lets `sendWhenRoom` throw at the call, for a reason that lies behind an actor that forwards the message.

internal import Synchronization

/// Throws to refuse the message in this node. Otherwise returns the node that has the message afterwards.
typealias SendCheck = @Sendable (NodePointer) throws -> NodePointer

/// What a check has computed for a message, so that the receiver need not compute it again.
package typealias SendNote = any AnyObject & Sendable

extension ActorRef {
    /// Makes `sendWhenRoom` call `check` in the sender's task, and throw its error.
    ///
    /// The message is then a dead letter, except after a `CancellationError`. Otherwise the result of `check` travels
    /// with it: see `takeNote`. The actor is an `AsyncBehavior` with a bounded mailbox.
    package func checkSends(_ check: @escaping @Sendable (Message) throws -> SendNote?) {
        cell.setSendCheck { [isMarked = cell.header.pointee.isInstrumented] node in
            // SAFETY: the node has a message for this actor, which only the sender uses.
            guard let note = try check(node.payload.assumingMemoryBound(to: Message.self).pointee) else { return node }
            return Self.attach(note, to: node, isMarked: isMarked)
        }
    }

    /// Returns the note of the message that this actor is receiving. Only its handler may call this, for each message.
    package func takeNote() -> SendNote? { cell.lane?.note.take() }

    /// Moves the message to a new node, unless `node` has an envelope.
    static func attach(_ note: SendNote, to node: NodePointer, isMarked: Bool) -> NodePointer {
        if node.pointee.hasEnvelope {
            node.envelope.pointee.note = note
            return node
        }
        let thread = ThreadState.current
        defer { NodePool.free(node, thread) }
        var envelope = Envelope()
        envelope.note = note
        let mark = BatchProbe(isOn: isMarked).mark(of: node, MessageLayout<Message>.markOffset)
        let message = node.payload.assumingMemoryBound(to: Message.self).move()
        return makeNode(message, thread, mark: mark, envelope)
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

    /// Returns the node that has the message now, or frees the message and throws.
    @inline(__always)
    func runSendCheck(on message: NodePointer, waitsForTicket: Bool) throws -> NodePointer {
        guard waitsForTicket || lane?.checksSends.load(ordering: .relaxed) == true else { return message }
        if ThreadState.current.isDiscarding { return message }
        let check = system.sendChecks.withLock { [id = ObjectIdentifier(self)] in $0[id] }
        do {
            return try check?(message) ?? message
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
