import Conclave
public import RaftCore
import Synchronization

extension RaftNode {
    /// Answers a query from this node's own state, without asking the other nodes.
    ///
    /// The answer may be out of date, also while a restarted node applies its log again. For the latest state, use
    /// ``RaftClient/query(_:timeout:)``.
    ///
    /// - Returns: the response, and the last entry that the state includes. Nodes at the same index give the same
    ///   response.
    /// - Throws: `NotDone` if the node has stopped or the task was cancelled.
    public func readLocally(_ query: Machine.Query) async throws -> (index: LogIndex, response: Machine.Response) {
        guard let answer = await server.answer(query, from: .zero) else {
            throw NotDone(Task.isCancelled ? .cancelled : .noLeader)
        }
        return answer
    }

    /// The answers to a query as this node's state changes, each with the last entry that it includes.
    ///
    /// The first answer waits for a leader, and includes every command that was acknowledged before the iteration
    /// began. So a restarted node shows none of the states through which it replays its log. Each later answer has a
    /// higher index, also when a snapshot replaces the state. An `Equatable` response that equals the previous one is
    /// left out.
    ///
    /// The node runs the query only while the reader waits. So a slow reader skips states, and always gets the last
    /// one. A node that is cut off from its leader gives no answers until it rejoins.
    ///
    /// One task may iterate the sequence. It ends when the node stops or the task is cancelled.
    public func watch(_ query: Machine.Query) -> AsyncStream<(index: LogIndex, response: Machine.Response)> {
        let watch = QueryWatch(query, server, timers)
        return AsyncStream(unfolding: { await watch.next() })
    }
}

private final class QueryWatch<Machine: StateMachine>: Sendable {
    typealias Answer = (index: LogIndex, response: Machine.Response)

    private let query: Machine.Query
    private let server: RaftServer<Machine>
    private let clock: ActorClock
    private let last = Mutex<Answer?>(nil)

    init(_ query: Machine.Query, _ server: RaftServer<Machine>, _ clock: ActorClock) {
        self.query = query
        self.server = server
        self.clock = clock
    }

    func next() async -> Answer? {
        let previous = last.withLock { $0 }
        if previous == nil { guard await catchUp() else { return nil } }
        var index = previous?.index.next ?? .zero
        while let answer = await server.answer(query, from: index) {
            if let previous, (answer.response as? any Equatable)?.equals(previous.response) == true {
                index = answer.index.next
                continue
            }
            last.withLock { $0 = answer }
            return answer
        }
        return nil
    }

    /// Waits until the node has applied all acknowledged commands. Returns false if the watch ends first.
    private func catchUp() async -> Bool {
        while !server.status.current.hasStopped {
            let result: Result<Void, RaftError>? = await firstResult { server.read(ReadBarrier($0)) }
            if case .success? = result { return true }
            do { try await clock.sleep(for: .milliseconds(100)) } catch { return false }
        }
        return false
    }
}

extension Equatable {
    fileprivate func equals<Other>(_ other: Other) -> Bool { (other as? Self).map { $0 == self } ?? false }
}

extension RaftServer {
    /// Runs a query once the entry at `index` is applied. Nil if the server stops or the task is cancelled first.
    fileprivate func answer(_ query: Machine.Query, from index: LogIndex) async
        -> (index: LogIndex, response: Machine.Response)?
    {
        let claim = QueryClaim()
        let result: Result<(index: LogIndex, response: Machine.Response), RaftError>? = await firstResult { finish in
            // The applier calls this right after the query, so the index is that of the answer.
            let completion = QueryCompletion<Machine>(query, claim: claim) { [status] result in
                finish(result.map { (status.appliedIndex, $0) })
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
    defer { noteEndOfWait() }
    let (values, continuation) = AsyncStream.makeStream(of: Value.self)
    begin { continuation.yield($0) }
    for await value in values { return value }
    return nil
}
