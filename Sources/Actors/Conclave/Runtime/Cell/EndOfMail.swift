internal import Synchronization

/// A behaviour that queues work for its children. That work counts as its mail.
protocol QueueingBehavior {
    /// The caller has the scheduling right.
    static func queueLength(in cell: ActorCell) -> Int
    /// A signal that makes the actor finish its queue and stop.
    static func makeEndOfMail() -> Signal
}

extension ActorCell {
    /// Sends a stop that waits in the mailbox, behind the messages that the actor must still receive.
    ///
    /// - Parameter isFinal: the parent has ordered the stop, so not even a permanent actor restarts.
    func sendEndOfMail(isFinal: Bool) {
        if let kind = header.pointee.runtime as? any QueueingBehavior.Type { return deliver(kind.makeEndOfMail()) }
        let delegate = lane?.delegate
        let keepsMail = !isFinal && restart == .permanent && onRestart != .discardMailbox
        // Whether messages behind the signal are lost, because no other actor or incarnation receives them.
        let isLast = !keepsMail && delegate == nil && countEndOfMail()
        // A parent that is ending has forwarded all its messages.
        let isParentEnding = delegate != nil && parent?.isEndingChildren == true
        let signal = MessageSignal { [self] _ in
            if isParentEnding { delegate?.hasFinishedMail = true }
            if isLast { ensureSideTable().ending.hasReachedEndOfMail = true }
            ensureSideTable().ending.needsLastBatchEnd = true
            if !isFinal { life.recordStop() }
            requestEnd(.shutdown)
            return false
        }
        deliver(signal, isLast: isLast)
    }

    var isMailEnding: Bool { endsOfMail.load(ordering: .relaxed) > 0 }

    /// Returns false if the count is at its maximum.
    func countEndOfMail() -> Bool {
        system.endOfMailLock.withLock {
            guard endsOfMail.load(ordering: .relaxed) < .max else { return false }
            endsOfMail.add(1, ordering: .relaxed)
            return true
        }
    }

    /// Adds a message to an unbounded mailbox. Returns the reason if the actor has ended, or if the message would
    /// follow the end of the mail. The caller then keeps the node.
    ///
    /// Never inlined: the task may resume on another thread, and the compiler must not reuse the old thread's state.
    @inline(never)
    func sendBeforeEndOfMail(_ node: NodePointer) -> ExitReason? {
        if sendAheadIfStarting(node) { return nil }
        let thread = ThreadState.current
        recordSender(thread)
        // Acquiring: see `markTerminated`.
        if header.pointee.isTerminated.load(ordering: .acquiring) {
            recordLateMailOfParent()
            return exitReason ?? .noProcess
        }
        guard let wasIdle = system.endOfMailLock.withLock({ isMailEnding ? nil : link(node) }) else { return .shutdown }
        if wasIdle { header.wake(thread) }
        return nil
    }
}

extension UnsafeMutablePointer where Pointee == CellHeader {
    /// Whether the signal just received was the end of the mail. The caller then calls `batchEnded`, so that the actor
    /// flushes what its last messages have buffered.
    @usableFromInline
    func takeLastBatchEnd() -> Bool {
        guard let sideTable = pointee.cell.sideTable else { return false }
        return exchange(&sideTable.ending.needsLastBatchEnd, with: false)
    }
}
