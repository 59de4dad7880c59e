// The actors of a `StopProgram`.

import Conclave

private let patience = ProgramRecord.patience

extension StopProgram {
    enum Message: Sendable {
        case letter(Letter)
        /// The letter's last wait is over.
        case result(Letter, Result<Void, any Error>)
        case firstResult(Letter)
        case unstash
        case tick
    }

    /// Answers after one `step`, or never.
    struct Delayer: Behavior {
        enum Message { case delay(Reply<Void>), answer(Reply<Void>), keep(Reply<Void>) }

        var kept: [Reply<Void>] = []

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch message {
            case .delay(let reply): context.after(StopProgram.step, send: .answer(reply))
            case .answer(let reply): reply()
            case .keep(let reply): kept.append(reply)
            }
        }
    }

    /// The youngest actor, so it opens the gate when the shutdown has begun.
    struct Herald: Behavior {
        let gate: ActorRef<Program.Gate.Message>

        mutating func receive(_ message: consuming Never, _ context: borrowing Context<Never>) {}

        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Never>) { gate.send(.open) }
    }

    struct Parent: Behavior {
        enum Message { case spawn(Reply<ActorRef<StopProgram.Message>>), stop(ActorRef<StopProgram.Message>) }

        let worker: Worker

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
            let options = worker.record.program.options
            switch message {
            case .spawn(let reply) where worker.record.program.awaits:
                reply(try context.spawn("worker", options: options) { [worker] in AwaitingWorker(worker: worker) })
            case .spawn(let reply): reply(try context.spawn("worker", options: options) { [worker] in worker })
            case .stop(let child): context.stop(child)
            }
        }
    }

    struct Worker: OpenBehavior, Sendable {
        let record: StopRecord
        let gate: ActorRef<Program.Gate.Message>
        let delayer: ActorRef<Delayer.Message>
        var stashedOnce: Set<Int> = []

        mutating func started(_ context: borrowing Context<Message>) {
            record.note(.started)
            guard record.program.subscribes else { return }
            let ticks = AsyncStream<Void> { [clock = context.system.clock] in
                try? await clock.sleep(for: StopProgram.step)
            }
            context.subscribe(to: ticks) { .tick }
        }

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
            switch message {
            case .letter(let letter): try begin(letter, context)
            case .result(let letter, let result): if case .success = result { record.note(.finished(letter.number)) }
            case .firstResult(let letter): ask(context) { .result(letter, $0) }
            case .unstash: context.unstash()
            case .tick: break
            }
        }

        mutating func batchEnded(_ context: borrowing Context<Message>) { record.note(.batchEnded) }

        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) { record.note(.stopping) }

        private mutating func begin(_ letter: Letter, _ context: borrowing Context<Message>) throws {
            if letter.job == .stashForever { return try context.stash(.letter(letter)) }
            if letter.job == .stash, stashedOnce.insert(letter.number).inserted {
                ask(context) { _ in .unstash }
                return try context.stash(.letter(letter))
            }
            record.note(.received(letter.number))
            let result: @Sendable (Result<Void, any Error>) -> Message = { .result(letter, $0) }
            switch letter.job {
            case .nothing, .stash, .stashForever: record.note(.finished(letter.number))
            case .wait: context.ask(delayer, timeout: patience, holdingMailbox: true, { .delay($0) }, result)
            case .waitForever: context.ask(delayer, timeout: patience, holdingMailbox: true, { .keep($0) }, result)
            case .waitForStop:
                context.ask(gate, timeout: patience, holdingMailbox: true, { .pass(waits: true, $0) }, result)
            case .ask: ask(context, then: result)
            case .askTwice: ask(context) { _ in .firstResult(letter) }
            case .run, .runForever:
                let time = letter.job == .run ? StopProgram.step : patience * 2
                context.run({ [clock = context.system.clock] in try await clock.sleep(for: time) }, then: result)
            case .fail: throw Planned()
            }
        }

        private func ask(
            _ context: borrowing Context<Message>,
            then message: @escaping @Sendable (Result<Void, any Error>) -> Message
        ) {
            context.ask(delayer, timeout: patience, { .delay($0) }, message)
        }
    }

    /// Awaits where a `Worker` holds its mailbox.
    struct AwaitingWorker: AsyncBehavior {
        var worker: Worker

        mutating func started(_ context: borrowing Context<Message>) async throws {
            if worker.record.program.startsSlowly { try await context.sleep(for: StopProgram.step) }
            worker.started(context)
        }

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async throws {
            guard case .letter(let letter) = message, [.wait, .waitForStop, .waitForever].contains(letter.job) else {
                return try worker.receive(message, context)
            }
            worker.record.note(.received(letter.number))
            if letter.job == .waitForStop {
                try await worker.gate.ask(timeout: patience) { .pass(waits: true, $0) }
            } else {
                try await context.sleep(for: letter.job == .wait ? StopProgram.step : patience * 2)
            }
            worker.record.note(.finished(letter.number))
        }

        mutating func batchEnded(_ context: borrowing Context<Message>) async throws {
            await Task.yield()
            worker.batchEnded(context)
        }

        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) async throws {
            await Task.yield()
            worker.stopping(reason, context)
        }
    }
}
