/// A stop that waits in the mailbox, behind the messages that the actor must still receive.
final class EndOfMail: Signal {
    private let cell: ActorCell
    /// Set if the parent is ending, and so has forwarded all its messages.
    private let keeper: MailboxKeeper?

    init(_ cell: ActorCell) {
        self.cell = cell
        let keeper = cell.lane?.keeper
        let isLast = keeper != nil && cell.parent?.childTable?.takeUnretainedValue().isClosing == true
        self.keeper = isLast ? keeper : nil
    }

    override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
        keeper?.hasFinishedMail = true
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
