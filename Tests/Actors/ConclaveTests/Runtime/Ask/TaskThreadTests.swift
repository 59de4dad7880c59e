import ConclaveTestSupport
import Dispatch
import Synchronization
import Testing

@testable import Conclave

/// Asks of tasks on Swift's global executor, which lend their thread to an actor with `borrowsTaskThreads`.
@Suite(
    .admitted(.alone),
    .timeLimit(.minutes(2)),
    .enabled(if: ActorSystem.processorCount > 1, "this machine has one processor")
)
struct TaskThreadTests {
    /// Whether the actor answers on the thread of the calling task.
    private nonisolated(nonsending) static func isInline(_ actor: ActorRef<Puppet.Message>) async throws -> Bool {
        try await actor.ask { reply in .act { _ in reply(withUnsafeCurrentTask { $0 != nil }) } }
    }

    /// Asks until the actor answers on the calling task's thread. Returns false if it does not in 200 attempts. One
    /// attempt is not enough: the thread's earlier loans may have used up its time.
    private nonisolated(nonsending) static func borrows(_ actor: ActorRef<Puppet.Message>) async throws -> Bool {
        for _ in 0..<200 {
            // A worker that has answered may still have the actor, and would then take each further ask too.
            try await waitUntil { actor.cell.tail.load(ordering: .acquiring) == CellHeader.idle }
            if try await isInline(actor) { return true }
        }
        return false
    }

    @Test("an actor that declares short handlers runs on the thread of a task that asks it", .proves("task-5"))
    func inline() async throws {
        let system = ActorSystem("inline")
        var options = SpawnOptions()
        options.borrowsTaskThreads = true
        let actor = try system.spawn(options: options) { Puppet() }
        let other = try system.spawn { Puppet() }
        #expect(try await !Self.borrows(other))
        #expect(try await Self.borrows(actor))
        await system.shutdown()
        #expect(system.threadCount == 0)
        #expect(system.liveTimerCount == 0)
    }

    @Test("no actor runs on the main thread, a Swift actor's or that of an immediate task", .proves("task-7"))
    func elsewhere() async throws {
        let system = ActorSystem("elsewhere", borrowsTaskThreads: true)
        let actor = try system.spawn { Puppet() }
        #expect(try await Self.borrows(actor))
        #expect(try await !Self.onMainActor(actor))
        #expect(try await !Native().isInline(actor))
        if #available(macOS 26, *) {
            #expect(try await Task.immediate { try await !Self.isInline(actor) }.value)
        }
        await system.shutdown()
    }

    @MainActor private static func onMainActor(_ actor: ActorRef<Puppet.Message>) async throws -> Bool {
        try await isInline(actor)
    }

    private actor Native {
        func isInline(_ actor: ActorRef<Puppet.Message>) async throws -> Bool {
            try await TaskThreadTests.isInline(actor)
        }
    }

    @Test("no actor runs on the thread of a background task", .proves("task-7"))
    func background() async throws {
        let system = ActorSystem("background", borrowsTaskThreads: true)
        let actor = try system.spawn { Puppet() }
        #expect(try await Self.borrows(actor))
        let places = Journal<Bool>()
        // Awaiting the task's value would raise its priority.
        for _ in 0..<20 {
            Task.detached(priority: .background) { places.note(try await Self.isInline(actor)) }
        }
        #expect(await places.first(20).allSatisfy { !$0 })
        await system.shutdown()
    }

    @Test("a task that asks in a loop is suspended after the time of a batch", .proves("task-4"))
    func loop() async throws {
        let system = ActorSystem("loop", borrowsTaskThreads: true)
        let actor = try system.spawn { Puppet() }
        #expect(try await Self.borrows(actor))
        var asks = 0
        while asks < 100_000, try await Self.isInline(actor) { asks += 1 }
        #expect(asks < 100_000)
        await system.shutdown()
    }

    @Test("with trap isolation, an instrument or the option off, no task lends its thread")
    func forbidden() async throws {
        struct Nothing: ActorInstrument {}
        var systems = [
            ActorSystem("own threads", borrowsTaskThreads: false),
            ActorSystem("instrument", instrument: Nothing(), borrowsTaskThreads: true),
        ]
        // Other platforms isolate no traps.
        #if os(Linux)
            systems.append(ActorSystem("traps", trapIsolation: .upTo(1), borrowsTaskThreads: true))
        #endif
        for system in systems {
            let actor = try system.spawn { Puppet() }
            #expect(try await !Self.borrows(actor), "\(system.name)")
            await system.shutdown()
        }
    }

    @Test("an actor that declares that it blocks never runs on a task's thread again", .proves("task-8"))
    func declared() async throws {
        let system = ActorSystem("declared", borrowsTaskThreads: true)
        let own = try system.spawn(options: SpawnOptions(runsOn: .ownThread)) { Puppet() }
        #expect(try await !Self.borrows(own))
        let actor = try system.spawn { Puppet() }
        #expect(try await Self.borrows(actor))
        actor.act { try $0.blocking {} }
        #expect(try await !Self.borrows(actor))
        await system.shutdown()
    }

    @Test(
        "a child that a group restart starts again keeps its declaration",
        .proves("task-8"),
        arguments: [false, true]
    )
    func groupRestart(blocks: Bool) async throws {
        let system = ActorSystem("group", borrowsTaskThreads: blocks)
        let starts = Journal<ActorRef<Puppet.Message>>()
        let siblings = Journal<ActorRef<Puppet.Message>>()
        try system.spawn("group") {
            Supervisor(strategy: .oneForAll) { context in
                siblings.note(try context.spawn(options: .permanent) { Puppet() })
                var options = SpawnOptions.transient
                options.borrowsTaskThreads = true
                try context.spawn(options: options) { Puppet(starting: { starts.note($0.myself) }) }
            }
        }
        let first = starts.entries[0]
        if blocks { first.act { try $0.blocking {} } }
        first.act { $0.stop() }
        _ = try await first.terminated()
        siblings.entries[0].act { _ in throw Planned() }
        let second = await starts.first(2)[1]
        #expect(second != first)
        let borrows = try await Self.borrows(second)
        #expect(borrows != blocks)
        await system.shutdown()
    }

    @Test("a failed agent that is restarted runs the held actions on its workers")
    func agent() async throws {
        let system = ActorSystem("agent", failureOutput: .none, borrowsTaskThreads: true)
        let agent = Agent(0, in: system)
        let places = Journal<Bool>()
        for round in 1...20 {
            agent.send { _ in throw Planned() }
            #expect(await !agent.settled())
            for _ in 0..<3 { agent.send { _ in places.note(withUnsafeCurrentTask { $0 != nil }) } }
            try await agent.restart(with: round)
            #expect(try await agent.get() == round)
        }
        #expect(places.entries == [Bool](repeating: false, count: 60))
        await system.shutdown()
    }

    @Test("a handler that blocks a task's thread is reported, and others continue", .proves("task-8"))
    func blocked() async throws {
        let system = ActorSystem("blocked", watchdog: .milliseconds(20), borrowsTaskThreads: true)
        let events = Journal<BlockedWorker>()
        system.onEvent { if case .workerBlocked(let worker) = $0 { events.note(worker) } }
        let actor = try system.spawn("culprit") { Puppet() }
        let other = try system.spawn { Puppet() }
        let gate = DispatchSemaphore(value: 0)
        #expect(try await Self.borrows(actor))
        #expect(try await Self.borrows(other))
        let blocked = Task {
            // A worker takes an ask whenever this thread has used up its time slice.
            var wasInline = false
            while !wasInline, try await Self.borrows(actor) {
                wasInline = try await actor.ask { reply in
                    .act { _ in
                        guard withUnsafeCurrentTask(body: { $0 != nil }) else { return reply(false) }
                        other.act { _ in gate.signal() }
                        for _ in 0..<2 { gate.wait() }
                        reply(true)
                    }
                }
            }
            return wasInline
        }
        let reports = await events.first(1)
        #expect(reports.map(\.actor) == ["/culprit"])
        #expect(reports.first?.isReplaced == false)
        // The last free thread of Swift's executor is never lent, so this task and others continue.
        try await other.settle()
        gate.signal()
        #expect(try await blocked.value)
        await system.shutdown()
    }

    @Test("one message is handled for each loan, and the workers handle the rest", .proves("task-5"))
    func oneMessage() async throws {
        let system = ActorSystem("one", borrowsTaskThreads: true)
        let actor = try system.spawn { Puppet() }
        #expect(try await Self.borrows(actor))
        let places = Journal<Bool>()
        try await actor.ask { reply in
            .act { context in
                for _ in 0..<3 { context.myself.act { _ in places.note(withUnsafeCurrentTask { $0 != nil }) } }
                reply()
            }
        }
        #expect(await places.first(3) == [false, false, false])
        await system.shutdown()
    }

    @Test("every failure of an ask reaches a task that lends its thread", .proves("task-5"))
    func failures() async throws {
        let system = ActorSystem(
            "failures",
            restartIntensity: RestartIntensity(10, per: .seconds(5)),
            borrowsTaskThreads: true
        )
        let temporary = try system.spawn { Puppet() }
        let permanent = try system.spawn(options: .permanent) { Puppet() }
        for actor in [temporary, permanent] { #expect(try await Self.borrows(actor)) }
        #expect(await askFailure { try await permanent.ask { .drop($0) } } == "unanswered")
        #expect(await askFailure { try await permanent.ask { .fail($0) } } == "restarted(failed(Planned()))")
        #expect(await askFailure { try await permanent.ask(timeout: .milliseconds(1)) { .keep($0) } } == "timeout")
        #expect(await askFailure { try await temporary.ask { .fail($0) } } == "stopped(failed(Planned()))")
        #expect(await askFailure { try await temporary.ask { .count($0) } } == "stopped(failed(Planned()))")
        #expect(system.liveTimerCount == 0)
        await system.shutdown()
    }

    @Test("a killed actor is taken away from a task's thread that its handler keeps", .proves("task-8"))
    func killed() async throws {
        let system = ActorSystem("killed", watchdog: nil, borrowsTaskThreads: true)
        let actor = try system.spawn(options: .permanent) { Puppet() }
        #expect(try await Self.borrows(actor))
        let gate = DispatchSemaphore(value: 0)
        let begun = Journal<Int>()
        let journal = Journal<String>()
        let witness = try system.spawn { Puppet(journal) }
        let asker = Task {
            await askFailure {
                try await actor.ask { (reply: Reply<Int>) in
                    .act { _ in
                        begun.note(1)
                        gate.wait()
                        witness.send(.note("abandoned"))
                        reply(1)
                    }
                }
            }
        }
        _ = await begun.first(1)
        actor.kill()
        // The new incarnation answers while the old handler still hangs.
        try await actor.settle()
        gate.signal()
        #expect(await asker.value != "answered: 1")
        // The thread delivers messages again.
        try await witness.settle()
        #expect(journal.entries == [])
        await system.shutdown()
    }
}

@Suite(.admitted(.alone)) struct LoanTests {
    @Test("each loan is reported once, as soon as it is over its limit")
    func reports() {
        var detector = LoanDetector()
        // A loan that began 90 ns after the check was scheduled is found at the next one.
        #expect(detector.check([1: 90], limit: 100, now: 100) == ([], 90))
        #expect(detector.check([1: 90, 2: 150], limit: 100, now: 190) == ([1], 60))
        #expect(detector.check([1: 90, 2: 150], limit: 100, now: 250) == ([2], nil))
        #expect(detector.check([1: 90, 2: 240], limit: 100, now: 340) == ([2], nil))
        #expect(detector.check([:], limit: 100, now: 400) == ([], nil))
    }

    @Test("a series of loans ends after the time of a batch or a pause")
    func series() {
        let limit = BatchLimit.nanoseconds
        let first = LoanSeries.none.adding(from: 10 * limit, to: 10 * limit + 1)
        #expect(!first.isOver)
        let second = first.adding(from: 11 * limit, to: 11 * limit + 1)
        #expect(second.isOver)
        #expect(!second.adding(from: 13 * limit, to: 13 * limit + 1).isOver)
    }
}
