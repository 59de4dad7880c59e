import Conclave

/// Sends a client's requests and owns its session.
///
/// The unit of work is a batch of messages: its requests share one timer, and one message to the server.
struct ClientActor: Behavior {
    enum Message: RoutineMessage, Sendable {
        case call(ClientCall)
        case answered(ClientRequests.Attempt, Result<any Sendable, RaftError>)
        case registered(Result<SessionID, RaftError>)
        case pauseOver
        case alarm(UInt64)
        case cancelled(ClientRequests.ID)
        case change(ClientRequests.ID, AdminCommand, timeout: Duration, ClientCompletion)
        case changeEnded(ClientRequests.ID)
    }

    /// Times are in nanoseconds of the actor's clock.
    private struct Waiting {
        let call: ClientCall
        let deadline: UInt64
        /// The deadline, or the earlier time at which the current attempt has taken too long.
        let alarmAt: UInt64
    }

    private struct Alarm {
        let timer: ActorTimer
        /// Some may have ended.
        var requests: [ClientRequests.ID] = []
        var openCount = 0
    }

    private let servers: [any ClientServer]
    private var requests: ClientRequests
    private var waiting: [ClientRequests.ID: Waiting] = [:]
    /// The alarms, by their time.
    private var alarms: [UInt64: Alarm] = [:]
    private var changes: [ClientRequests.ID: ActorRef<MembershipChange.Message>] = [:]
    /// What this batch has brought, and `requests` does not know yet.
    private var arrived: [ClientCall] = []
    private var succeeded: [ClientRequests.ID] = []

    init(_ servers: [any ClientServer]) {
        self.servers = servers
        requests = ClientRequests(nodeCount: servers.count)
    }

    func started(_ context: borrowing Context<Message>) { context.runAfterReadyActors() }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .call(let call): arrived.append(call)
        case .answered(let attempt, .success(let response)):
            end(attempt.request, .success(response), context)
            succeeded.append(attempt.request)
        case .answered(let attempt, .failure(let error)): update(context) { $0.failed(attempt, error) }
        case .registered(let result): update(context) { $0.registered(result) }
        case .pauseOver: update(context) { $0.pauseOver() }
        case .alarm(let time): ring(time, context)
        case .cancelled(let id):
            changes[id]?.send(.cancelled)
            update(context) { $0.giveUp(id, isCancelled: true) }
        case .change(let id, let command, let timeout, let completion):
            change(id, command, timeout, completion, context)
        case .changeEnded(let id): changes[id] = nil
        }
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) {
        guard !arrived.isEmpty || !succeeded.isEmpty else { return }
        // Read after the last arrival, so that no request times out early.
        let now = context.now.nanoseconds
        for call in arrived {
            call.completion.take()
            wait(for: call, until: now.addingWithoutOverflow(call.timeout.nanoseconds), now: now, context)
        }
        let steps = requests.advance(succeeded: succeeded, submitted: arrived.map { ($0.id, $0.operation) })
        arrived.removeAll(keepingCapacity: true)
        succeeded.removeAll(keepingCapacity: true)
        perform(steps, context)
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        arrived = []
        let last = requests.stop()
        perform(last, context)
        if let session = requests.currentSession { servers[0].endSession(session, SessionCompletion { _ in }) }
    }

    /// Passes an event to `requests`, after those that came before it.
    private mutating func update(
        _ context: borrowing Context<Message>,
        _ event: (inout ClientRequests) -> [ClientRequests.Step]
    ) {
        batchEnded(context)
        let steps = event(&requests)
        perform(steps, context)
    }

    private mutating func change(
        _ id: ClientRequests.ID,
        _ command: AdminCommand,
        _ timeout: Duration,
        _ completion: ClientCompletion,
        _ context: borrowing Context<Message>
    ) {
        let servers = servers
        let myself = context.myself
        completion.take()
        do {
            changes[id] = try context.spawn(options: SpawnOptions(onStop: .cancelHandler)) {
                MembershipChange(command, servers, timeout: timeout, completion) { myself.send(.changeEnded(id)) }
            }
        } catch {
            // The client is stopping.
            completion.end(.failure(NotDone(.cancelled)))
        }
    }

    // MARK: Time

    /// The timeout of an attempt, in case the node is disconnected. Longer than an election, and 1 ms more for each
    /// whole kB: on a thin link, another attempt would only queue behind the first one.
    private static func attemptNanoseconds(_ operation: ClientRequests.Operation) -> UInt64 {
        let kilobytes = if case .command(let bytes) = operation { bytes.count / 1000 } else { 0 }
        return 1_000_000 * UInt64(1000 + kilobytes)
    }

    private mutating func wait(
        for call: ClientCall,
        until deadline: UInt64,
        now: UInt64,
        _ context: borrowing Context<Message>
    ) {
        let time = min(deadline, now + Self.attemptNanoseconds(call.operation))
        waiting[call.id] = Waiting(call: call, deadline: deadline, alarmAt: time)
        var alarm =
            alarms.removeValue(forKey: time)
            ?? Alarm(timer: context.after(.nanoseconds(time - now), send: .alarm(time)))
        alarm.requests.append(call.id)
        alarm.openCount += 1
        alarms[time] = alarm
    }

    private mutating func ring(_ time: UInt64, _ context: borrowing Context<Message>) {
        // Otherwise a new request could get an alarm with this time while the loop runs.
        batchEnded(context)
        let now = context.now.nanoseconds
        for id in alarms.removeValue(forKey: time)?.requests ?? [] {
            guard let request = waiting[id] else { continue }
            if request.deadline <= now {
                update(context) { $0.giveUp(id) }
            } else {
                wait(for: request.call, until: request.deadline, now: now, context)
                update(context) { $0.attemptTimedOut(id) }
            }
        }
    }

    // MARK: Steps

    private mutating func perform(_ steps: [ClientRequests.Step], _ context: borrowing Context<Message>) {
        let myself = context.myself
        // The steps of one event all use the same node.
        var attempts = [ClientAttempt]()
        var target = 0
        attempts.reserveCapacity(steps.count)
        for step in steps {
            switch step {
            case .register(let node):
                servers[node].registerSession(SessionCompletion { myself.send(.registered($0)) })
            case .propose(let attempt, let label, let command, let node):
                let call = call(of: attempt)
                attempts.append(.command(label, command, version: call.version, call.attempt(attempt, myself)))
                target = node
            case .read(let attempt, let node):
                attempts.append(.query(call(of: attempt).attempt(attempt, myself)))
                target = node
            case .fail(let id, let failure): end(id, .failure(failure.error), context)
            case .pause(let milliseconds): context.after(.milliseconds(milliseconds), send: .pauseOver)
            }
        }
        if !attempts.isEmpty { servers[target].submit(attempts) }
    }

    private func call(of attempt: ClientRequests.Attempt) -> ClientCall {
        guard let call = waiting[attempt.request]?.call else { preconditionFailure("\(attempt) is of no request") }
        return call
    }

    private mutating func end(
        _ id: ClientRequests.ID,
        _ result: Result<any Sendable, any Error>,
        _ context: borrowing Context<Message>
    ) {
        guard let request = waiting.removeValue(forKey: id) else { return }
        if let index = alarms.index(forKey: request.alarmAt) {
            alarms.values[index].openCount -= 1
            if alarms.values[index].openCount == 0 { context.cancel(alarms.remove(at: index).value.timer) }
        }
        request.call.completion.end(result)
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
