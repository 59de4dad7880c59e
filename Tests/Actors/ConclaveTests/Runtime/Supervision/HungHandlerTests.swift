import ConclaveTestSupport
import Dispatch
import Synchronization
import Testing

@testable import Conclave

/// Handlers and hooks that do not return. Their actor continues without them after its shutdown time.
@Suite(.admitted(.alone), .timeLimit(.minutes(3))) struct HungHandlerTests {
    /// The handler or hook that hangs.
    enum Place: CaseIterable {
        case receive, batchEnded, blocking, stopping, restart, ownThread
    }

    private static let short = Shutdown.timeout(.milliseconds(300))

    /// Starts an actor that hangs there once, after `provoke`.
    private static func spawnCulprit(
        _ place: Place,
        _ hang: Hang,
        _ context: borrowing Context<Never>
    ) throws -> ActorRef<Puppet.Message> {
        let options = SpawnOptions(
            restart: .permanent,
            shutdown: short,
            runsOn: place == .ownThread ? .ownThread : .workers
        )
        return try context.spawn("culprit", options: options) {
            Puppet(
                starting: { _ in if place == .restart { hang.hangIfReady() } },
                batchEnding: { _ in if place == .batchEnded { hang.hangIfReady() } },
                stopping: { _, _ in if place == .stopping { hang.hangIfReady() } }
            )
        }
    }

    private static func provoke(_ place: Place, _ culprit: ActorRef<Puppet.Message>, _ hang: Hang) async {
        hang.getReady()
        switch place {
        case .receive, .ownThread: culprit.act { _ in hang.hangIfReady() }
        case .batchEnded: culprit.act { _ in }
        case .blocking: culprit.act { context in try context.blocking { hang.hangIfReady() } }
        case .restart: culprit.act { _ in throw Planned() }
        case .stopping: return  // hangs when the actor is stopped
        }
        _ = await hang.begun.first(1)
    }

    @Test("a group restart continues without a child that hangs", .proves("stop-5"), arguments: Place.allCases)
    func groupRestart(_ place: Place) async throws {
        let strategies: [SupervisionStrategy] = [.oneForAll, .restForOne]
        let turn = (Place.allCases.firstIndex(of: place) ?? 0) % 2
        for strategy in testSize(quick: [strategies[turn]], full: strategies) {
            let system = ActorSystem("group", workers: 2, watchdog: place == .receive ? nil : .milliseconds(20))
            let overdue = overdueHandlers(of: system)
            let hang = Hang()
            let children = Journal<ActorRef<Puppet.Message>>()
            try system.spawn("group") {
                Supervisor(strategy: strategy, intensity: RestartIntensity(100, per: .seconds(60))) { context in
                    children.note(try context.spawn("first", options: .permanent) { Puppet() })
                    children.note(try Self.spawnCulprit(place, hang, context))
                }
            }
            let first = children.entries[0]
            let culprit = children.entries[1]
            await Self.provoke(place, culprit, hang)
            if place != .stopping { culprit.send(.note("kept")) }
            // A start has no time limit. It is abandoned only when the actor has to end.
            if place == .restart { culprit.kill() } else { first.act { _ in throw Planned() } }
            // The reference and the waiting messages are kept, and the state is new.
            #expect(try await culprit.ask(timeout: .seconds(20)) { .count($0) } == (place == .stopping ? 1 : 2))
            _ = try await first.ask { .count($0) }
            let found = await overdue.first(1)
            #expect(found.first?.actor == "/group/culprit")
            #expect(found.first?.messageType == Puppet.Message.self)
            #expect(found.first?.isAbandoned == true)
            hang.end()
            try await expectNothingLeft(of: system)
        }
    }

    @Test(
        "a kill ends an actor whose handler hangs",
        .proves("stop-5"),
        arguments: [RestartType.temporary, .permanent]
    )
    func kill(restart: RestartType) async throws {
        let system = ActorSystem("kill")
        let hang = Hang()
        let options = SpawnOptions(restart: restart, shutdown: .infinite)
        let actor = try system.spawn("culprit", options: options) { Puppet() }
        hang.getReady()
        actor.act { _ in hang.hangIfReady() }
        _ = await hang.begun.first(1)
        actor.kill()
        if restart == .permanent {
            #expect(try await actor.ask { .count($0) } == 1)
        } else {
            #expect(try ["killed", "noProcess"].contains("\(await actor.terminated())"))
            try system.spawn("culprit") { Puppet() }
        }
        hang.end()
        try await expectNothingLeft(of: system)
    }

    @Test("an abandoned handler has no effect", .proves("stop-6"))
    func lateEffects() async throws {
        let system = ActorSystem("late", workers: 2, restartIntensity: RestartIntensity(100, per: .seconds(60)))
        let journal = Journal<String>()
        let hang = Hang()
        let done = Journal<Int>()
        let other = try system.spawn("other") { Puppet(journal) }
        let actor = try system.spawn("culprit", options: .permanent) { Culprit(hang: hang, other: other, done: done) }
        hang.getReady()
        async let late = askFailure { try await actor.ask(timeout: .seconds(60)) { .hang($0) } }
        _ = await hang.begun.first(1)
        actor.kill()
        #expect(try await actor.ask { .total($0) } == 0)
        hang.end()
        _ = await done.first(1)
        #expect(await late == "stopped(killed)")
        // Its messages would have arrived before this.
        try await other.settle()
        #expect(journal.entries == [])
        #expect(try await actor.ask { .total($0) } == 0)
        #expect(system.registry.names == [])
        try await waitUntil { system.liveTimerCount == 0 }
        try await expectNothingLeft(of: system)
    }

    @Test("an abandoned handler cannot change channels, topics, groups or other actors")
    func lateCalls() async throws {
        let system = ActorSystem("late", workers: 2)
        let hang = Hang()
        let done = Journal<Int>()
        let published = Journal<Int>()
        let channel = Channel<Int>(capacity: 1)
        let topic = Topic<Int>()
        topic.observe { published.note($0) }
        let other = try system.spawn("other") { Puppet() }
        try system.registry.register("other", other)
        let group = Group<Puppet.Message>()
        let agent = Agent(0, in: system)
        group.join(other)
        topic.subscribe(other) { _ in nil }
        let actor = try system.spawn("culprit") { Puppet() }
        hang.getReady()
        actor.act { context in
            hang.hangIfReady()
            _ = channel.trySend(1)
            channel.close()
            topic.publish(1)
            context.system.registry.unregister("other")
            context.system.stop(other)
            group.leave(other)
            topic.unsubscribe(other)
            agent.stop()
            done.note(1)
        }
        _ = await hang.begun.first(1)
        actor.kill()
        _ = try await actor.terminated()
        hang.end()
        _ = await done.first(1)
        try await other.settle()
        #expect(channel.count == 0 && !channel.isClosed && published.entries.isEmpty)
        #expect(system.registry.names == ["other"])
        #expect(group.members == [other] && topic.subscriberCount == 2)
        #expect(await agent.settled())
        await system.shutdown()
    }

    @Test("an actor woken by abandoned code runs while that code still hangs")
    func lateWake() async throws {
        let system = ActorSystem("wake", workers: 1)
        // A worker that always has work of its own does not steal.
        @Sendable func stayBusy(_ context: borrowing Context<Puppet.Message>) { context.myself.act(stayBusy) }
        let hangs = [Hang(), Hang()]
        let actor = try system.spawn { Puppet() }
        let other = try system.spawn { Puppet() }
        let failed = Journal<Int>()
        for hang in hangs { hang.getReady() }
        // The handler drops the token of this ask, which wakes the asker.
        other.act { context in
            let request: (Reply<Int>) -> Puppet.Message = { reply in
                let token = Guarded(Optional(reply))
                return .act { _ in
                    hangs[0].hangIfReady()
                    _ = token.withLock { $0.take() }
                    hangs[1].hangIfReady()
                }
            }
            context.ask(actor, timeout: .seconds(600), { request($0) }, { _ in .act { _ in failed.note(1) } })
        }
        try #require(await hangs[0].begun.first(1, within: 60).count == 1)
        actor.kill()
        _ = try await actor.terminated()
        try system.spawn { Puppet() }.act(stayBusy)
        hangs[0].end()
        try #require(await hangs[1].begun.first(1, within: 60).count == 1)
        #expect(await failed.first(1, within: 60) == [1])
        hangs[1].end()
        try await expectNothingLeft(of: system)
    }

    @Test("only a timer's own actor can cancel it")
    func foreignTimer() async throws {
        let system = ActorSystem("timers")
        let owner = try system.spawn { Puppet() }
        let other = try system.spawn { Puppet() }
        owner.act { context in
            let timer = context.after(.seconds(600), send: .note(""))
            other.act { $0.cancel(timer) }
        }
        try await owner.settle()
        try await other.settle()
        #expect(system.liveTimerCount > 0)
        await system.shutdown()
    }

    @Test("a kill that is queued behind a restart ends a start that hangs")
    func killBehindRestart() async throws {
        let system = ActorSystem("queued", workers: 1, failureOutput: .none)
        let hang = Hang()
        let overdue = overdueHandlers(of: system)
        // The warning is published after the parent has ordered the restart, before the only worker can run it.
        let children = Journal<ActorRef<Puppet.Message>>()
        system.onEvent { if case .restartsNearlyUsedUp = $0 { children.entries[0].kill() } }
        try system.spawn("parent") {
            Supervisor(intensity: RestartIntensity(1, per: .seconds(60))) { context in
                children.note(try Self.spawnCulprit(.restart, hang, context))
            }
        }
        hang.getReady()
        children.entries[0].act { _ in throw Planned() }
        #expect(await overdue.first(1).first?.actor == "/parent/culprit")
        hang.end()
        await system.shutdown()
    }

    @Test("a handler that calls its context in a loop is abandoned as well", .proves("stop-5"))
    func busyHandler() async throws {
        let system = ActorSystem("busy", workers: 2, restartIntensity: RestartIntensity(100, per: .seconds(60)))
        let other = try system.spawn("other") { Puppet() }
        // The culprit may be linked to this actor when it is killed.
        other.act { $0.trapExits { _ in .note("") } }
        let actor = try system.spawn("culprit", options: .permanent) { Puppet() }
        for _ in 0..<5 {
            let begun = Journal<Int>()
            let isOver = Flag()
            let busy: Puppet.Act = { context in
                begun.note(1)
                while !isOver.value.load(ordering: .relaxed) {
                    context.cancel(context.after(.seconds(60), send: .note("")))
                    context.demonitor(context.monitor(other) { _ in .note("") })
                    context.link(other)
                    context.unlink(other)
                    context.receiveTimeout(after: .seconds(60)) { .note("") }
                    other.send(.note(""))
                }
            }
            actor.act(busy)
            _ = await begun.first(1)
            actor.kill()
            let count = await askFailure { try await actor.ask(timeout: .seconds(20)) { .count($0) } }
            isOver.value.store(true, ordering: .relaxed)
            #expect(count == "answered: 1")
        }
        try await other.settle()
        try await expectNothingLeft(of: system)
    }

    /// A sender may stall for any time between reading the address of the mailbox and using it.
    @Test("a mailbox stays usable, however many handlers are abandoned")
    func stableMailbox() async throws {
        let world = SteppedWorld(restartIntensity: RestartIntensity(1000, per: .seconds(1)))
        let gate = AsyncGate()
        let ended = Journal<Int>()
        let actor = try world.system.spawn(options: .permanent) { AsyncPuppet() }
        let header = actor.cell.header
        for _ in 0..<100 {
            actor.act { _ in
                await gate.wait()
                ended.note(1)
            }
            world.settle()
            actor.kill()
            world.settle()
        }
        #expect(world.system.counts.restarts == 100)
        gate.open()
        world.settle()
        #expect(ended.entries.count == 100)
        header.post(.stop)
        world.settle()
        #expect(world.system.counts.restarts == 101)
        await world.shutdown()
    }

    @Test("the asks of an abandoned handler do not wake the next incarnation")
    func lateAsk() async throws {
        let world = SteppedWorld()
        let gate = AsyncGate()
        let done = Journal<Int>()
        let other = try world.system.spawn { Puppet() }
        let actor = try world.system.spawn(options: .permanent) { AsyncPuppet() }
        actor.act { context in
            await gate.wait()
            context.ask(other, { .count($0) }, { _ in .act { _ in } })
            done.note(1)
        }
        world.settle()
        actor.kill()
        world.settle()
        gate.open()
        world.scheduler.step()
        #expect(done.entries == [1])
        #expect(!world.scheduler.step())
        await world.shutdown()
    }

    @Test(
        "a system shuts down although actors hang",
        .proves("stop-13"),
        arguments: [Shutdown.brutalKill, short, .infinite]
    )
    func shutdown(_ shutdown: Shutdown) async throws {
        let system = ActorSystem("stubborn", workers: 2)
        let hangs = (0..<4).map { _ in Hang() }
        let stopped = Journal<String>()
        try system.spawn("first") { Puppet(stopping: { _, _ in stopped.note("first") }) }
        for (number, hang) in hangs.enumerated() {
            let options = SpawnOptions(shutdown: shutdown, runsOn: number == 3 ? .ownThread : .workers)
            hang.getReady()
            let actor = try system.spawn(options: options) {
                Puppet(starting: { context in
                    try context.spawn("child") { Puppet(stopping: { _, _ in stopped.note("child") }) }
                })
            }
            actor.act { _ in hang.hangIfReady() }
            _ = await hang.begun.first(1)
        }
        await system.shutdown(within: shutdown == .infinite ? .zero : nil)
        // The other actors have stopped as usual, unless the system's time limit was over.
        #expect(stopped.entries.last == (shutdown == .infinite ? nil : "first"))
        #expect(system.root == nil)
        #expect(system.threadCount == hangs.count)
        // The memory is released with the threads.
        #expect(system.liveCellCount > 0)
        for hang in hangs { hang.end() }
        try await waitUntil { system.threadCount == 0 && system.liveCellCount == 0 }
    }

    @Test("a start that hangs fails when the system is shut down", .proves("stop-13"), arguments: [false, true])
    func firstStart(byActor: Bool) async throws {
        let system = ActorSystem("start", workers: 2)
        let hang = Hang()
        hang.getReady()
        let outcome = Journal<String>()
        let make: @Sendable () -> Puppet = { Puppet(starting: { _ in hang.hangIfReady() }) }
        if byActor {
            try system.spawn("parent", options: SpawnOptions(shutdown: Self.short)) { Puppet() }.act { context in
                do { try context.spawn("culprit") { make() } } catch { outcome.note("\(error)") }
            }
        } else {
            Task {
                await onOwnThread {
                    let options = SpawnOptions(shutdown: Self.short)
                    do { try system.spawn("culprit", options: options) { make() } } catch { outcome.note("\(error)") }
                }
            }
        }
        _ = await hang.begun.first(1)
        await system.shutdown()
        #expect(outcome.entries == [])
        hang.end()
        #expect(await outcome.first(1) == ["\(SpawnError.parentStopping)"])
        try await waitUntil { system.threadCount == 0 && system.liveCellCount == 0 }
    }

    @Test(
        "an asynchronous handler that ignores its cancellation is abandoned",
        .proves("stop-5"),
        arguments: [false, true]
    )
    func asynchronous(blocks: Bool) async throws {
        let system = ActorSystem("async", workers: 2)
        let overdue = overdueHandlers(of: system)
        let hang = Hang()
        let gate = AsyncGate()
        let begun = Journal<Int>()
        let other = Journal<String>()
        let witness = try system.spawn { Puppet(other) }
        let children = Journal<ActorRef<AsyncPuppet.Message>>()
        let siblings = Journal<ActorRef<Puppet.Message>>()
        try system.spawn("group") {
            Supervisor(strategy: .oneForAll) { context in
                siblings.note(try context.spawn("sibling", options: .permanent) { Puppet() })
                let options = SpawnOptions(restart: .permanent, shutdown: Self.short)
                children.note(try context.spawn("culprit", options: options) { AsyncPuppet() })
            }
        }
        let culprit = children.entries[0]
        hang.getReady()
        culprit.act { _ in
            begun.note(1)
            if blocks { hang.hangIfReady() } else { await gate.wait() }
            witness.send(.note("late"))
            begun.note(2)
        }
        _ = await begun.first(1)
        if blocks { _ = await hang.begun.first(1) }
        siblings.entries[0].act { _ in throw Planned() }
        #expect(try await culprit.ask(timeout: .seconds(20)) { .count($0) } == 1)
        #expect(await overdue.first(1).first?.actor == "/group/culprit")
        hang.end()
        gate.open()
        #expect(await begun.first(2) == [1, 2])
        try await witness.settle()
        #expect(other.entries == [])
        try await expectNothingLeft(of: system)
    }

    @Test("an agent continues without an action that hangs", .proves("stop-6"), arguments: [false, true])
    func agent(blocking: Bool) async throws {
        let system = ActorSystem("agent", workers: 2, restartIntensity: RestartIntensity(100, per: .seconds(60)))
        let options = SpawnOptions(restart: .permanent, shutdown: Self.short)
        let agent = try Agent(0, in: system, name: "agent", options: options)
        let other = Agent(0, in: system)
        let hang = Hang()
        let done = Journal<Int>()
        hang.getReady()
        let action: @Sendable (inout Int) throws -> Void = { value in
            other.send { $0 += 1 }
            hang.hangIfReady()
            value = 100
            done.note(1)
            throw Planned()
        }
        if blocking { agent.sendBlocking(action) } else { agent.send(action) }
        _ = await hang.begun.first(1)
        agent.ref?.kill()
        agent.send { $0 += 1 }
        #expect(try await agent.get(timeout: .seconds(20)) == 1)
        hang.end()
        _ = await done.first(1)
        #expect(try await agent.get() == 1)
        #expect(agent.failure == nil)
        #expect(try await other.get() == 0)
        try await expectNothingLeft(of: system)
    }

    @Test("an abandoned error handler does not consume the restarted agent's actions")
    func agentErrorHandler() async throws {
        let system = ActorSystem("agent", workers: 2)
        let inHandler = Hang()
        let inAction = Hang()
        for hang in [inHandler, inAction] { hang.getReady() }
        let mode = AgentErrorMode<Int>.continue { _, _ in inHandler.hangIfReady() }
        let agent = try Agent(0, in: system, name: "agent", options: .permanent, rules: AgentRules(onError: mode))
        let actor = try #require(agent.ref)
        agent.sendBlocking { _ in throw Planned() }
        try #require(await inHandler.begun.first(1, within: 60).count == 1)
        let hung = actor.cell.incarnation
        actor.kill()
        agent.sendBlocking { _ in inAction.hangIfReady() }
        agent.send { $0 += 1 }
        try #require(await inAction.begun.first(1, within: 60).count == 1)
        weak var abandoned: AbandonedCode?
        abandoned = hung.pointee.abandoned
        try #require(abandoned != nil)
        inHandler.end()
        try await waitUntil { abandoned == nil }
        inAction.end()
        #expect(try await agent.get(timeout: .seconds(60)) == 1)
        try await expectNothingLeft(of: system)
    }

    @Test("abandoned handlers keep a limited number of threads; beyond it a parent waits", .proves("stop-7"))
    func limit() async {
        await #expect(processExitsWith: .success) {
            let system = ActorSystem("limit", workers: 2)
            let overdue = overdueHandlers(of: system)
            let count = DispatchScheduler.abandonedLimit + 1
            let hangs = (0..<count).map { _ in Hang() }
            let actors = try hangs.map { hang in
                hang.getReady()
                let actor = try system.spawn(options: SpawnOptions(runsOn: .ownThread)) { Puppet() }
                actor.act { _ in hang.hangIfReady() }
                return actor
            }
            for hang in hangs { _ = await hang.begun.first(1) }
            for actor in actors { actor.kill() }
            let found = await overdue.first(count, within: 60)
            #expect(found.count { $0.isAbandoned } == count - 1)
            for hang in hangs { hang.end() }
            for actor in actors { _ = try await actor.terminated() }
            try await expectNothingLeft(of: system)
        }
    }
}

private final class Flag: Sendable {
    let value = Atomic<Bool>(false)
}

/// Holds a thread as long as the test needs.
private final class Hang: Sendable {
    let begun = Journal<Int>()
    private let isReady = Atomic<Bool>(false)
    private let gate = DispatchSemaphore(value: 0)

    func getReady() { isReady.store(true, ordering: .relaxed) }

    /// Blocks until `end`, the first time after `getReady`.
    func hangIfReady() {
        guard isReady.exchange(false, ordering: .relaxed) else { return }
        begun.note(1)
        gate.wait()
    }

    func end() { gate.signal() }
}

/// After it returns, tries everything that a handler can do.
private struct Culprit: Behavior {
    enum Message: Sendable {
        case hang(Reply<Int>)
        case total(Reply<Int>)
        case late
    }
    let hang: Hang
    let other: ActorRef<Puppet.Message>
    let done: Journal<Int>
    var total = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch consume message {
        case .total(let reply): reply(total)
        case .late: total += 1000
        case .hang(let reply):
            total += 1
            hang.hangIfReady()
            defer { done.note(1) }
            total += 1
            other.send(.note("sent"))
            _ = other.offer(.note("offered"))
            other.kill()
            reply(total)
            context.myself.send(.late)
            context.after(.zero, send: .late)
            context.every(.milliseconds(1)) { .late }
            context.receiveTimeout(after: .milliseconds(1)) { .late }
            context.link(other)
            context.monitor(other) { _ in .late }
            context.ask(other, { .count($0) }, { _ in .late })
            try context.stash(.late)
            context.unstash()
            #expect(throws: SpawnError.parentStopping) { try context.spawn { Puppet() } }
            #expect(throws: SpawnError.parentStopping) { try context.system.spawn { Puppet() } }
            #expect(throws: RegistryError.ended) { try context.register("late") }
            throw Planned()
        }
    }
}

private func overdueHandlers(of system: ActorSystem) -> Journal<OverdueHandler> {
    let found = Journal<OverdueHandler>()
    system.onEvent { event in if case .handlerOverdue(let handler) = event { found.note(handler) } }
    return found
}

/// Shuts down a system whose handlers have all returned.
private func expectNothingLeft(of system: ActorSystem) async throws {
    await system.shutdown()
    try await waitUntil { system.threadCount == 0 && system.liveTimerCount == 0 }
}
