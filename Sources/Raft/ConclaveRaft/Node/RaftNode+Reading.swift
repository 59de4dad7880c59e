import Conclave
import RaftCore

extension RaftNode {
    /// Answers a query from this node's own state, without asking the other nodes.
    ///
    /// ```swift
    /// let answer = try await node.readLocally("ada")
    /// print("\(answer.response) points at \(answer.index)")
    /// ```
    ///
    /// The answer may be out of date, also while a restarted node applies its log again. For the latest state, use
    /// ``RaftClient/query(_:timeout:)``.
    ///
    /// - Throws: `NotDone` if the node has stopped or the task was cancelled.
    public func readLocally(_ query: Machine.Query) async throws -> QueryAnswer<Machine.Response> {
        guard let answer = await server.answer(query, from: .zero) else {
            throw NotDone(Task.isCancelled ? .cancelled : .noLeader)
        }
        return answer
    }

    /// The answers to a query as this node's state changes, beginning with an up-to-date one.
    ///
    /// ```swift
    /// for try await answer in node.watch(.oldest) {
    ///     print("at entry \(answer.index.rawValue), the oldest letter is \(answer.response?.text ?? "none")")
    /// }
    /// ```
    ///
    /// ``QueryAnswers`` has the guarantees.
    public func watch(_ query: Machine.Query) -> QueryAnswers<Machine> { QueryAnswers(node: self, query: query) }
}

extension RaftServer {
    /// Returns whether this server has applied all commands that were acknowledged before the call.
    func passBarrier() async -> Bool {
        let result: Result<Void, RaftError>? = await firstResult { read(ReadBarrier($0)) }
        return if case .success? = result { true } else { false }
    }

    /// Runs a query once the entry at `index` is applied. Nil if the server stops or the task is cancelled first.
    func answer(_ query: Machine.Query, from index: LogIndex) async -> QueryAnswer<Machine.Response>? {
        let claim = QueryClaim()
        let result: Result<QueryAnswer<Machine.Response>, RaftError>? = await firstResult { finish in
            // The applier calls this right after the query, so the index is that of the answer.
            let completion = QueryCompletion<Machine>(query, claim: claim) { [status] result in
                finish(result.map { QueryAnswer(index: status.appliedIndex, response: $0) })
            }
            readLocally(completion, from: index)
        }
        guard let result else {
            claim.close()
            discardAbandonedReads()
            return nil
        }
        return try? result.get()
    }
}

/// Waits until `begin` has called its argument. Nil if the task is cancelled first.
private func firstResult<Value: Sendable>(_ begin: (@escaping @Sendable (Value) -> Void) -> Void) async -> Value? {
    guard !Task.isCancelled else { return nil }
    defer { recordEndOfWait() }
    let (values, continuation) = AsyncStream.makeStream(of: Value.self)
    begin { continuation.yield($0) }
    for await value in values { return value }
    return nil
}
