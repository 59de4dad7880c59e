import Conclave
import ConclaveTestSupport
import Testing

private enum Trace {
    final class Span: Sendable {
        let name: String
        let ends: Journal<String>?
        init(_ name: String, ends: Journal<String>?) {
            self.name = name
            self.ends = ends
        }
        deinit { ends?.note(name) }
    }

    static let span = TaskLocal<Span?>(wrappedValue: nil)
    static let tenant = TaskLocal<Int?>(wrappedValue: nil)
    static let other = TaskLocal<Int?>(wrappedValue: nil)

    static var name: String { span.get()?.name ?? "none" }

    static func within(_ name: String, ends: Journal<String>? = nil, _ body: () throws -> Void) rethrows {
        try span.withValue(Span(name, ends: ends), operation: body)
    }

    struct Carrier: ActorInstrument {
        let carriedValues = [CarriedValue(span), CarriedValue(tenant)]
    }
}

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct CarriedValueTests {
    private let world = SteppedWorld(instrument: Trace.Carrier())
    private let seen = Journal<String>()
    private static let mailboxes = [Mailbox.unbounded, .bounded(10, overflow: .suspendSender)]

    /// Notes each message with its trace. Stashes "later" until "now" arrives.
    private struct Noting: OpenBehavior {
        let seen: Journal<String>
        var isOpen = false

        mutating func receive(_ message: consuming String, _ context: borrowing Context<String>) throws {
            if message == "later", !isOpen { return try context.stash(message) }
            if message == "fail" { throw Planned() }
            if message == "end" { return context.stop() }
            if message == "now" {
                isOpen = true
                context.unstash()
            }
            seen.note("\(message) \(Trace.name)")
        }
    }

    @Test("a handler sees the carried values of its sender, and no others", .proves("observe-7"), arguments: mailboxes)
    func sends(mailbox: Mailbox) async throws {
        let actor = try world.system.spawn(options: SpawnOptions(mailbox: mailbox)) { [seen] in Noting(seen: seen) }
        Trace.within("a") { actor.send("send") }
        actor.send("plain")
        Trace.within("b") { _ = actor.offer("offer") }
        try await Trace.span.withValue(.init("c", ends: nil)) { try await actor.sendWhenRoom("room") }
        Trace.other.withValue(1) {
            Trace.tenant.withValue(2) {
                Trace.within("d") {
                    actor.run { (noting: inout Noting, _) in
                        noting.seen.note("\(Trace.name) \(Trace.tenant.get() ?? 0) \(Trace.other.get() ?? 0)")
                    }
                }
            }
        }
        world.settle()
        #expect(seen.entries == ["send a", "plain none", "offer b", "room c", "d 2 0"])
        await world.shutdown()
    }

    @Test(
        "an asynchronous handler keeps the values across awaits, for its message only",
        .proves("observe-7"),
        arguments: mailboxes
    )
    func awaits(mailbox: Mailbox) async throws {
        let actor = try world.system.spawn(options: SpawnOptions(mailbox: mailbox)) { AsyncPuppet() }
        let next = try world.system.spawn { [seen] in Noting(seen: seen) }
        let act: AsyncPuppet.Act = { context in
            try await context.sleep(for: .seconds(1))
            next.send("forwarded")
        }
        Trace.within("a") { actor.act(act) }
        actor.act(act)
        Trace.within("b") { actor.act(act) }
        world.settle()
        for _ in 0..<3 { world.advance(by: .seconds(1)) }
        #expect(seen.entries == ["forwarded a", "forwarded none", "forwarded b"])
        await world.shutdown()
    }

    @Test("a request and its reply have the asker's values, and a timer has none", .proves("observe-7"))
    func asks() async throws {
        let server = try world.system.spawn { Puppet() }
        let note: @Sendable (String) -> Void = { [seen] in seen.note("\($0) \(Trace.name)") }
        let request: @Sendable (Reply<Int>) -> Puppet.Message = { reply in
            .act { _ in
                note("request")
                Trace.within("server") { reply(1) }
            }
        }
        let plain = try world.system.spawn { Puppet() }
        let awaiting = try world.system.spawn { AsyncPuppet() }
        Trace.within("a") {
            plain.act { context in
                context.ask(server, { request($0) }) { _ in .act { _ in note("reply") } }
                context.after(.seconds(1), send: .act { _ in note("timer") })
            }
        }
        world.settle()
        Trace.within("b") {
            awaiting.act { context in
                _ = try await server.ask { request($0) }
                context.ask(server, { request($0) }) { _ in .act { _ in note("reply") } }
            }
        }
        world.settle()
        world.advance(by: .seconds(1))
        #expect(seen.entries == ["request a", "reply a", "request b", "request b", "reply b", "timer none"])
        await world.shutdown()
    }

    @Test("background work and its result have the values of the handler that began it", .proves("observe-7"))
    func backgroundWork() async throws {
        let system = ActorSystem("carried", instrument: Trace.Carrier())
        let actor = try system.spawn { Puppet() }
        Trace.within("a") {
            actor.act { [seen] context in
                context.run {
                    seen.note(Trace.name)
                } then: { _ in
                    .act { _ in seen.note(Trace.name) }
                }
            }
        }
        #expect(await seen.first(2) == ["a", "a"])
        await system.shutdown()
        await world.shutdown()
    }

    @Test("a stashed message keeps its values", .proves("observe-7"))
    func stash() async throws {
        let actor = try world.system.spawn { [seen] in Noting(seen: seen) }
        Trace.within("a") { actor.send("later") }
        actor.send("later")
        Trace.within("b") { actor.send("now") }
        world.settle()
        #expect(seen.entries == ["now b", "later a", "later none"])
        await world.shutdown()
    }

    @Test("a pool's job has the values of its submitter, also after a wait or a retry", .proves("observe-7"))
    func pool() async throws {
        let pool = try WorkerPool(workers: 1, in: world.system, options: PoolOptions(retries: 1)) { [seen] (job: Int) in
            seen.note("\(job) \(Trace.name)")
            if job == 3 { throw Planned() }
        }
        try world.system.spawn { Puppet() }.act { context in
            Trace.within("a") { context.submit(1, to: pool) { _ in .note("") } }
            context.submit(2, to: pool) { _ in .note("") }
            Trace.within("b") { context.submit(3, to: pool) { _ in .note("") } }
        }
        world.settle()
        #expect(seen.entries == ["1 a", "2 none", "3 b", "3 b"])
        await world.shutdown()
    }

    private struct Loading: AsyncBehavior {
        let seen: Journal<String>

        mutating func started(_ context: borrowing Context<String>) async throws {
            try await context.sleep(for: .seconds(1))
            seen.note("started \(Trace.name)")
        }
        mutating func receive(_ message: consuming String, _ context: borrowing Context<String>) {
            seen.note("\(message) \(Trace.name)")
        }
    }

    @Test("a keyed actor starts with the values of its first message", .proves("observe-7"))
    func keyed() async throws {
        let keyed = try world.system.spawn { [seen] in
            KeyedActors(idleTime: .seconds(60)) { (_: Int) in Loading(seen: seen) }
        }
        Trace.within("a") { keyed.send("first", to: 1) }
        keyed.send("second", to: 1)
        Trace.within("b") { keyed.send("third", to: 1) }
        world.settle()
        world.advance(by: .seconds(1))
        #expect(seen.entries == ["started a", "first a", "second none", "third b"])
        await world.shutdown()
    }

    @Test("a message that passes to the next keyed actor keeps its values")
    func keyedSuccessor() async throws {
        let keyed = try world.system.spawn { [seen] in
            KeyedActors(idleTime: .seconds(60)) { (_: Int) in Noting(seen: seen) }
        }
        Trace.within("a") { keyed.send("end", to: 1) }
        Trace.within("b") { keyed.send("second", to: 1) }
        keyed.send("third", to: 1)
        world.settle()
        #expect(seen.entries == ["second b", "third none"])
        await world.shutdown()
    }

    @Test("the values of a message are released, however the message ends", .proves("observe-8"))
    func released() async throws {
        let ends = Journal<String>()
        func spawn(_ options: SpawnOptions = SpawnOptions()) throws -> ActorRef<String> {
            try world.system.spawn(options: options) { [seen] in Noting(seen: seen) }
        }
        func check(_ name: String, _ body: () throws -> Void) rethrows {
            try Trace.within(name, ends: ends, body)
            world.settle()
            #expect(ends.entries.last == name)
        }
        try check("received") { try spawn().send("x") }
        try check("failed") { try spawn().send("fail") }
        let ending = try spawn()
        check("left behind") { for message in ["later", "end", "x"] { ending.send(message) } }
        check("dead letter") { ending.send("x") }
        check("code") { ending.run { (_: inout Noting, _) in } }
        var discarding = SpawnOptions.permanent
        discarding.onRestart = .discardMailbox
        let restarting = try spawn(discarding)
        check("discarded") { for message in ["later", "fail", "x"] { restarting.send(message) } }
        for overflow in [Mailbox.Overflow.dropOldest, .dropNewest, .rejectNewest, .fail] {
            let full = try spawn(SpawnOptions(mailbox: .bounded(1, overflow: overflow)))
            check("\(overflow)") {
                for message in ["x", "y"] { full.send(message) }
                _ = full.offer("z")
            }
        }
        await world.shutdown()
    }

    @Test("an instrument gets the name of an actor's behaviour", .proves("observe-6"))
    func behaviorName() async throws {
        struct Names: ActorInstrument {
            let seen: Journal<String>
            func handlerBegins(in actor: ActorInfo, mark: UInt64?) { seen.note(actor.behaviorName) }
        }
        let named = SteppedWorld(instrument: Names(seen: seen))
        try named.system.spawn("alice") { Noting(seen: Journal()) }.send("x")
        named.settle()
        #expect(seen.entries == ["Noting"])
        await named.shutdown()
        await world.shutdown()
    }
}
