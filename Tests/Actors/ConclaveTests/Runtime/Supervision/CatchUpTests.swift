import ConclaveTestSupport
import Testing

@testable import Conclave

/// Takes its time for each number, and passes it on.
struct Stage: AsyncBehavior, Sendable {
    var milliseconds = 0
    var starting: @Sendable (borrowing Context<Int>) throws -> Void = { _ in }
    var stopping: @Sendable () -> Void = {}
    var pass: @Sendable (Int, borrowing Context<Int>) throws -> Void = { _, _ in }

    func then(_ pass: @escaping @Sendable (Int, borrowing Context<Int>) throws -> Void) -> Stage {
        Stage(milliseconds: milliseconds, starting: starting, stopping: stopping, pass: pass)
    }

    func started(_ context: borrowing Context<Int>) throws { try starting(context) }

    func receive(_ number: Int, _ context: borrowing Context<Int>) async throws {
        if milliseconds > 0 { try await context.sleep(for: .milliseconds(milliseconds)) }
        try pass(number, context)
    }

    func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) { stopping() }
}

/// A shutdown first lets all actors work on.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct CatchUpTests {
    enum Way: CaseIterable { case send, topic, group, sequence }

    private struct Batcher: AsyncBehavior {
        let flush: @Sendable (Int) -> Void
        var numbers: [Int] = []

        mutating func receive(_ number: Int, _ context: borrowing Context<Int>) { numbers.append(number) }

        mutating func batchEnded(_ context: borrowing Context<Int>) async throws {
            try await context.sleep(for: .milliseconds(50))
            exchange(&numbers, with: []).forEach(flush)
        }
    }

    private let world = SteppedWorld()
    private let done = Journal<Int>()
    private let sinks = Journal<ActorRef<Int>>()

    /// Spawns a publisher with a backlog, and then the actor that gets its events.
    private func publish(_ count: Int, _ way: Way, milliseconds: Int, in system: ActorSystem) throws {
        let topic = Topic<Int>()
        let group = Group<Int>()
        let publisher = try system.spawn {
            Stage(milliseconds: milliseconds).then { number, _ in
                if way == .send { sinks.entries[0].send(number) }
                topic.publish(number)
                group.broadcast(number)
            }
        }
        let sink = try system.spawn {
            Stage(starting: { if way == .sequence { $0.subscribe(to: topic.events()) { $0 } } }).then { number, _ in
                done.note(number)
            }
        }
        sinks.note(sink)
        if way == .topic { topic.subscribe(sink) { $0 } }
        if way == .group { group.join(sink) }
        for number in 0..<count { publisher.send(number) }
    }

    private func timeOfShutdown(losing losses: SteppedWorld.Loss...) async -> Duration {
        let start = world.time.now
        if let loss = losses.first {
            await world.shutdown(takingUpTo: .seconds(30), losing: loss)
        } else {
            await world.shutdown(takingUpTo: .seconds(30))
        }
        return .nanoseconds(world.time.now - start)
    }

    @Test("a younger actor gets all that a backlog causes", .proves("stop-22"), arguments: Way.allCases, [1, 16])
    func youngerActor(way: Way, workers: Int) async throws {
        let system = ActorSystem("catch-up", workers: workers)
        try publish(500, way, milliseconds: 0, in: system)
        await system.shutdown()
        try await system.run()
        #expect(done.entries == Array(0..<500))
    }

    @Test(
        "run throws for what a backlog of more than 4 s causes",
        .proves("stop-17"),
        arguments: [Way.send, .topic, .group]
    )
    func longBacklog(way: Way) async throws {
        try publish(20, way, milliseconds: 300, in: world.system)
        #expect(await timeOfShutdown(losing: .mail) == .seconds(6))
        #expect(done.count == 13 && world.system.endReport.loss.withLock { $0?.droppedMessages } == 7)
    }

    @Test("a shutdown waits for the queued jobs of a pool", .proves("stop-22"))
    func pool() async throws {
        let pool = try WorkerPool(workers: 1, in: world.system) { [clock = world.system.clock] (number: Int) in
            try await clock.sleep(for: .milliseconds(100))
            sinks.entries[0].send(number)
        }
        sinks.note(try world.system.spawn { Stage().then { number, _ in done.note(number) } })
        // The asks of `stopping` stay open, so no actor waits for these jobs.
        let submitter = try world.system.spawn {
            Puppet(stopping: { _, context in
                for number in 0..<10 { context.submit(number, to: pool) { _ in .note("done") } }
            })
        }
        submitter.stop()
        world.settle()
        #expect(await timeOfShutdown() == .seconds(1))
        #expect(done.count == 10)
    }

    @Test("a farewell in stopping is no loss", .proves("stop-17"))
    func farewell() async throws {
        let topic = Topic<Int>()
        let group = Group<Int>()
        let farewell: @Sendable () -> Void = {
            topic.publish(0)
            group.broadcast(0)
        }
        try world.system.spawn { Stage(stopping: farewell) }
        let listener = try world.system.spawn { Stage() }
        topic.subscribe(listener) { $0 }
        group.join(listener)
        await world.shutdown()
        #expect(!topic.hasSubscribers && group.count == 0)
    }

    @Test("a parent gets the results of its children", .proves("stop-22"))
    func children() async throws {
        let spawnChildren: @Sendable (borrowing Context<Int>) throws -> Void = { context in
            let parent = context.myself
            for _ in 0..<4 {
                let child = try context.spawn { Stage(milliseconds: 100).then { number, _ in parent.send(number) } }
                for number in 0..<10 { child.send(number) }
            }
        }
        try world.system.spawn { Stage(starting: spawnChildren).then { number, _ in done.note(number) } }
        #expect(await timeOfShutdown() == .seconds(1))
        #expect(done.count == 40)
    }

    @Test("a failed actor restarts for the rest of its mail", .proves("stop-22"), arguments: [0, 1])
    func failure(backoff: Int) async throws {
        var options = SpawnOptions.transient
        if backoff > 0 { options.backoff = RestartBackoff(.seconds(backoff), upTo: .seconds(10)) }
        let writer = try world.system.spawn(options: options) {
            Stage().then { number, _ in if number == 5 { throw Planned() } else { done.note(number) } }
        }
        for number in 0..<20 { writer.send(number) }
        await world.shutdown(takingUpTo: .seconds(backoff))
        #expect(done.count == 19)
    }

    @Test("what batchEnded sends still arrives", .proves("stop-22"))
    func flush() async throws {
        let batcher = try world.system.spawn { Batcher { sinks.entries[0].send($0) } }
        sinks.note(try world.system.spawn { Stage().then { number, _ in done.note(number) } })
        for number in 0..<3 { batcher.send(number) }
        #expect(await timeOfShutdown() < .seconds(1))
        #expect(done.entries == [0, 1, 2])
    }

    @Test("a send to oneself does not prolong the wait", .proves("stop-22"))
    func selfSender() async throws {
        try world.system.spawn { Stage(milliseconds: 10).then { number, context in context.myself.send(number) } }.send(
            0
        )
        #expect(await timeOfShutdown(losing: .mail) <= .milliseconds(30))
    }

    @Test("an endless exchange ends after 4 s, or without time", .proves("stop-22"), arguments: [0, 100])
    func pingPong(milliseconds: Int) async throws {
        for other in [1, 0] {
            let player = Stage(milliseconds: milliseconds).then { number, _ in sinks.entries[other].send(number) }
            sinks.note(try world.system.spawn { player })
        }
        sinks.entries[0].send(0)
        await world.shutdown(takingUpTo: .milliseconds(milliseconds * 43), losing: .mail)
        #expect(world.system.endReport.loss.withLock { $0 } == nil)
        #expect(milliseconds == 0 || world.time.now >= 5_000_000_000)
    }

    @Test("an overload by new mail ends the wait early, and loses nothing", .proves("stop-22"))
    func overload() async throws {
        let taken = Counter()
        let slow = try world.system.spawn { Stage(milliseconds: 100).then { number, _ in done.note(number) } }
        try world.system.spawn {
            Stage(starting: { $0.every(.milliseconds(20)) { 0 } }).then { number, _ in
                taken.up()
                slow.send(number)
            }
        }
        slow.send(0)
        #expect(await timeOfShutdown() < .seconds(2))
        #expect(done.count == taken.value + 1)
    }

    @Test("a backlog that multiplies is no overload", .proves("stop-22"))
    func fanOut() async throws {
        let splitter = try world.system.spawn {
            Stage(milliseconds: 10).then { _, _ in for number in 0..<10 { sinks.entries[0].send(number) } }
        }
        sinks.note(
            try world.system.spawn { Stage(milliseconds: 50).then { number, _ in sinks.entries[1].send(number) } }
        )
        sinks.note(try world.system.spawn { Stage().then { number, _ in done.note(number) } })
        for number in 0..<5 { splitter.send(number) }
        await world.shutdown(takingUpTo: .seconds(3))
        #expect(done.count == 50)
    }

    @Test("a result that arrives during the wait counts as progress", .proves("stop-19"))
    func progress() async throws {
        let asked = try world.system.spawn { AsyncPuppet() }
        let request: @Sendable (Reply<Int>) -> AsyncPuppet.Act = { reply in
            { context in
                try await context.sleep(for: .seconds(3))
                reply(1)
            }
        }
        try world.system.spawn { Puppet() }.act { context in
            for _ in 0..<3 {
                context.ask(asked, timeout: .seconds(60), { .act(request($0)) }) { result in
                    let number = (try? result.get()) ?? 0
                    return .act { _ in done.note(number) }
                }
            }
        }
        #expect(await timeOfShutdown() == .seconds(9))
        #expect(done.entries == [1, 1, 1])
    }

    @Test("an actor without a backlog makes no shutdown fail", .proves("stop-17"), arguments: [false, true])
    func withoutBacklog(polls: Bool) async throws {
        let topic = Topic<Int>()
        let younger = Journal<ActorRef<Puppet.Message>>()
        @Sendable func poll(_ context: borrowing Context<Puppet.Message>) {
            context.ask(younger.entries[0], timeout: .milliseconds(300), { .keep($0) }) { result in
                if case .failure(AskError.timeout) = result { .act(poll) } else { .note("over") }
            }
        }
        let poller = try world.system.spawn { Puppet() }
        let relay = try world.system.spawn { Stage().then { number, _ in topic.publish(number) } }
        try world.system.spawn {
            Stage(starting: { $0.every(.milliseconds(100)) { 0 } }).then { _, _ in relay.send(0) }
        }
        if polls { poller.act(poll) } else { try world.system.spawn { Stage(milliseconds: 4600) }.send(0) }
        topic.subscribe(try world.system.spawn { Stage() }) { $0 }
        younger.note(try world.system.spawn { Puppet() })
        if polls {
            await world.shutdown(takingUpTo: .seconds(5))
        } else {
            await world.shutdown(takingUpTo: .seconds(5), losing: .mail)
        }
        #expect(world.system.endReport.loss.withLock { $0 } == nil)
    }

    @Test("a handler that waits for another actor's stop still has time then", .proves("stop-2"), arguments: [2, 5])
    func waitsForStop(seconds: Int) async throws {
        let gate = AsyncGate()
        try world.system.spawn(options: SpawnOptions(shutdown: .timeout(.seconds(seconds)))) { AsyncPuppet() }.act {
            await gate.wait()
            try await $0.sleep(for: .milliseconds(900))
            done.note(0)
        }
        try world.system.spawn { Stage(stopping: { gate.open() }) }
        #expect(await timeOfShutdown() == .milliseconds(4900))
        #expect(done.count == 1)
    }

    @Test("a short shutdown waits for a sixth of its time", .proves("stop-22"))
    func shortShutdown() async throws {
        try world.system.spawn { Stage(milliseconds: 2000) }.send(0)
        try world.system.spawn { Stage(stopping: { done.note(0) }) }
        world.system.catchUp.begin(under: try #require(world.system.root), deadline: world.time.now + 6_000_000_000)
        world.settle()
        world.advance(by: .milliseconds(999))
        #expect(done.count == 0)
        world.advance(by: .milliseconds(1))
        #expect(done.count == 1)
        await world.shutdown(takingUpTo: .seconds(1))
    }
}
