/// What a transaction needs from the cluster.
package indirect enum TransactionRequest: Hashable, Sendable {
    /// Read `KeyValueRead.watch`, and pass the answer to `Transaction.watch`.
    case watch([Bytes])
    /// Propose the batch, and pass its replies to `QueuedCommands.replies`.
    case execute(QueuedCommands)
}

/// The commands between MULTI and EXEC. Those that use the store form one batch. The others, such as PING, run on the
/// client's server after the batch is applied.
package struct QueuedCommands: Hashable, Sendable {
    private(set) var batch: WriteBatch
    /// The words of each local command, by its position in the transaction.
    private var localCommands: [Int: [[UInt8]]] = [:]

    init(watches: [Watch]) { batch = WriteBatch([.requireUnchanged(watches)]) }

    var count: Int { batch.count - 1 + localCommands.count }
    var usesStore: Bool { count > localCommands.count }

    /// Returns the size of the encoded write, in bytes.
    mutating func append(_ write: KeyValueWrite) -> Int {
        let before = batch.bytes.count
        batch.append(write)
        return batch.bytes.count - before
    }

    mutating func append(local command: [[UInt8]]) { localCommands[count] = command }

    /// The reply to EXEC. A subscription has one confirmation for each name. As in Redis, the array still has one
    /// element for each command, and the remaining replies follow it.
    /// - Parameter answers: the replies to the batch, or one error.
    func replies(_ answers: [RESPReply], performing perform: (Command) -> [RESPReply]) -> [RESPReply] {
        var answers = answers[...]
        guard let verdict = answers.popFirst(), verdict != .null else { return [.nullArray] }
        guard verdict == .ok else { return [verdict] }
        var budget = ReplyBudget()
        var replies: [RESPReply] = []
        for position in 0..<count {
            guard let words = localCommands[position] else {
                replies.append(answers.popFirst() ?? .null)
                continue
            }
            do {
                for reply in perform(try Command.parse(RESPRequest(words))) { replies.append(budget.admit(reply)) }
            } catch {
                replies.append(.failure(error))
            }
        }
        return [.array(Array(replies.prefix(count)))] + replies.dropFirst(count)
    }
}
