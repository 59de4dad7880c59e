import Conclave

struct Broken: Error {}

enum Order: Sendable {
    case event([String])
    /// An exit or a DOWN, as the log has it.
    case heard(String)
    case report
    /// Takes a second, for which the worker awaits or holds its mailbox.
    case work(ActorRef<Delayer.Message>)
    case worked
    /// Is never received.
    case witness(KillWitness)
}

/// Answers after a second.
struct Delayer: Behavior {
    enum Message { case delay(Reply<Void>), answer(Reply<Void>) }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .delay(let reply): context.after(.seconds(1), send: .answer(reply))
        case .answer(let reply): reply()
        }
    }
}

protocol Scripted: ActorBehavior where Message == Order {
    init(_ run: Run, _ node: Node)
}

/// A synchronous worker. The other workers wrap it.
struct Worker: Behavior, Scripted {
    let life: Life
    private(set) var isIgnored = false
    private var isInterrupted = false
    private var heard: [String] = []

    init(_ run: Run, _ node: Node) { life = Life(run, node) }

    mutating func started(_ context: borrowing Context<Order>) throws { try finishStart(beginStart(context), context) }

    /// Returns the outcome of this start.
    func beginStart(_ context: borrowing Context<Order>) -> Character? {
        life.run.register(life.node.name, context.myself)
        context.startTimer("witness", after: .seconds(10_000_000), send: .witness(KillWitness(life)))
        if life.node.trapsExits {
            context.trapExits { .heard("exit \($0.path.split(separator: "/").last!) \(word(for: $0.reason))") }
        }
        return life.run.nextOutcome(of: "starts", life.node)
    }

    mutating func finishStart(_ outcome: Character?, _ context: borrowing Context<Order>) throws {
        switch outcome {
        case "x":
            life.end("failed")
            throw Broken()
        case "i":
            isIgnored = true
            context.stop()
        default: for verb in ["monitor", "link"] { connect(verb, to: life.node.settings[verb], context) }
        }
    }

    mutating func receive(_ order: consuming Order, _ context: borrowing Context<Order>) throws {
        switch order {
        case .event(let words): try perform(words, context)
        case .heard(let signal): heard.append(signal)
        case .witness: break
        case .work(let delayer): context.ask(delayer, holdingMailbox: true, { .delay($0) }) { _ in .worked }
        case .worked: life.log("handled")
        case .report: for entry in exchange(&heard, with: []) + ["answers"] { life.log(entry) }
        }
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Order>) throws { try finish(reason) }

    func finish(_ reason: ExitReason) throws {
        // STOP_LETS_HANDLER_FINISH: the reason is the handler's failure, but the supervisor must act as after a stop.
        if isInterrupted { return life.end("shutdown") }
        let fails = !isIgnored && life.run.nextOutcome(of: "stops", life.node) == "x"
        life.end(fails ? "failed" : word(for: reason))
        if fails { throw Broken() }
    }

    private mutating func perform(_ words: [String], _ context: borrowing Context<Order>) throws {
        switch words[0] {
        case "fail": throw Broken()
        case "return": context.stop()
        case "retire":
            life.run.actor(life.node.parent)?.send(.event(["remove", life.node.name]))
            context.stop()
        case "interrupt":
            isInterrupted = true
            context.myself.stop()
            throw Broken()
        default: connect(words[0], to: words[2], context)
        }
    }

    private func connect(_ verb: String, to name: String?, _ context: borrowing Context<Order>) {
        guard let name, let other = life.run.actor(name) else { return }
        switch verb {
        case "link": context.link(other)
        case "unlink": context.unlink(other)
        default: context.monitor(other) { .heard("down \(name) \(word(for: $0))") }
        }
    }
}

extension Worker {
    /// An asynchronous `stopping` hook, which takes the declared time.
    nonisolated(nonsending) func finishSlowly(_ reason: ExitReason, _ clock: ActorClock) async throws {
        // START_DOES_NOT_WAIT: an ignored start must be over before the next child starts.
        if isIgnored { return try finish(reason) }
        let life = life
        // A kill does not wait for the hook, so the end must be logged before the task resumes.
        await withTaskCancellationHandler {
            if let time = life.node.time(of: "stopping") { try? await clock.sleep(for: time) }
            await Task.yield()
        } onCancel: {
            life.end("killed")
        }
        if !Task.isCancelled { try finish(reason) }
    }
}

/// A worker that is suspended in each handler and in `stopping`.
struct AwaitingWorker: AsyncBehavior, Scripted {
    private var worker: Worker

    init(_ run: Run, _ node: Node) { worker = Worker(run, node) }

    mutating func started(_ context: borrowing Context<Order>) throws { try worker.started(context) }

    mutating func receive(_ order: consuming Order, _ context: borrowing Context<Order>) async throws {
        await Task.yield()
        guard case .work = order else { return try worker.receive(order, context) }
        try await context.sleep(for: .seconds(1))
        try worker.receive(.worked, context)
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Order>) async throws {
        try await worker.finishSlowly(reason, context.system.clock)
    }
}

/// A worker whose start takes time.
struct SlowStarter: AsyncBehavior, Scripted {
    private var worker: Worker

    init(_ run: Run, _ node: Node) { worker = Worker(run, node) }

    mutating func started(_ context: borrowing Context<Order>) async throws {
        let outcome = worker.beginStart(context)
        // A cancelled start has no `stopping`. A kill is in the log before the task resumes.
        guard (try? await context.sleep(for: worker.life.node.time(of: "starting")!)) != nil else {
            return worker.life.end("shutdown")
        }
        worker.life.log("ready")
        try worker.finishStart(outcome, context)
    }

    mutating func receive(_ order: consuming Order, _ context: borrowing Context<Order>) async throws {
        try worker.receive(order, context)
    }

    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Order>) async throws {
        try await worker.finishSlowly(reason, context.system.clock)
    }
}
