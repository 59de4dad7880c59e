import RaftCore

/// A type-erased callback for a command or query, finished exactly once.
///
/// The request fails if its completion is released unfinished, as happens when an actor stops or a message is never
/// received. So no client waits forever on a stopped server.
package class Completion: @unchecked Sendable {
    // SAFETY: subclasses change only when they are finished or destroyed, by the one actor that holds them at that
    // time; messages pass them on.

    /// Reports that there is no response. Must return quickly and never block.
    package func fail(_ error: RaftError) { fatalError("Completion.fail is abstract") }
}

/// Awaits an entry's result. Reports `serverStopped` if released unfinished, because the entry may be in the log.
package final class EntryCompletion<Value: Sendable>: Completion, @unchecked Sendable {
    // SAFETY: see `Completion`.
    private let finish: @Sendable (Result<Value, RaftError>) -> Void
    private var isFinished = false

    package init(_ finish: @escaping @Sendable (Result<Value, RaftError>) -> Void) { self.finish = finish }

    deinit { if !isFinished { finish(.failure(.serverStopped)) } }

    package override func fail(_ error: RaftError) { end(.failure(error)) }

    func succeed(_ value: Value) { end(.success(value)) }

    private func end(_ result: Result<Value, RaftError>) {
        precondition(!isFinished, "an entry was finished twice")
        isFinished = true
        finish(result)
    }
}

package typealias CommandCompletion<Machine: StateMachine> = EntryCompletion<Machine.Response>

package typealias SessionCompletion = EntryCompletion<SessionID>

/// A read without a query. Ends when this server has applied every command that was acknowledged before it began.
package final class ReadBarrier: Completion, @unchecked Sendable {
    // SAFETY: see `Completion`.
    let end: EntryCompletion<Void>

    package init(_ finish: @escaping @Sendable (Result<Void, RaftError>) -> Void) { end = EntryCompletion(finish) }

    package override func fail(_ error: RaftError) { end.fail(error) }
}

/// Awaits a query's result. Reports `noLeader` if released unfinished, because retrying a query is always safe.
package final class QueryCompletion<Machine: StateMachine>: Completion, @unchecked Sendable {
    // SAFETY: see `Completion`.
    let query: Machine.Query
    private let finish: @Sendable (Result<Machine.Response, RaftError>) -> Void
    private var isFinished = false

    package init(_ query: Machine.Query, _ finish: @escaping @Sendable (Result<Machine.Response, RaftError>) -> Void) {
        self.query = query
        self.finish = finish
    }

    deinit { if !isFinished { finish(.failure(.noLeader)) } }

    package override func fail(_ error: RaftError) { end(.failure(error)) }

    func answer(from machine: Machine) { succeed(machine.answer(query)) }

    func succeed(_ response: Machine.Response) { end(.success(response)) }

    private func end(_ result: Result<Machine.Response, RaftError>) {
        precondition(!isFinished, "a query was finished twice")
        isFinished = true
        finish(result)
    }
}
