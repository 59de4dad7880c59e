import Conclave
import ConclaveTestSupport
import Testing

/// Handlers that check for cancellation, but are never suspended.
@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct BusyHandlerTests {
    enum Cause: CaseIterable { case stop, parent, link, overflow }

    private struct Loader: AsyncBehavior {
        let load: @Sendable (ActorRef<Void>) throws -> Void
        let journal: Journal<String>

        mutating func started(_ context: borrowing Context<Void>) async throws { try load(context.myself) }
        mutating func receive(_ message: consuming Void, _ context: borrowing Context<Void>) async {}
        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Void>) { journal.note("stopping") }
    }

    private let system = ActorSystem("busy", workers: 2, failureOutput: .none)
    private let journal = Journal<String>()

    private func compute(seconds: Double = 30) throws {
        journal.note("computes")
        let end = ContinuousClock.now + .seconds(seconds)
        while .now < end { if Task.isCancelled { throw Planned() } }
        journal.note("finished")
    }

    @Test(
        "a handler that computes is cancelled, and stopping runs",
        .proves("shape-6", "shape-14"),
        arguments: Cause.allCases,
        [ActorThreads.workers, .ownThread]
    )
    func handler(cause: Cause, threads: ActorThreads) async throws {
        var options = SpawnOptions(shutdown: .infinite, runsOn: threads, mailbox: .bounded(1, overflow: .fail))
        if cause == .stop || cause == .parent { options.onStop = .cancelHandler }
        let actor = try system.spawn(options: options) { AsyncPuppet(journal) }
        actor.act { _ in try compute() }
        _ = await journal.first(1)
        actor.act { _ in journal.note("next message") }
        var reason = "shutdown"
        switch cause {
        case .stop: actor.stop()
        case .parent: system.stop(actor)
        case .link:
            try system.spawn { Puppet(starting: { $0.link(actor) }) }.act { _ in throw Planned() }
            reason = "failed"
        case .overflow:
            actor.act { _ in }
            reason = "failed"
        }
        #expect(await journal.first(2).map { $0.prefix { $0 != "(" } } == ["computes", reason[...]])
        await system.shutdown()
    }

    @Test("a handler that computes for its whole time is cancelled", .proves("shape-6"), arguments: [false, true])
    func overdue(byParent: Bool) async throws {
        let options = SpawnOptions(shutdown: .timeout(.seconds(1)))
        let actor = try system.spawn(options: options) { AsyncPuppet(journal) }
        let gate = AsyncGate()
        let begun = Journal<Void>()
        actor.act { _ in
            begun.note(())
            await gate.wait()
        }
        _ = await begun.first(1)
        actor.act { _ in try compute() }
        actor.act { _ in journal.note("next message") }
        if byParent { system.stop(actor) } else { actor.stop() }
        gate.open()
        _ = try await actor.terminated()
        #expect(journal.entries.filter { $0 != "batch" } == ["computes", "shutdown"])
        await system.shutdown()
    }

    @Test("a stop cancels a child task whose job is ahead of it", .proves("shape-6"))
    func childTask() async throws {
        let actor = try system.spawn(options: .cancelling) { AsyncPuppet(journal) }
        actor.act { _ in
            async let child: Void = compute()
            actor.stop()
            try await child
        }
        #expect(await journal.first(2) == ["computes", "shutdown"])
        await system.shutdown()
    }

    @Test("a stop cancels a started hook that computes, and stopping does not run", .proves("shape-6", "shape-11"))
    func started() async throws {
        let starts = Counter()
        let load: @Sendable (ActorRef<Void>) throws -> Void = { myself in
            starts.up()
            guard starts.value <= 2 else { return journal.note("started") }
            myself.stop()
            try compute()
        }
        let options = SpawnOptions(restart: .permanent, onStop: .cancelHandler)
        try system.spawn(options: options) { Loader(load: load, journal: journal) }
        #expect(await journal.first(3) == ["computes", "computes", "started"])
        #expect(system.counts.failures == 0)
        await system.shutdown()
    }

    @Test("a handler that may finish is not cancelled while it computes", .proves("shape-6"))
    func finishes() async throws {
        let actor = try system.spawn(options: SpawnOptions(shutdown: .infinite)) { AsyncPuppet() }
        actor.act { _ in
            system.stop(actor)
            try compute(seconds: 0.2)
        }
        #expect(await journal.first(2) == ["computes", "finished"])
        await system.shutdown()
    }

    @Test("a monitor and a kill that wait behind a cancelled handler still count", arguments: [false, true])
    func waitingMail(kills: Bool) async throws {
        let actor = try system.spawn(options: .cancelling) { AsyncPuppet() }
        actor.act { _ in
            defer { if kills { actor.kill() } }
            try compute()
        }
        _ = await journal.first(1)
        try system.spawn { Puppet(journal, starting: { $0.monitor(actor) { .note("\($0)") } }) }
        actor.stop()
        #expect(await journal.first(2) == ["computes", kills ? "killed" : "shutdown"])
        await system.shutdown()
    }
}
