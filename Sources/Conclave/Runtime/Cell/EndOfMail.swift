/// A stop that waits in the mailbox, behind the messages that the actor must still receive.
final class EndOfMail: Signal {
    private let cell: ActorCell

    init(_ cell: ActorCell) { self.cell = cell }

    override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
        if cell.relations?.children?.defersEndOfMail == true, let kind = cell.forwardedKind {
            kind.makeEndOfMail(at: destination)
            return true
        }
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
