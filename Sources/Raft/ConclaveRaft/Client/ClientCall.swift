// What a client's actor needs to know of requests and servers. Nothing here is generic: code that is generic over a
// user's state machine is not specialised, and would look up its types for each request.

import Conclave

/// A command or a query, with the task that waits for it.
struct ClientCall: Sendable {
    /// Makes the completion of one attempt, which sends its result to the client's actor.
    typealias Attempt = @Sendable (ClientRequests.Attempt, ActorRef<ClientActor.Message>) -> Completion

    let id: ClientRequests.ID
    let operation: ClientRequests.Operation
    /// The version of the state machine that a command needs.
    var version: UInt32 = 0
    let timeout: Duration
    let completion: ClientCompletion
    let attempt: Attempt
}

/// Completes a request exactly once. If this object is released before `end`, the request fails with `OutcomeUnknown`,
/// or with `NotDone` if the client's actor never took the request.
final class ClientCompletion: @unchecked Sendable {
    // SAFETY: only the one actor that currently holds the completion, or `deinit`, changes it. Nil once finished.
    private var caller: CheckedContinuation<any Sendable, any Error>?
    // SAFETY: as `caller`.
    private var isTaken = false

    init(_ caller: CheckedContinuation<any Sendable, any Error>) { self.caller = caller }

    deinit { caller?.resume(throwing: isTaken ? OutcomeUnknown() : NotDone(.cancelled)) }

    /// Records that the client's actor has taken the request. From now on, the outcome may be unknown.
    func take() { isTaken = true }

    func end(_ result: Result<any Sendable, any Error>) { caller.take()?.resume(with: result) }
}

/// One attempt of a command or a query. A client sends those of one batch to its server in one message.
enum ClientAttempt: Sendable {
    case command(SessionCommand, [UInt8], version: UInt32, Completion)
    case query(Completion)
}

/// A `RaftServer`, whatever its state machine.
protocol ClientServer: AnyObject, Sendable {
    func submit(_ attempts: [ClientAttempt])
    func registerSession(_ completion: SessionCompletion)
    func endSession(_ session: SessionID, _ completion: SessionCompletion)
    func administrate(_ command: AdminCommand, _ completion: AdminCompletion)
}

extension RaftServer: ClientServer {}
