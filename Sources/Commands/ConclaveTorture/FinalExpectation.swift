import ConclaveKeyValue
import ConclaveLinearizability

/// The state that is kept for a linearizable key, to check its final read at the end of the run.
protocol FinalExpectation: Sendable {
    var key: String { get }
    /// Judges the key's final value. Returns nil if its history explains the value.
    /// - Parameters:
    ///   - time: later than all other operations on the key.
    ///   - section: loads the key's history.
    func mismatch(to reply: RESPReply, at time: UInt64, section: () throws -> String) throws -> JudgedKey?
}

struct ExpectedValue<Model: StoredModel>: FinalExpectation {
    let key: String
    let model: Model
    /// What a read returns after all operations are applied in the order that the checker found.
    let answer: String

    func mismatch(to reply: RESPReply, at time: UInt64, section: () throws -> String) throws -> JudgedKey? {
        guard let final = Model.answer(to: Model.read, from: reply) else {
            throw Finding(.serverFailed, "the final read of \(key) returned \(reply)")
        }
        if Model.text(of: final) == answer { return nil }
        // Another order, or a write with an unknown outcome, may explain the value.
        var history = try HistoryFile<Model>.history(from: try section())
        history.operations.append(
            RecordedOperation(client: 0, key: key, call: Model.read, invoked: time, outcome: .answered(final, at: time))
        )
        // Two sections of a history file cannot share a key.
        let name = "\(key)-with-final-read"
        for index in history.operations.indices { history.operations[index].key = name }
        let judged = JudgedKey(history, key: name, model)
        return judged.expectation == nil ? judged : nil
    }
}
