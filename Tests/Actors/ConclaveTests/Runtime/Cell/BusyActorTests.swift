@testable import Conclave
import ConclaveTestSupport
import Testing

/// The rules about a running handler, for each way in which an actor can be busy with a message.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct BusyActorTests {
    enum Way: CaseIterable {
        case running, awaiting, holding

        /// The ways that leave the thread to other work.
        static let waiting = [Way.awaiting, .holding]
    }

    private enum Message: Sendable {
        /// Keeps the actor busy for this time.
        case job(Duration)
        case done
        case note(String)
        case act(@Sendable (borrowing Context<Message>) -> Void)
    }

    private struct Synchronous: Behavior {
        let journal: Journal<String>
        let work: @Sendable (Duration, borrowing Context<Message>) -> Void

        func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch consume message {
            case .job(let time): work(time, context)
            case .done: journal.note("done")
            case .note(let text): journal.note(text)
            case .act(let act): act(context)
            }
        }

        func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) { journal.note("\(reason)") }
    }

    private struct Awaiting: AsyncBehavior {
        let journal: Journal<String>

        func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async throws {
            switch consume message {
            case .job(let time):
                try await context.sleep(for: time)
                journal.note("done")
            case .done: break
            case .note(let text): journal.note(text)
            case .act(let act): act(context)
            }
        }

        func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) { journal.note("\(reason)") }
    }

    private let world = SteppedWorld()
    private let journal = Journal<String>()

    private func spawn(_ way: Way, _ options: SpawnOptions = SpawnOptions()) throws -> ActorRef<Message> {
        let silent = try world.system.spawn { Puppet() }
        if way == .awaiting { return try world.system.spawn("busy", options: options) { Awaiting(journal: journal) } }
        return try world.system.spawn("busy", options: options) {
            Synchronous(journal: journal) { time, context in
                guard way == .running else {
                    context.ask(silent, timeout: time, holdingMailbox: true, { .keep($0) }, { _ in .done })
                    return
                }
                world.time.advance(by: time)
                journal.note("done")
            }
        }
    }

    /// Moves the time to `seconds` after the test's start, in steps of 100 ms. A running handler moves it too.
    private func run(until seconds: Double) {
        world.settle()
        while Double(world.time.now) < (1 + seconds) * 1e9 - 1 { world.advance(by: .milliseconds(100)) }
    }

    @Test("messages wait while an actor is busy", .proves("shape-4"), arguments: Way.allCases)
    func messagesWait(_ way: Way) async throws {
        let actor = try spawn(way)
        actor.send(.job(.seconds(3)))
        actor.send(.note("next"))
        run(until: 3)
        #expect(journal.entries == ["done", "next"])
        await world.shutdown()
    }

    @Test("the idle time begins when the last message is finished", .proves("timer-4"), arguments: Way.allCases)
    func idleAfterMessages(_ way: Way) async throws {
        let actor = try spawn(way)
        actor.send(.act { $0.receiveTimeout(after: .seconds(1)) { .note("idle") } })
        for _ in 0..<2 { actor.send(.job(.seconds(3))) }
        run(until: 6.9)
        #expect(journal.entries == ["done", "done"])
        run(until: 7)
        #expect(journal.entries == ["done", "done", "idle"])
        await world.shutdown()
    }

    @Test(
        "work for a timer is no idle time, and does not restart the wait",
        .proves("timer-4"),
        arguments: Way.allCases
    )
    func idleAroundTimers(_ way: Way) async throws {
        try spawn(way).send(
            .act { context in
                context.receiveTimeout(after: .seconds(2)) { .note("idle") }
                context.after(.seconds(1), send: .job(.seconds(3)))
            }
        )
        run(until: 4.9)
        #expect(journal.entries == ["done"])
        run(until: 5)
        #expect(journal.entries == ["done", "idle"])
        await world.shutdown()
    }

    @Test(
        "a stop lets a busy actor finish its handler and its mail",
        .proves("shape-6"),
        arguments: Way.allCases,
        [false, true]
    )
    func finishes(_ way: Way, byParent: Bool) async throws {
        let actor = try spawn(way)
        let stop: @Sendable () -> Void = { if byParent { world.system.stop(actor) } else { actor.stop() } }
        world.system.timers.add(TimerCallback { _ in stop() }, deadline: world.time.now + 1_000_000_000)
        actor.send(.job(.seconds(3)))
        actor.send(.note("next"))
        run(until: 3)
        #expect(journal.entries == ["done", "next", "shutdown"])
        await world.shutdown()
    }

    @Test("the shutdown timeout cancels a wait, and stopping runs", .proves("shape-6"), arguments: Way.waiting)
    func finishesInTime(_ way: Way) async throws {
        let actor = try spawn(way, .permanent)
        actor.send(.job(.seconds(60)))
        world.settle()
        world.system.stop(actor)
        run(until: 4.9)
        #expect(!actor.cell.isKnownToHaveEnded)
        run(until: 5)
        #expect(actor.cell.isKnownToHaveEnded)
        #expect(journal.entries == ["shutdown"])
        await world.shutdown()
    }

    @Test("with cancelHandler, a stop cancels the wait", .proves("shape-5", "shape-6"), arguments: Way.waiting)
    func stop(_ way: Way) async throws {
        let actor = try spawn(way, .cancelling)
        actor.send(.job(.seconds(60)))
        world.settle()
        actor.stop()
        world.settle()
        #expect(journal.entries == ["shutdown"])
        #expect(world.system.timers.all.isEmpty)
        await world.shutdown()
    }

    @Test("a linked actor's failure ends the actor before its next message", .proves("link-6"), arguments: Way.allCases)
    func link(_ way: Way) async throws {
        let actor = try spawn(way)
        let partner = try world.system.spawn { Puppet() }
        let failure = TimerCallback { _ in
            partner.act { _ in throw Planned() }
            world.settle()
        }
        world.system.timers.add(failure, deadline: world.time.now + 1_000_000_000)
        for message in [Message.act { $0.link(partner) }, .job(.seconds(3)), .note("lost")] { actor.send(message) }
        run(until: 3)
        #expect(journal.entries == (way == .running ? ["done"] : []) + ["failed(Planned())"])
        await world.shutdown()
    }

    @Test("a snapshot shows a waiting actor's message and its age", .proves("observe-5"), arguments: Way.waiting)
    func snapshot(_ way: Way) async throws {
        let actor = try spawn(way)
        actor.send(.job(.seconds(60)))
        actor.send(.note("waits"))
        run(until: 30)
        world.scheduler.release()
        let busy = try #require(await world.system.snapshot()["/busy"])
        #expect(busy.state == .handling)
        #expect(busy.current?.age == .seconds(30))
        #expect(busy.mailboxDepth == 1)
        actor.kill()
        await world.shutdown()
    }

    private struct SlowHooks: AsyncBehavior {
        func started(_ context: borrowing Context<Int>) async throws { try await context.sleep(for: .seconds(3)) }

        func receive(_ message: consuming Int, _ context: borrowing Context<Int>) async {}

        func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) async throws {
            try await context.sleep(for: .seconds(3))
        }
    }

    @Test("a snapshot shows for how long a hook has awaited", arguments: [ActorSnapshot.State.starting, .ending])
    func snapshotOfHook(_ state: ActorSnapshot.State) async throws {
        let actor = try world.system.spawn("busy") { SlowHooks() }
        if state == .ending {
            run(until: 4)
            actor.stop()
        }
        run(until: state == .ending ? 6 : 2)
        world.scheduler.release()
        let busy = try #require(await world.system.snapshot()["/busy"])
        #expect(busy.state == state)
        #expect(busy.details?.waitTime == .seconds(2))
        actor.kill()
        await world.shutdown()
    }

    @Test("a long wait is logged once, if it delays mail", .proves("observe-10"), arguments: Way.waiting)
    func log(_ way: Way) async throws {
        let lines = Journal<String>()
        world.system.onLog(from: .warning) { lines.note($0.text) }
        let actor = try spawn(way)
        for seconds in [9, 9, 100] { actor.send(.job(.seconds(seconds))) }
        run(until: 30)
        #expect(lines.entries == [])
        actor.send(.note("waits"))
        run(until: 118)
        #expect(lines.entries == ["/busy has been busy with one message for 20 s, and has 1 in its mailbox"])
        #expect(world.system.timers.all.isEmpty)
        await world.shutdown()
    }

    @Test("system mail leaves no nodes in a waiting actor's mailbox", .proves("worker-8"), arguments: Way.waiting)
    func systemMail(_ way: Way) async throws {
        let actor = try spawn(way)
        actor.send(.job(.seconds(60)))
        world.settle()
        let before = actor.cell.header.pointee.nodes.count { _ in true }
        for _ in 0..<100 { ActorHandle(actor).watch { _ in }() }
        world.settle()
        #expect(actor.cell.header.pointee.nodes.count { _ in true } == before)
        actor.kill()
        await world.shutdown()
    }

    @Test("a handler that is resumed often leaves no nodes in its mailbox", .proves("worker-8"))
    func resumptions() async throws {
        let counts = Journal<Int>()
        try world.system.spawn { AsyncPuppet() }.act { context in
            for _ in 0..<1000 { await Task.yield() }
            counts.note(context.header.pointee.nodes.count { _ in true })
        }
        world.settle()
        #expect(try #require(counts.entries.first) < 5)
        await world.shutdown()
    }
}
