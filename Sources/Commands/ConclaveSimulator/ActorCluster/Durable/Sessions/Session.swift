import ConclaveCluster

/// A durable actor that starts, replaces and cancels timers, and deletes itself.
///
/// A deletion erases its state. So each turn sends the number of its run to a journal, which shows the whole history.
struct Session: DurableBehavior {
    static let kind = "session"

    struct Timer: Codable, Hashable, Sendable {
        enum Effect: Int, Codable { case nothing, repeats, deletes, fails }

        let id: Int
        let name: String
        let delayMilliseconds: Int
        var effect = Effect.nothing

        var delay: Duration { .milliseconds(delayMilliseconds) }
    }

    enum Event: Codable, Sendable {
        case start(Timer)
        case cancel(String)
        case delete
        case fire(Timer)
        case payment(Int)
    }

    enum Message: Codable, Sendable {
        /// Replies with the number of the run.
        case call(Event, Reply<Int>)
        case stored(Event)
    }

    struct FailingTimer: Error {}

    /// The number of turns since the last deletion.
    var turnCount = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch consume message {
        case .call(let event, let reply): reply(try handle(event, &turn))
        case .stored(let event): _ = try handle(event, &turn)
        }
    }

    private mutating func handle(_ event: Event, _ turn: inout Turn<Self>) throws -> Int {
        guard let log = HandlerLog.current else { preconditionFailure("a session runs only in the durable workload") }
        let run = log.add(event, of: turn.key, turnCount: turnCount)
        turnCount += 1
        switch event {
        case .start(let timer) where timer.effect == .repeats:
            try turn.startTimer(timer.name, every: timer.delay, send: .stored(.fire(timer)))
        case .start(let timer): try turn.startTimer(timer.name, after: timer.delay, send: .stored(.fire(timer)))
        case .cancel(let name): try turn.cancelTimer(name)
        case .delete: turn.delete()
        case .fire(let timer) where timer.effect == .deletes: turn.delete()
        case .fire(let timer) where timer.effect == .fails: throw FailingTimer()
        case .fire, .payment: break
        }
        try turn.send(.record(run), to: Service.self, key: Service.journal)
        return run
    }
}
