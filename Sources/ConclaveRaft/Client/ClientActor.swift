import Conclave

enum ClientMessage<Machine: StateMachine>: Sendable {
    case command(ClientRequests.ID, [UInt8], version: UInt32, timeout: Duration, ClientCompletion<Machine.Response>)
    case query(ClientRequests.ID, Machine.Query, timeout: Duration, ClientCompletion<Machine.Response>)
    case answered(ClientRequests.Attempt, Result<Machine.Response, RaftError>)
    case registered(Result<SessionID, RaftError>)
    case pauseOver
    case timerFired(ClientRequests.ID)
    case cancelled(ClientRequests.ID)
    case change(ClientRequests.ID, AdminCommand, timeout: Duration, ClientCompletion<Void>)
    case changeEnded(ClientRequests.ID)
}

/// Completes a request exactly once. If this object is released before `end`, the request fails with `OutcomeUnknown`,
/// or with `NotDone` if the client's actor never took the request.
final class ClientCompletion<Value: Sendable>: @unchecked Sendable {
    // SAFETY: only the one actor that currently holds the completion, or `deinit`, changes `finish`. Nil once finished.
    private var finish: (@Sendable (Result<Value, any Error>) -> Void)?
    // SAFETY: as `finish`.
    private var isTaken = false

    init(_ finish: @escaping @Sendable (Result<Value, any Error>) -> Void) { self.finish = finish }

    deinit { finish?(.failure(isTaken ? OutcomeUnknown() : NotDone(.cancelled))) }

    /// Records that the client's actor has taken the request. From now on, the outcome may be unknown.
    func take() { isTaken = true }

    func end(_ result: Result<Value, any Error>) { finish.take()?(result) }
}

/// Sends a client's requests and owns its session.
struct ClientActor<Machine: StateMachine>: Behavior {
    typealias Message = ClientMessage<Machine>

    private struct Waiting {
        let query: Machine.Query?
        let completion: ClientCompletion<Machine.Response>
        /// In nanoseconds of the actor's clock.
        let deadline: UInt64
        let attemptNanoseconds: UInt64
        /// Fires at the deadline, or earlier if the current attempt has taken too long.
        var timer: ActorTimer
        /// The version of the state machine that a command needs.
        var version: UInt32 = 0
    }

    /// The per-attempt timeout, in case the node is disconnected. Longer than an election, and 1 s more for each MB: on
    /// a thin link, another attempt would only queue behind the first one.
    private static func attemptNanoseconds(sizeBytes: Int) -> UInt64 { 1_000_000_000 + 1000 * UInt64(sizeBytes) }

    private let servers: [RaftServer<Machine>]
    private var requests: ClientRequests
    private var waiting: [ClientRequests.ID: Waiting] = [:]
    private var changes: [ClientRequests.ID: ActorRef<MembershipChange<Machine>.Message>] = [:]

    init(_ servers: [RaftServer<Machine>]) {
        self.servers = servers
        requests = ClientRequests(nodeCount: servers.count)
    }

    mutating func receive(_ message: consuming ClientMessage<Machine>, _ context: borrowing Context<Message>) {
        switch consume message {
        case .command(let id, let command, let version, let timeout, let completion):
            wait(id, query: nil, sizeBytes: command.count, timeout, completion, context)
            waiting[id]?.version = version
            perform(requests.submit(id, .command(command)), context)
        case .query(let id, let query, let timeout, let completion):
            wait(id, query: query, timeout, completion, context)
            perform(requests.submit(id, .query), context)
        case .answered(let attempt, .success(let response)):
            end(attempt.request, .success(response), context)
            perform(requests.succeeded(attempt.request), context)
        case .answered(let attempt, .failure(let error)): perform(requests.failed(attempt, error), context)
        case .registered(let result): perform(requests.registered(result), context)
        case .pauseOver: perform(requests.pauseOver(), context)
        case .timerFired(let id): timerFired(id, context)
        case .cancelled(let id):
            changes[id]?.send(.cancelled)
            perform(requests.giveUp(id, isCancelled: true), context)
        case .change(let id, let command, let timeout, let completion):
            change(id, command, timeout, completion, context)
        case .changeEnded(let id): changes[id] = nil
        }
    }

    private mutating func change(
        _ id: ClientRequests.ID,
        _ command: AdminCommand,
        _ timeout: Duration,
        _ completion: ClientCompletion<Void>,
        _ context: borrowing Context<Message>
    ) {
        let (servers, myself) = (servers, context.myself)
        completion.take()
        do {
            changes[id] = try context.spawn {
                MembershipChange(command, servers, timeout: timeout, completion) { myself.send(.changeEnded(id)) }
            }
        } catch {
            // The client is stopping.
            completion.end(.failure(NotDone(.cancelled)))
        }
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        let last = requests.stop()
        perform(last, context)
        if let session = requests.currentSession { servers[0].endSession(session, SessionCompletion { _ in }) }
    }

    private mutating func wait(
        _ id: ClientRequests.ID,
        query: Machine.Query?,
        sizeBytes: Int = 0,
        _ timeout: Duration,
        _ completion: ClientCompletion<Machine.Response>,
        _ context: borrowing Context<Message>
    ) {
        completion.take()
        let (sum, isBeyond) = context.now.nanoseconds.addingReportingOverflow(timeout.nanoseconds)
        let deadline = isBeyond ? .max : sum
        let attempt = Self.attemptNanoseconds(sizeBytes: sizeBytes)
        let timer = startTimer(id, deadline, attempt, context)
        waiting[id] = Waiting(
            query: query,
            completion: completion,
            deadline: deadline,
            attemptNanoseconds: attempt,
            timer: timer
        )
    }

    private func startTimer(
        _ id: ClientRequests.ID,
        _ deadline: UInt64,
        _ attemptNanoseconds: UInt64,
        _ context: borrowing Context<Message>
    ) -> ActorTimer {
        let now = context.now.nanoseconds
        let nanoseconds = min(deadline > now ? deadline - now : 0, attemptNanoseconds)
        return context.after(.nanoseconds(Int64(nanoseconds)), send: .timerFired(id))
    }

    private mutating func timerFired(_ id: ClientRequests.ID, _ context: borrowing Context<Message>) {
        guard let deadline = waiting[id]?.deadline, let attempt = waiting[id]?.attemptNanoseconds else { return }
        if deadline <= context.now.nanoseconds { return perform(requests.giveUp(id), context) }
        let timer = startTimer(id, deadline, attempt, context)
        waiting[id]?.timer = timer
        perform(requests.attemptTimedOut(id), context)
    }

    private mutating func perform(_ steps: [ClientRequests.Step], _ context: borrowing Context<Message>) {
        let myself = context.myself
        for step in steps {
            switch step {
            case .register(let node):
                servers[node].registerSession(SessionCompletion { myself.send(.registered($0)) })
            case .propose(let attempt, let label, let command, let node):
                let completion = CommandCompletion<Machine> { myself.send(.answered(attempt, $0)) }
                guard let version = waiting[attempt.request]?.version else {
                    preconditionFailure("\(attempt) is of no command")
                }
                servers[node].propose(label, command, version: version, completion)
            case .read(let attempt, let node):
                guard let query = waiting[attempt.request]?.query else {
                    preconditionFailure("\(attempt) is of no query")
                }
                servers[node].read(QueryCompletion(query) { myself.send(.answered(attempt, $0)) })
            case .fail(let id, let failure): end(id, .failure(failure.error), context)
            case .pause(let milliseconds): context.after(.milliseconds(milliseconds), send: .pauseOver)
            }
        }
    }

    private mutating func end(
        _ id: ClientRequests.ID,
        _ result: Result<Machine.Response, any Error>,
        _ context: borrowing Context<Message>
    ) {
        guard let waiting = waiting.removeValue(forKey: id) else { return }
        context.cancel(waiting.timer)
        waiting.completion.end(result)
    }
}

extension ClientRequests.Failure {
    var error: any Error {
        switch self {
        case .notDone(let reason): NotDone(reason)
        case .notAdmitted(let gap): NotDone(gap)
        case .unknown: OutcomeUnknown()
        case .answerLost: AnswerLost()
        }
    }
}
