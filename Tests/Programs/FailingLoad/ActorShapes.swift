import ConclaveCluster

/// Never answers.
struct Faulty: AsyncBehavior {
    enum Message: Codable, Sendable {
        case hang(Reply<Int>)
        case fail(Reply<Int>)
    }

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async throws {
        guard case .hang(let reply) = message else { throw Failure() }
        try await context.sleep(for: patience)
        reply(0)
    }
}

/// Runs closures in its handler.
private struct Runner: AsyncBehavior {
    typealias Message = (work: @Sendable () async throws -> Void, reply: Reply<Void>)

    func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async {
        do { message.reply(try await message.work()) } catch { message.reply(throwing: error) }
    }
}

extension ActorRef<Runner.Message> {
    fileprivate func perform(timeout: Duration = patience, _ work: @escaping @Sendable () async throws -> Void)
        async throws
    {
        try await ask(timeout: timeout) { (work, $0) }
    }

    /// Returns when the handler has begun `work`.
    fileprivate func begin(_ work: @escaping @Sendable () async throws -> Void) async throws {
        let begun = Channel<Void>(capacity: 1)
        Task {
            try? await perform {
                begun.close()
                try await work()
            }
        }
        try await begun.receive()
    }
}

/// Takes asks for `Faulty` actors.
struct Target: Sendable {
    let ask: @Sendable (_ number: Int, _ timeout: Duration, (Reply<Int>) -> Faulty.Message) async throws -> Void
    let stop: @Sendable () async -> Void

    func hang(_ number: Int, _ timeout: Duration) async throws { try await ask(number, timeout) { .hang($0) } }
    func fail(_ number: Int, _ timeout: Duration) async throws { try await ask(number, timeout) { .fail($0) } }
}

extension Target {
    init(_ actor: ActorRef<Faulty.Message>, stop: @escaping @Sendable () async -> Void) {
        ask = { _, timeout, request in _ = try await actor.ask(timeout: timeout) { request($0) } }
        self.stop = stop
    }

    init(
        _ actors: ActorRef<KeyedMessage<String, Faulty.Message>>,
        keys: Int,
        stop: @escaping @Sendable () async -> Void
    ) {
        ask = { number, timeout, request in
            _ = try await actors.ask("\(number % keys)", timeout: timeout) { request($0) }
        }
        self.stop = stop
    }
}

extension Shape {
    /// The three ways in which waiting calls end.
    static func ofWaits(
        _ name: String,
        _ make: @escaping @Sendable (Trial) async throws -> (call: Trial.Call, stop: @Sendable () async -> Void)
    ) -> [Shape] {
        [
            Shape("\(name): timeouts") { try await $0.timeOut(make($0).call) },
            Shape("\(name): cancellations") { try await $0.cancel(make($0).call) },
            Shape("\(name): stop") { trial in
                let (call, stop) = try await make(trial)
                try await trial.failWaiting(call) { _ in await stop() }
            },
        ]
    }

    /// The same, and a backlog in which each message fails.
    static func ofTarget(_ name: String, _ make: @escaping @Sendable (Trial) async throws -> Target) -> [Shape] {
        let waits = ofWaits(name) { trial in
            let target = try await make(trial)
            return (target.hang, target.stop)
        }
        return waits + [Shape("\(name): failures") { try await $0.fail(make($0).fail) }]
    }

    static var ofActors: [Shape] {
        ofActor("actor", .unbounded) + ofActor("full mailbox", .bounded(1, overflow: .suspendSender)) + [
            Shape("handlers: timeouts behind a fan-out") { try await fanOut($0, isAwaited: false) },
            Shape("awaited handlers: timeouts behind a fan-out") { try await fanOut($0, isAwaited: true) },
            Shape("handlers: a line, and its stop", line),
        ]
    }

    private static func ofActor(_ name: String, _ mailbox: Mailbox) -> [Shape] {
        ofTarget(name) { trial in
            var options = Trial.restarting
            options.mailbox = mailbox
            let actor = try trial.system.spawn(options: options) { Faulty() }
            return Target(actor) { actor.stop() }
        }
    }

    private static func fanOut(_ trial: Trial, isAwaited: Bool) async throws {
        let parts = try (0..<trial.count).map { _ in try trial.system.spawn(options: Trial.cancelling) { Faulty() } }
        let askers = try parts.map { _ in try trial.system.spawn(options: Trial.cancelling) { Runner() } }
        let callers = try parts.map { _ in try trial.system.spawn(options: Trial.cancelling) { Runner() } }
        let hub = try trial.system.spawn(options: Trial.cancelling) { Runner() }
        try await hub.begin {
            try await withThrowingDiscardingTaskGroup { group in
                for part in parts { group.addTask { _ = try await part.ask(timeout: patience) { .hang($0) } } }
            }
        }
        try await trial.timeOut { number, timeout in
            let due = ContinuousClock.now + timeout
            let ask: @Sendable () async throws -> Void = {
                try await askers[number].perform { try await hub.perform(timeout: due - .now) {} }
            }
            if isAwaited { try await callers[number].perform(ask) } else { try await ask() }
        }
    }

    private static func line(_ trial: Trial) async throws {
        let stages = try (0...trial.count).map { _ in try trial.system.spawn(options: Trial.cancelling) { Runner() } }
        try await stages[0].begin { try await Task.sleep(for: patience) }
        try await trial.measure {
            for (before, stage) in zip(stages, stages.dropFirst()) {
                try await stage.begin { try await before.perform {} }
            }
            for stage in stages { stage.stop() }
            for stage in stages { _ = try await stage.terminated() }
        }
    }
}
