import RaftCore

/// A type-erased callback for a command or query, finished exactly once.
///
/// The request fails if its completion is released unfinished, as happens when an actor stops or a message is never
/// received. So no client waits forever on a stopped server.
package class Completion: @unchecked Sendable {
    // SAFETY: subclasses change only when they are finished or destroyed, by the one actor that holds them at that
    // time; messages pass them on.

    /// Gets the time that the state machine takes for the request.
    final var meter: WorkMeter?

    /// Reports that there is no response. Must return quickly and never block.
    package func fail(_ error: RaftError) { fatalError("Completion.fail is abstract") }

    /// Whether this is a query that must no longer run.
    var isAbandoned: Bool { false }

    /// Whether the entries before this query must be applied even without the memory for them. See `StateCopies`.
    var isUrgent: Bool { false }

    /// Returns whether to forward this query on `route`. If not, it has ended without a result.
    func beginForwarding(on route: QueryClaim.Route) -> Bool { true }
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
///
/// An attempt that does not get its claim reports nothing: another attempt answers, or the caller has given up.
package final class QueryCompletion<Machine: StateMachine>: Completion, @unchecked Sendable {
    // SAFETY: see `Completion`.
    let query: Machine.Query
    private var claim: QueryClaim?
    private var route: QueryClaim.Route?
    private var renewsLease = false
    private let finish: @Sendable (Result<Machine.Response, RaftError>) -> Void
    private var isFinished = false

    package init(_ query: Machine.Query, _ finish: @escaping @Sendable (Result<Machine.Response, RaftError>) -> Void) {
        self.query = query
        self.finish = finish
    }

    convenience init(
        _ query: Machine.Query,
        claim: QueryClaim,
        _ finish: @escaping @Sendable (Result<Machine.Response, RaftError>) -> Void
    ) {
        self.init(query, finish)
        self.claim = claim
    }

    package convenience init(
        renewingLease query: Machine.Query,
        _ finish: @escaping @Sendable (Result<Machine.Response, RaftError>) -> Void
    ) {
        self.init(query, finish)
        renewsLease = true
    }

    deinit { if !isFinished { fail(.noLeader) } }

    override var isUrgent: Bool { renewsLease }

    package override func fail(_ error: RaftError) {
        if let route { claim?.forwardingFailed(on: route) }
        end(.failure(error))
    }

    override var isAbandoned: Bool { claim?.isOpen == false }

    override func beginForwarding(on route: QueryClaim.Route) -> Bool {
        if claim?.forward(on: route) == false { isFinished = true } else { self.route = route }
        return !isFinished
    }

    func answer(from machine: Machine) {
        guard claim?.take() != false else { return isFinished = true }
        succeed(meter.measure { machine.answer(query) })
    }

    func succeed(_ response: Machine.Response) { end(.success(response)) }

    private func end(_ result: Result<Machine.Response, RaftError>) {
        precondition(!isFinished, "a query was finished twice")
        isFinished = true
        finish(result)
    }
}
