// The members of a `Program`, and the ways to reach each kind.

import Dispatch

@testable import Conclave

extension Program {
    typealias Letter = ProgramRecord.Letter
    typealias Answer = Result<ProgramRecord.LetterID, any Error>

    struct Mail: Sendable {
        let letter: Letter
        var reply: Reply<ProgramRecord.LetterID>?
        /// The receiver has held its mailbox for this letter, and now replies.
        var isResumed = false
    }

    /// Callers and handlers share it.
    actor SwiftActor {
        func run(_ body: @Sendable (isolated SwiftActor) async -> Void) async { await body(self) }

        /// Suspends the caller inside this actor.
        func suspend(_ body: @Sendable (CheckedContinuation<Void, Never>) -> Void) async {
            await withCheckedContinuation(body)
        }
    }

    /// Answers at once, or when it is opened.
    struct Gate: Behavior {
        enum Message { case pass(waits: Bool, Reply<Void>), open, sentByAbandoned(ProgramRecord) }

        var waiting: [Reply<Void>]? = []

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch message {
            case .pass(let waits, let reply): if waits, waiting != nil { waiting?.append(reply) } else { reply() }
            case .open: for reply in waiting.take() ?? [] { reply() }
            case .sentByAbandoned(let record): record.check(false, "an abandoned handler's message was delivered")
            }
        }
    }

    /// What all members of one run share.
    struct Scene: Sendable {
        let program: Program
        let workers: any TaskExecutor
        let gate: ActorRef<Gate.Message>
        let threadGate = DispatchSemaphore(value: 0)
        let swiftActor = SwiftActor()

        func work(on letter: Letter) async throws {
            try letter.record.receive(letter)
            switch letter.step.work {
            case .nothing, .fail: break
            case .callSwiftActor: await swiftActor.run { _ in letter.record.checkCarriedValue(letter) }
            case .callMainActor: await MainActor.run { letter.record.checkCarriedValue(letter) }
            case .useChildTask:
                async let child: Void = swiftActor.run { _ in await Task.yield() }
                await child
            case .waitAtGate: try await gate.ask(timeout: ProgramRecord.patience) { .pass(waits: true, $0) }
            }
        }
    }

    struct Synchronous: OpenBehavior {
        let scene: Scene
        let holds: Bool
        let link: @Sendable (borrowing Context<Mail>) -> Void

        mutating func started(_ context: borrowing Context<Mail>) { link(context) }

        mutating func receive(_ mail: consuming Mail, _ context: borrowing Context<Mail>) throws {
            let letter = mail.letter
            let reply = mail.reply
            if mail.isResumed { letter.record.checkCarriedValue(letter) } else { try letter.record.receive(letter) }
            if letter.step.scopes.contains(.isolatedDeinit) { scene.program.releaseSessions() }
            let waits = letter.step.work == .waitAtGate
            guard !mail.isResumed, waits || (holds && letter.step.work != .nothing) else {
                reply?(letter.id)
                return
            }
            context.ask(scene.gate, timeout: ProgramRecord.patience, holdingMailbox: true) {
                .pass(waits: waits, $0)
            } _: { _ in
                Mail(letter: letter, reply: reply, isResumed: true)
            }
        }
    }

    struct Awaiting: AsyncBehavior {
        let scene: Scene
        let link: @Sendable (borrowing Context<Mail>) -> Void

        mutating func started(_ context: borrowing Context<Mail>) { link(context) }

        mutating func receive(_ mail: consuming Mail, _ context: borrowing Context<Mail>) async throws {
            try await scene.work(on: mail.letter)
            await scene.checkScopes(of: mail.letter, context)
            mail.reply?(mail.letter.id)
        }
    }
}

/// A member as its callers see it. If a kind or a caller lacks a way to send, it uses the nearest one.
protocol ProgramTarget: Sendable {
    var cell: ActorCell? { get }
    func stop(_ way: Program.Way)
    /// For a thread, and for all that needs no waiting.
    func perform(_ letter: Program.Letter)
    func perform(_ letter: Program.Letter, from context: borrowing Context<Puppet.Message>)
    nonisolated(nonsending) func performAwaiting(_ letter: Program.Letter) async
}

extension ProgramRecord.Letter {
    var isAsk: Bool { step.way == .ask || step.way == .askBriefly }

    /// Returns the timeout.
    func beginAsk() -> Duration {
        record.update { $0.openAsks += 1 }
        return step.way == .askBriefly ? .microseconds(20) : ProgramRecord.patience
    }

    func request(_ reply: Reply<ProgramRecord.LetterID>) -> Program.Mail {
        record.update { _ = $0.requested.insert(id) }
        return Program.Mail(letter: self, reply: reply)
    }

    func endAsk(_ answer: Program.Answer) { record.endAsk(self, answer) }
}

extension Program {
    struct ActorTarget<Message: Sendable>: ProgramTarget {
        let actor: ActorRef<Message>
        var isOpen = false
        let wrap: @Sendable (Mail) -> Message

        var cell: ActorCell? { actor.cell }

        func stop(_ way: Way) {
            if way == .kill { actor.kill() } else { actor.stop() }
        }

        func perform(_ letter: Letter) {
            if letter.isAsk {
                let timeout = letter.beginAsk()
                letter.endAsk(Result { try actor.askBlocking(timeout: timeout) { wrap(letter.request($0)) } })
            } else if isOpen, letter.step.work != .nothing, let open = actor as? ActorRef<Mail> {
                open.run { (behavior: inout Synchronous, context) in try behavior.receive(Mail(letter: letter), context)
                }
            } else if letter.step.way == .send {
                actor.send(wrap(Mail(letter: letter)))
            } else if actor.offer(wrap(Mail(letter: letter))) != nil {
                letter.record.update { $0.members[letter.step.member].returned += 1 }
            }
        }

        func perform(_ letter: Letter, from context: borrowing Context<Puppet.Message>) {
            guard letter.isAsk else { return perform(letter) }
            context.ask(actor, timeout: letter.beginAsk()) {
                wrap(letter.request($0))
            } _: { answer in
                .act { _ in letter.endAsk(answer) }
            }
        }

        nonisolated(nonsending) func performAwaiting(_ letter: Letter) async {
            guard letter.isAsk || letter.step.way == .sendWhenRoom else { return perform(letter) }
            do {
                guard letter.isAsk else { return try await actor.sendWhenRoom(wrap(Mail(letter: letter))) }
                let id = try await actor.ask(timeout: letter.beginAsk()) { wrap(letter.request($0)) }
                letter.endAsk(.success(id))
            } catch {
                if !letter.isAsk { _ = letter.beginAsk() }
                letter.endAsk(.failure(error))
            }
        }
    }

    struct AgentTarget: ProgramTarget {
        let agent: Agent<[ProgramRecord.LetterID]>
        let scene: Scene

        var cell: ActorCell? { agent.ref?.cell }

        func stop(_ way: Way) { agent.stop() }

        func perform(_ letter: Letter) {
            let action: @Sendable (inout [ProgramRecord.LetterID]) throws -> Void = { [gate = scene.threadGate] state in
                state.append(letter.id)
                try letter.record.receive(letter)
                if letter.step.work == .waitAtGate { gate.wait() }
            }
            switch letter.step.work {
            case .nothing: agent.send { try? action(&$0) }
            case .fail where letter.id.step % 2 == 0, .useChildTask: agent.send(action)
            default: agent.sendBlocking(action)
            }
            let state = agent.snapshot
            letter.record.check(Set(state).count == state.count, "snapshot: \(state)")
        }

        func perform(_ letter: Letter, from context: borrowing Context<Puppet.Message>) { perform(letter) }

        nonisolated(nonsending) func performAwaiting(_ letter: Letter) async {
            perform(letter)
            if letter.isAsk { await settle(letter.step, letter.record) }
        }

        /// Returns when earlier actions have run, and restarts the agent as often as that needs.
        func settle(_ step: Step, _ record: ProgramRecord) async {
            var hasFailed = false
            while true {
                do {
                    if hasFailed { try await agent.restart(with: [], discardingHeld: step.key == 1) }
                    _ = try await agent.get(timeout: ProgramRecord.patience)
                    return
                } catch let error as AgentError {
                    record.check(record.update { $0.hasThrown }, "untrue reason: \(error)")
                    if case .failed = error { hasFailed = true } else { hasFailed = false }
                } catch {
                    // The request is one more dead letter.
                    record.update { $0.members[step.member].sent += 1 }
                    let patient = Step(member: step.member, way: .ask, work: .nothing)
                    return record.check(record.isTrue(error, patient), "untrue reason: \(error), for an agent")
                }
            }
        }
    }

    struct PoolTarget: ProgramTarget {
        let pool: WorkerPool<Letter, ProgramRecord.LetterID>

        var cell: ActorCell? { pool.ref.cell }

        func stop(_ way: Way) { pool.stop() }

        /// A thread has no way to submit a job.
        func perform(_ letter: Letter) {}

        func perform(_ letter: Letter, from context: borrowing Context<Puppet.Message>) {
            context.submit(letter, to: pool, timeout: letter.beginAsk()) { answer in
                .act { _ in letter.endAsk(answer) }
            }
        }

        nonisolated(nonsending) func performAwaiting(_ letter: Letter) async {
            do { letter.endAsk(.success(try await pool.submit(letter, timeout: letter.beginAsk()))) } catch {
                letter.endAsk(.failure(error))
            }
        }
    }
}
