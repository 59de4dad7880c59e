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
    /// Both are indexed by `Operation.lane`.
    private let meters: [WorkMeter]
    private var queues = [ClientQueue(limit: SessionLimits().window), ClientQueue(limit: .max)]
    /// The reason for a request that never leaves its queue. It follows the results of the latest attempts.
    private var obstacle = NotDone.Reason.noLeader
    private var requests: ClientRequests
    private var waiting: [ClientRequests.ID: Waiting] = [:]
    /// The alarms, by their time.
    private var alarms: [UInt64: Alarm] = [:]
    private var changes: [ClientRequests.ID: ActorRef<MembershipChange.Message>] = [:]
    /// What this batch has brought, and `requests` does not know yet.
    private var arrived: [ClientCall] = []
    private var succeeded: [ClientRequests.ID] = []
    /// Whether a request has left its queue since the last `admit`.
    private var hasEndings = false

    init(_ servers: [any ClientServer], clock: ActorClock) {
        self.servers = servers
        meters = [WorkMeter(clock), WorkMeter(clock)]
        requests = ClientRequests(nodeCount: servers.count)
    }

    func started(_ context: borrowing Context<Message>) { context.runAfterReadyActors() }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .call(let call): arrived.append(call)
        case .answered(let attempt, .success(let response)):
            obstacle = .overloaded
            end(attempt.request, .success(response), context)
            succeeded.append(attempt.request)
        case .answered(let attempt, .failure(let error)):
            record(error, of: attempt.request, context)
            update(context) { $0.failed(attempt, error) }
        case .registered(let result): update(context) { $0.registered(result) }
        case .pauseOver: update(context) { $0.pauseOver() }
        case .alarm(let time): ring(time, context)
        case .cancelled(let id):
            changes[id]?.send(.cancelled)
            giveUp(id, isCancelled: true, context)
        case .change(let id, let command, let timeout, let completion):
            change(id, command, timeout, completion, context)
        case .changeEnded(let id): changes[id] = nil
        }
    }

    mutating func batchEnded(_ context: borrowing Context<Message>) {
        while !arrived.isEmpty || hasEndings {
            hasEndings = false
            let steps = requests.advance(succeeded: succeeded, submitted: admit(context))
            succeeded.removeAll(keepingCapacity: true)
            perform(steps, context)
        }
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) {
        arrived = []
        let last = requests.stop()
        perform(last, context)
        for id in waiting.keys.sorted() { end(id, .failure(NotDone(.cancelled)), context) }
        if let session = requests.currentSession { servers[0].endSession(session, SessionCompletion { _ in }) }
    }

    // MARK: Queues

    /// Returns the requests that start now: first from the queues, and then those that have arrived.
    private mutating func admit(_ context: borrowing Context<Message>) -> [(
        ClientRequests.ID, ClientRequests.Operation
    )] {
        // Read after the last arrival, so that no request times out early.
        let now = context.now.nanoseconds
        let workTimes = meters.map(\.meanNanoseconds)
        var started = [(ClientRequests.ID, ClientRequests.Operation)]()
        started.reserveCapacity(arrived.count)
        for lane in queues.indices {
            while let (id, starts) = queues[lane].next(at: now, workTime: workTimes[lane]) {
                guard let request = endWait(of: id, context) else { preconditionFailure("\(id) is no request") }
                guard starts else {
                    request.call.completion.end(.failure(NotDone(obstacle)))
                    continue
                }
                wait(for: request.call, until: request.deadline, now: now, context)
                started.append((id, request.call.operation))
            }
        }
        for call in arrived {
            call.completion.take()
            let lane = call.operation.lane
            let timeout = call.timeout.nanoseconds
            let starts = queues[lane].add(call.id, timeout: timeout, at: now, workTime: workTimes[lane])
            wait(for: call, until: now.addingWithoutOverflow(timeout), isQueued: !starts, now: now, context)
            if starts { started.append((call.id, call.operation)) }
        }
        arrived.removeAll(keepingCapacity: true)
        return started
    }

    private mutating func record(_ error: RaftError, of id: ClientRequests.ID, _ context: borrowing Context<Message>) {
        switch error {
        case .notDone(.noLeader): return obstacle = .noLeader
        case .notDone(.diskFull): obstacle = .diskFull
        case .notDone(.outOfMemory): obstacle = .outOfMemory
        case .notAdmitted: break
        default: return
        }
        // The command may wait until its timeout, and must not hold up the others, such as one that frees space.
        if let call = waiting[id]?.call { leaveQueue(call, context) }
    }

    private mutating func leaveQueue(_ call: ClientCall, _ context: borrowing Context<Message>) {
        queues[call.operation.lane].remove(call.id, at: context.now.nanoseconds)
        hasEndings = true
    }

    private mutating func giveUp(_ id: ClientRequests.ID, isCancelled: Bool, _ context: borrowing Context<Message>) {
        batchEnded(context)
        guard queues.contains(where: { $0.isWaiting(id) }) else {
            return update(context) { $0.giveUp(id, isCancelled: isCancelled) }
        }
        end(id, .failure(NotDone(isCancelled ? .cancelled : obstacle)), context)
    }

    // MARK: Events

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
        isQueued: Bool = false,
        now: UInt64,
        _ context: borrowing Context<Message>
    ) {
        let time = isQueued ? deadline : min(deadline, now + Self.attemptNanoseconds(call.operation))
        waiting[call.id] = Waiting(call: call, deadline: deadline, alarmAt: time)
        var alarm =
            alarms.removeValue(forKey: time)
            ?? Alarm(timer: context.after(.nanoseconds(time - min(time, now)), send: .alarm(time)))
        alarm.requests.append(call.id)
        alarm.openCount += 1
        alarms[time] = alarm
    }

    private mutating func ring(_ time: UInt64, _ context: borrowing Context<Message>) {
        // Otherwise a new request could get an alarm with this time while the loop runs.
        batchEnded(context)
        let now = context.now.nanoseconds
        for id in alarms.removeValue(forKey: time)?.requests ?? [] {
            guard let request = waiting[id], request.alarmAt == time else { continue }
            if request.deadline <= now {
                giveUp(id, isCancelled: false, context)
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
                attempts.append(.command(label, command, version: call.version, completion(attempt, of: call, myself)))
                target = node
            case .read(let attempt, let node):
                attempts.append(.query(completion(attempt, of: call(of: attempt), myself)))
                target = node
            case .fail(let id, let failure): end(id, .failure(failure.error), context)
            case .pause(let milliseconds): context.after(.milliseconds(milliseconds), send: .pauseOver)
            }
        }
        if !attempts.isEmpty { servers[target].submit(attempts) }
    }

    private func completion(_ attempt: ClientRequests.Attempt, of call: ClientCall, _ myself: ActorRef<Message>)
        -> Completion
    {
        let completion = call.attempt(attempt, myself)
        completion.meter = meters[call.operation.lane]
        return completion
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
        guard let request = endWait(of: id, context) else { return }
        leaveQueue(request.call, context)
        request.call.completion.end(result)
    }

    private mutating func endWait(of id: ClientRequests.ID, _ context: borrowing Context<Message>) -> Waiting? {
        guard let request = waiting.removeValue(forKey: id) else { return nil }
        if let index = alarms.index(forKey: request.alarmAt) {
            alarms.values[index].openCount -= 1
            if alarms.values[index].openCount == 0 { context.cancel(alarms.remove(at: index).value.timer) }
        }
        return request
    }
}

extension ClientRequests.Operation {
    fileprivate var lane: Int { if case .command = self { 0 } else { 1 } }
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
