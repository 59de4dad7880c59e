import ConclaveCluster
import ConclaveSimulation
import Synchronization

/// Lets timers race with cancellations, deletions and sends. After a repair, `SessionModel` replays the journal.
///
/// It uses three sessions. They start, replace and cancel timers, and delete themselves. Payments race with the timers.
/// Each turn reports to a durable journal, which the checker replays after a round.
final class SessionLoad: Sendable {
    private struct State {
        var model = SessionModel()
        /// The last id of timers and payments.
        var lastID = 0
        /// The journal's last answer.
        var replayed: [Int] = []
        var hasFailingTimer = false
    }

    private static let names = ["a", "b"]
    /// The session with a timer whose handler always throws.
    private static let failingKey = "failing"
    private static let hourMilliseconds = 3_600_000

    private let runState: RunState
    private let callers: Callers
    private let hangs: HungKeys
    private let log: HandlerLog
    private let keys: [String]
    private let state = Mutex(State())

    init(_ runState: RunState, _ callers: Callers, _ hangs: HungKeys, _ log: HandlerLog) {
        self.runState = runState
        self.callers = callers
        self.hangs = hangs
        self.log = log
        keys = (0..<3).map { "session-\(runState.simulation.seed % 100)-\($0)" }
    }

    func work(on program: DurableProgram, _ random: inout SimulationRandom) {
        guard let key = random.pick(keys), let name = random.pick(Self.names) else { return }
        func start(_ event: Session.Event) {
            callers.call(on: program) { try await self.call(key, event, $0, timeout: $1) }
        }
        switch random.number(1...12) {
        case 1...3:
            let effect = random.pick([Session.Timer.Effect.nothing, .repeats, .deletes]) ?? .nothing
            start(.start(makeTimer(name, random.number((effect == .repeats ? 1_500 : 0)...3_000), effect)))
        case 4: start(.start(makeTimer(name, Self.hourMilliseconds, .deletes)))
        case 5, 6: start(.cancel(name))
        case 7: start(.delete)
        case 8...10: pay(key, on: program)
        default:
            // Both a payment and a timer wait when the session continues.
            let timer = makeTimer(name, random.number(1_200...3_000), .nothing)
            let isHung = random.oneIn(2)
            callers.call(on: program) { [self] program, timeout in
                try await call(key, .start(timer), program, timeout: timeout)
                if isHung { hangs.hang(key, kind: Session.kind, for: timer.delay + .milliseconds(200)) }
                for _ in 0..<2 { pay(key, on: program) }
            }
        }
    }

    private func nextID() -> Int {
        state.withLock {
            $0.lastID += 1
            return $0.lastID
        }
    }

    private func makeTimer(_ name: String, _ milliseconds: Int, _ effect: Session.Timer.Effect) -> Session.Timer {
        Session.Timer(id: nextID(), name: name, delayMilliseconds: milliseconds, effect: effect)
    }

    private func call(_ key: String, _ event: Session.Event, _ program: DurableProgram, timeout: Duration) async throws
    {
        let run = try await program.sessions.ask(key, timeout: timeout) { .call(event, $0) }
        state.withLock { $0.model.confirm(run: run) }
    }

    /// Each payment has a key of its own, so no later turn keeps its request id alive.
    private func pay(_ key: String, on program: DurableProgram) {
        let id = nextID()
        callers.callAndRetry(on: program) { [self] program, timeout in
            do {
                _ = try await program.services.ask("till-\(id)", requestID: "\(id)", timeout: timeout) {
                    .pay(id, session: key, $0)
                }
            } catch let error as ClusterError where [.invalid, .requestIDReused].contains(error.reason) {
                return runState.fail("request ids", "a retry of payment \(id) for \(key) was refused: \(error)")
            }
            state.withLock { [now = runState.simulation.time] in $0.model.confirm(payment: id, at: now) }
        }
    }

    // MARK: After a repair

    /// - Parameter inOrder: false if an operator has put a message back at the end of its inbox.
    func verify(_ program: DurableProgram, inOrder: Bool) async throws {
        try await replayJournal(program, inOrder: inOrder)
        let model = state.withLock { $0.model }
        try model.requireConfirmedCalls()
        for key in keys {
            let actor = try await program.cluster.durableActors.actor(key, of: Session.kind)
            let session = model[key]
            let isSame = actor.timers.sorted() == session.timers.keys.sorted() && actor.waitingMessages == 0
            try Unsettled.unless(
                isSame && (actor.stateJSON == nil) == (session.turnCount == 0),
                "\(key) is \(actor), but has had \(session.turnCount) turns and the timers \(session.timers.keys.sorted())"
            )
            let isDone = session.timers.values.allSatisfy {
                $0.timer.effect == .repeats || $0.due > runState.simulation.time + .seconds(5)
            }
            try Unsettled.unless(isDone, "a timer of \(key) has not fired")
        }
    }

    private func replayJournal(_ program: DurableProgram, inOrder: Bool) async throws {
        // A record that was set aside arrives after later ones. So none may be on its way.
        let directory = program.cluster.durableActors
        let waiting = try await directory.actor(Service.journal, of: Service.kind).waitingMessages
        try Unsettled.unless(waiting == 0, "the journal has \(waiting) messages")
        let isWhole = try await directory.setAsideMessages().allSatisfy(isFailingTimer)
        try Unsettled.unless(isWhole, "a message is set aside")
        let known = state.withLock { $0.replayed }
        let numbers = try await program.services.ask(Service.journal) { .list(forgetting: known, $0) }
        let runs = (inOrder ? numbers : numbers.sorted()).map { log[$0] }
        let tolerance = runState.clockTolerance
        runState.check { () throws(Violation) in
            try state.withLock { (state) throws(Violation) in
                state.replayed = numbers
                state.model.isInOrder = inOrder
                state.model.clockTolerance = tolerance
                for run in runs { try state.model.replay(run) }
            }
        }
    }

    // MARK: A timer that is set aside

    func isFailingTimer(_ message: DurableDirectory.SetAsideMessage) -> Bool { message.key == Self.failingKey }

    /// Starts a timer that keeps failing. Once it is set aside, cancels, replaces or deletes it, which must remove it.
    func tendFailingTimer(_ program: DurableProgram) async throws {
        let key = Self.failingKey
        let name = Self.names[0]
        let timeout = Callers.usualTimeout
        let directory = program.cluster.durableActors
        if try await directory.setAsideMessages().contains(where: isFailingTimer) {
            let other = makeTimer(name, Self.hourMilliseconds, .nothing)
            let event = [Session.Event.cancel(name), .start(other), .delete][other.id % 3]
            state.withLock { $0.hasFailingTimer = false }
            try await call(key, event, program, timeout: timeout)
            if try await directory.setAsideMessages().contains(where: isFailingTimer) {
                runState.fail("timers", "a timer that was set aside has survived \(event)")
            }
        }
        guard !state.withLock({ $0.hasFailingTimer }) else { return }
        try await call(key, .start(makeTimer(name, 0, .fails)), program, timeout: timeout)
        state.withLock { $0.hasFailingTimer = true }
    }
}
