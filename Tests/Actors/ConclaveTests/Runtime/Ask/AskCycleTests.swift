import ConclaveTestSupport
import Testing

@testable import Conclave

private typealias Awaiting = ActorRef<AsyncPuppet.Message>

extension ActorRef<AsyncPuppet.Message> {
    /// Asks this actor to run `answer` with the token.
    fileprivate func call(_ answer: @escaping @Sendable (Reply<Int>) async throws -> Void) async -> String {
        await outcome {
            try await ask(timeout: .seconds(600)) { (reply: Reply<Int>) in .act { _ in try await answer(reply) } }
        }
    }

    fileprivate func call(timeout: Duration = .seconds(600)) async -> String {
        await outcome { try await ask(timeout: timeout) { (reply: Reply<Int>) in .act { _ in reply(1) } } }
    }
}

private func outcome(_ body: () async throws -> Int) async -> String {
    do { return "\(try await body())" } catch let cycle as AskCycle {
        return cycle.actors.joined(separator: " ")
    } catch { return describe(Result<Int, any Error>.failure(error)) }
}

/// Handlers that await each other. Virtual time does not pass, so no ask here ends by a timeout unless a test says so.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct AskCycleTests {
    private let world = SteppedWorld()
    private let results = Journal<String>()
    private let a: Awaiting
    private let b: Awaiting

    init() throws {
        a = try world.system.spawn("a") { AsyncPuppet() }
        b = try world.system.spawn("b") { AsyncPuppet() }
    }

    private func expect(_ expected: [String], sourceLocation: SourceLocation = #_sourceLocation) async {
        world.settle()
        #expect(results.entries == expected, sourceLocation: sourceLocation)
        await world.shutdown()
    }

    /// `a` awaits `b`, which runs `before` with the token and then awaits `a`.
    private func askBack(after before: @escaping @Sendable (Reply<Int>) async throws -> Void) {
        a.act { _ in
            let result = await b.call { reply in
                try await before(reply)
                results.note(await a.call())
                reply(2)
            }
            results.note(result)
        }
    }

    @Test("a handler that holds a token and awaits its asker gets the cycle at its timeout", .proves("ask-9"))
    func nested() async {
        a.act { _ in
            let result = await b.call { reply in
                results.note(await a.call(timeout: .seconds(5)))
                reply(2)
            }
            results.note(result)
        }
        world.settle()
        #expect(results.entries == [])
        world.advance(by: .seconds(5))
        await expect(["/b /a", "2"])
    }

    @Test("asks of one cycle that time out together all get the cycle")
    func together() async {
        askBack { _ in }
        world.settle()
        world.advance(by: .seconds(600))
        #expect(results.entries.sorted() == ["/a /b", "/b /a"])
        await world.shutdown()
    }

    @Test("a handler that has stored its token in shared memory can await its asker", .proves("ask-11"))
    func stored() async {
        let tokens = Journal<Reply<Int>>()
        askBack { tokens.note($0) }
        world.settle()
        tokens.entries.first?(7)
        await expect(["7", "1"])
    }

    @Test("an ask that times out in a cycle through a child task gets the cycle", .proves("ask-9"))
    func throughChild() async {
        a.act { _ in
            async let result = b.call { reply in
                results.note(await a.call(timeout: .seconds(5)))
                reply(2)
            }
            results.note(await result)
        }
        world.settle()
        world.advance(by: .seconds(5))
        await expect(["/b /a", "2"])
    }

    @Test("an ask that only waits behind a cycle times out as usual", .proves("ask-9"))
    func behindCycle() async throws {
        askBack { _ in }
        world.settle()
        try world.system.spawn { AsyncPuppet() }.act { _ in results.note(await a.call(timeout: .seconds(5))) }
        world.settle()
        world.advance(by: .seconds(5))
        #expect(results.entries == ["timeout"])
        await world.shutdown(takingUpTo: .seconds(5), losing: .work)
    }

    @Test("among random asks that time out together, each names a shortest cycle, if any", .proves("ask-9"))
    func randomWaits() async throws {
        var random = TestRandom.seeded()
        for round in 0..<100 {
            let actors = try (0..<12).map { try world.system.spawn("\(round)-\($0)") { AsyncPuppet() } }
            let outcomes = Journal<(asker: String, target: String, words: [String])>()
            var awaited: [String: [String]] = [:]
            for actor in actors {
                let targets = actors.filter { $0 != actor && Int.random(in: 0..<7, using: &random) == 0 }
                awaited[actor.path] = targets.map(\.path)
                actor.act { _ in
                    await targets.inChildTasks { target in
                        let words = await target.call().split(separator: " ").map(String.init)
                        outcomes.note((actor.path, target.path, words))
                    }
                    try await untilCancelled()
                }
            }
            world.settle()
            world.advance(by: .seconds(600))
            try #require(outcomes.count == awaited.values.joined().count)
            for (asker, target, words) in outcomes.entries {
                let levels = sequence(first: Set([target])) { Set($0.flatMap { awaited[$0] ?? [] }) }
                guard let distance = Array(levels.prefix(actors.count)).firstIndex(where: { $0.contains(asker) }) else {
                    #expect(words == ["timeout"])
                    continue
                }
                #expect(words.count == distance + 1 && words.starts(with: [asker, target]))
                #expect(zip(words, words.dropFirst() + [asker]).allSatisfy { awaited[$0]?.contains($1) == true })
            }
        }
        await world.shutdown(takingUpTo: .seconds(5), losing: .mail, .work)
    }

    @Test("a handler's ask of an ended actor fails with noProcess, as a task's does")
    func endedTarget() async {
        b.stop()
        world.settle()
        a.act { _ in results.note(await b.call()) }
        await expect(["noProcess"])
    }

    @Test("a handler can await its asker after it has published the token")
    func published() async {
        let topic = Topic<Reply<Int>>()
        let tokens = Journal<Reply<Int>>()
        topic.observe { tokens.note($0) }
        askBack { topic.publish($0) }
        world.settle()
        tokens.entries.first?(7)
        await expect(["7", "1"])
    }

    @Test("of two handlers that ask each other at the same time, the second fails", .proves("ask-9"))
    func simultaneous() async {
        for (asker, asked) in [(a, b), (b, a)] {
            asker.act { context in
                try await context.sleep(for: asker == a ? .seconds(1) : .seconds(2))
                results.note(await asked.call())
            }
        }
        world.settle()
        for _ in 0..<2 { world.advance(by: .seconds(1)) }
        await expect(["/b /a", "1"])
    }

    @Test("a longer cycle is named in order, also through another system", .proves("ask-9"))
    func longer() async throws {
        let other = SteppedWorld()
        let errors = Journal<String>()
        let c = try other.system.spawn("c") { AsyncPuppet() }
        a.act { _ in
            _ = await b.call { held in
                let error = await c.call { last in
                    results.note(await a.call())
                    last(0)
                }
                errors.note(error)
                held(0)
            }
        }
        world.settle()
        other.settle()
        world.settle()
        // An ask's timer belongs to the system of its target, so only that of `b` times out.
        other.advance(by: .seconds(600))
        world.settle()
        #expect(errors.entries == ["/b /c /a"])
        await other.shutdown()
        await world.shutdown()
    }

    @Test("a cycle prints as a sentence")
    func text() async {
        a.act { _ in
            _ = await b.call { held in
                do { try await a.settle() } catch { results.note("\(error)") }
                held(0)
            }
        }
        world.settle()
        world.advance(by: .seconds(45))
        let text = "/b awaits /a, which awaits /b. Use context.ask, which does not wait"
        await expect(["the ask can never be answered: \(text)"])
    }

    private struct Greeting: AsyncBehavior {
        let greet: @Sendable (Awaiting) async -> Void

        mutating func started(_ context: borrowing Context<AsyncPuppet.Message>) async { await greet(context.myself) }
        mutating func receive(_ message: consuming AsyncPuppet.Message, _ context: borrowing Context<Message>) {}
    }

    @Test("a hook that awaits is part of a cycle", .proves("ask-9"))
    func hook() async throws {
        let greet: @Sendable (Awaiting) async -> Void = { myself in
            _ = await b.call { held in
                results.note(await myself.call(timeout: .seconds(5)))
                held(0)
            }
        }
        try world.system.spawn("new") { Greeting(greet: greet) }
        world.settle()
        world.advance(by: .seconds(5))
        await expect(["/b /new"])
    }

    private func spawnKeyed() throws -> ActorRef<KeyedMessage<Int, AsyncPuppet.Message>> {
        try world.system.spawn("keyed") { KeyedActors(idleTime: .seconds(60)) { (_: Int) in AsyncPuppet() } }
    }

    @Test("a keyed actor that awaits its own key fails at once, also in a child task", .proves("ask-10"))
    func ownKey() async throws {
        let keyed = try spawnKeyed()
        let act: AsyncPuppet.Act = { _ in
            results.note(await outcome { try await keyed.ask(1) { .count($0) } })
            async let inChild = outcome { try await keyed.ask { .to(1, .count($0)) } }
            results.note(await inChild)
        }
        keyed.send(.act(act), to: 1)
        a.act { context in
            try await context.sleep(for: .seconds(1))
            results.note(await outcome { try await keyed.ask(1) { .count($0) } })
        }
        world.settle()
        world.advance(by: .seconds(1))
        // The count shows that the failed requests were not delivered.
        await expect(["/keyed/1", "/keyed/1", "2"])
    }

    @Test("a cycle of keyed actors is named at the timeout", .proves("ask-10"))
    func keyedCycle() async throws {
        let keyed = try spawnKeyed()
        let askBack: @Sendable (Reply<Int>) async -> Void = { reply in
            results.note(await outcome { try await keyed.ask(1) { .count($0) } })
            reply(2)
        }
        let act: AsyncPuppet.Act = { _ in
            results.note(
                await outcome {
                    try await keyed.ask(2, timeout: .seconds(9)) { reply in .act { _ in await askBack(reply) } }
                }
            )
        }
        keyed.send(.act(act), to: 1)
        world.settle()
        world.advance(by: .seconds(5))
        await expect(["/keyed/2 /keyed/1", "2"])
    }

    @Test("a request stays in its cycle at a key's next actor", .proves("ask-10"), arguments: [false, true])
    func inheritedRequest(isAtTimeout: Bool) async throws {
        let keyed = try spawnKeyed()
        let end: AsyncPuppet.Act = { context in
            try await context.sleep(for: .seconds(1))
            context.stop()
        }
        let askBack: AsyncPuppet.Act = { _ in
            guard isAtTimeout else { return results.note(await a.call()) }
            async let result = a.call(timeout: .seconds(1))
            results.note(await result)
        }
        for act in [end, askBack] { keyed.send(.act(act), to: 1) }
        a.act { _ in results.note(await outcome { try await keyed.ask(1) { .count($0) } }) }
        world.settle()
        for _ in 0..<2 { world.advance(by: .seconds(1)) }
        await expect(["/keyed/1 /a", "2"])
    }

    @Test("a handler that has replied can await its asker", .proves("ask-11"))
    func answered() async {
        askBack { $0(7) }
        await expect(["7", "1"])
    }

    @Test("a handler that has sent its token to another actor can await its asker", .proves("ask-11"))
    func sentOn() async throws {
        let third = try world.system.spawn { Puppet() }
        askBack { third.send(.count($0)) }
        await expect(["1", "1"])
    }

    @Test("a handler that has awaited since the request is not taken to hold the token")
    func awaited() async throws {
        let kept = Journal<Reply<Int>>()
        askBack { [system = world.system] reply in
            try await system.clock.sleep(for: .seconds(1))
            kept.note(reply)
        }
        world.settle()
        world.advance(by: .seconds(1))
        kept.clear { $0.first?(7) }
        await expect(["7", "1"])
    }

    @Test("a child task can answer while its handler awaits the asker", .proves("ask-11"))
    func childAnswers() async {
        a.act { _ in
            let result = await b.call { reply in
                async let answered: Void = reply(7)
                results.note(await a.call())
                await answered
            }
            results.note(result)
        }
        await expect(["7", "1"])
    }

    @Test("an ask in a child task makes no cycle certain: its handler may cancel it", .proves("ask-12"))
    func childAsks() async {
        a.act { context in
            async let _ = b.call { reply in
                results.note(await a.call())
                reply(2)
            }
            try await context.sleep(for: .seconds(1))
        }
        world.settle()
        world.advance(by: .seconds(1))
        await expect(["1"])
    }

    @Test("a token that the request's own closure sends elsewhere is no part of a cycle")
    func divertedToken() async throws {
        let third = try world.system.spawn { Puppet() }
        a.act { _ in
            let result = await outcome {
                try await b.ask { (reply: Reply<Int>) in
                    third.act { $0.after(.seconds(1), send: .count(reply)) }
                    return .act { _ in results.note(await a.call()) }
                }
            }
            results.note(result)
        }
        world.settle()
        world.advance(by: .seconds(1))
        await expect(["2", "1"])
    }

    @Test("a request in a mailbox makes no cycle certain if its closure gave the token away", arguments: [false, true])
    func divertedBeforeReceipt(toTask: Bool) async throws {
        let third = try world.system.spawn { Puppet() }
        let gate = AsyncGate()
        let tasks = Journal<Task<Void, Never>>()
        b.act { context in
            try await context.sleep(for: .seconds(1))
            results.note(await a.call())
        }
        a.act { _ in
            let result = await outcome {
                try await b.ask { (reply: Reply<Int>) in
                    if toTask {
                        let task = Task {
                            await gate.wait()
                            reply(2)
                        }
                        tasks.note(task)
                    } else {
                        third.act { $0.after(.seconds(2), send: .count(reply)) }
                    }
                    return .act { _ in }
                }
            }
            results.note(result)
        }
        world.settle()
        for _ in 0..<2 { world.advance(by: .seconds(1)) }
        gate.open()
        for task in tasks.entries { await task.value }
        await expect(["2", "1"])
    }

    @Test("an ask can inherit the remaining time of the ask that it answers", .proves("ask-4"))
    func remainingTime() async throws {
        let silent = try world.system.spawn { Puppet() }
        a.act { [clock = world.system.clock] _ in
            _ = await b.call { reply in
                try await clock.sleep(for: .seconds(2))
                results.note("\(reply.remainingTime)")
                results.note(await outcome { try await silent.ask(timeout: reply.remainingTime) { .keep($0) } })
                results.note("\(reply.remainingTime)")
            }
        }
        world.settle()
        world.advance(by: .seconds(2))
        world.advance(by: .seconds(598))
        await expect(["598.0 seconds", "timeout", "0.0 seconds"])
    }

    @Test("a handler that has passed its token on can await the actor that awaits it", .proves("ask-11"))
    func passedOn() async throws {
        let system = ActorSystem("cycle")
        let first = try system.spawn { AsyncPuppet() }
        let second = try system.spawn { AsyncPuppet() }
        let bothAwait = AsyncGate()
        let results = Journal<String>()
        let askBack: @Sendable (Reply<Int>) async -> Void = { reply in
            Task.detached {
                await bothAwait.wait()
                reply(7)
            }
            let result = await askFailure {
                try await first.ask(timeout: .seconds(600)) { (back: Reply<Int>) in
                    bothAwait.open()
                    return .count(back)
                }
            }
            results.note(result)
        }
        first.act { _ in
            let result = await askFailure {
                try await second.ask(timeout: .seconds(600)) { (reply: Reply<Int>) in .act { _ in await askBack(reply) }
                }
            }
            results.note(result)
        }
        #expect(await results.first(2) == ["answered: 7", "answered: 2"])
        await system.shutdown()
        await world.shutdown()
    }
}
