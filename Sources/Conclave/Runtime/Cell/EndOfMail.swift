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
        let isLast = !keepsMail && cell.lane != nil && cell.lane?.keeper == nil
        if !keepsMail, cell.lane == nil { cell.isMailEnding.store(true, ordering: .relaxed) }
        let thread = ThreadState.current
        let node = EndOfMail(cell, isLast: isLast).makeNode(thread)
        if !cell.addSignal(node, thread, isLast: isLast) { cell.refuseAfterEnd(node) }
    }

    override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
        keeper?.hasFinishedMail = true
        if isLast { cell.lane?.noteEndOfMail() }
        cell.require().owesLastBatchEnd = true
        cell.requestEnd(.shutdown)
        return false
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
