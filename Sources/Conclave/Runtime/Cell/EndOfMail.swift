internal import Synchronization

/// A stop that waits in the mailbox, behind the messages that the actor must still receive.
final class EndOfMail: Signal {
    private let cell: ActorCell
    /// Set if the parent is ending, and so has forwarded all its messages.
    private let keeper: MailboxKeeper?

    /// Whether messages behind this signal are lost, because no other actor or incarnation receives them.
    private let isLast: Bool

    private init(_ cell: ActorCell, isLast: Bool) {
        self.isLast = isLast
        self.cell = cell
        let keeper = cell.lane?.keeper
        let isParentEnding = keeper != nil && cell.parent?.childTable?.takeUnretainedValue().isClosing == true
        self.keeper = isParentEnding ? keeper : nil
    }

    /// - Parameter isFinal: the parent has ordered the stop, so not even a permanent actor restarts.
    static func send(to cell: ActorCell, isFinal: Bool) {
        let keepsMail = !isFinal && cell.restart == .permanent && cell.onRestart != .discardMailbox
        let isLast = !keepsMail && cell.lane?.keeper == nil && cell.countEndOfMail()
        let thread = ThreadState.current
        let node = EndOfMail(cell, isLast: isLast).makeNode(thread)
        if !cell.addSignal(node, thread, isLast: isLast) { cell.refuseAfterEnd(node) }
    }

    override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
        keeper?.hasFinishedMail = true
        if isLast { cell.require().hasReachedEndOfMail = true }
        cell.require().owesLastBatchEnd = true
        cell.requestEnd(.shutdown)
        return false
    }
}

extension ActorCell {
    var isMailEnding: Bool { endsOfMail.load(ordering: .relaxed) > 0 }

    /// Returns false if the count is at its maximum.
    fileprivate func countEndOfMail() -> Bool {
        system.endOfMailLock.withLock {
            guard endsOfMail.load(ordering: .relaxed) < .max else { return false }
            endsOfMail.add(1, ordering: .relaxed)
            return true
        }
    }

    /// Adds a message to an unbounded mailbox. Returns false if it would follow the end of the mail. The caller then
    /// keeps the node.
    ///
    /// Never inlined: the task may resume on another thread, and the compiler must not reuse the old thread's state.
    @inline(never)
    func sendBeforeEndOfMail(_ node: NodePointer) -> Bool {
        if sendAheadIfStarting(node) { return true }
        // Acquiring: the end of the mail was counted before the actor ended.
        if hasEnded.load(ordering: .acquiring), !isMailEnding {
            send(node)
            return true
        }
        let thread = ThreadState.current
        noteSender(thread)
        guard let wasIdle = system.endOfMailLock.withLock({ isMailEnding ? nil : link(node) }) else { return false }
        if wasIdle { header.wake(thread) }
        return true
    }
}

extension UnsafeMutablePointer where Pointee == CellHeader {
    /// Whether the signal just received was an `EndOfMail`. The caller then calls `batchEnded`, so that the actor
    /// flushes what its last messages have buffered.
    @usableFromInline
    func takeLastBatchEnd() -> Bool {
        guard let relations = pointee.cell.relations, relations.owesLastBatchEnd else { return false }
        relations.owesLastBatchEnd = false
        return true
    }
}
