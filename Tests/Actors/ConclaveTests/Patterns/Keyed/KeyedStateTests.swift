import Conclave
import ConclaveTestSupport
import Dispatch
import Synchronization
import Testing

/// Keyed actors that load and save state.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct KeyedStateTests {
    private typealias Puppets = ActorRef<KeyedMessage<Int, Puppet.Message>>

    private let world = SteppedWorld()
    private let journal = Journal<String>()

    /// Actors that note their starts as "+key" and their ends as "-key".
    private func puppets(limit: Int = .max, mailbox: Mailbox = .unbounded) throws -> Puppets {
        try world.system.spawn("keyed") { [journal] in
            KeyedActors(idleTime: .seconds(10), limit: limit, options: SpawnOptions(mailbox: mailbox)) { (key: Int) in
                Puppet(
                    journal,
                    starting: { _ in journal.note("+\(key)") },
                    stopping: { _, _ in journal.note("-\(key)") }
                )
            }
        }
    }

    private func use(_ keys: Int..., of actors: Puppets) {
        for key in keys {
            actors.send(.act { _ in }, to: key)
            world.settle()
        }
    }

    @Test("running keys answer while more keys load than there are threads", .proves("key-5"))
    func slowStarts() async {
        // In a separate process, because other tests share the thread limit.
        await #expect(processExitsWith: .success) {
            let system = ActorSystem("slow", workers: 2, watchdog: nil)
            let loading = Journal<Int>()
            let gate = DispatchSemaphore(value: 0)
            let load: @Sendable (Int) -> Void = { key in
                loading.note(key)
                gate.wait()
            }
            let actors = try system.spawn {
                KeyedActors(idleTime: .seconds(600)) { (key: Int) in
                    Puppet(starting: { context in if key > 0 { try context.blocking { load(key) } } })
                }
            }
            actors.send(.note("first"), to: 1)
            _ = await loading.first(1)
            #expect(try await actors.ask(0, timeout: .seconds(45)) { .count($0) } == 1)
            let count = ThreadBudget.limit > 128 ? 300 : 16
            for key in 2...count { actors.send(.note("first"), to: key) }
            _ = await loading.first(min(count, 128))
            #expect(try await actors.ask(0, timeout: .seconds(45)) { .count($0) } == 2)
            #expect(loading.count == min(count, 128))
            for _ in 1...count { gate.signal() }
            #expect(try await actors.ask(count, timeout: .seconds(45)) { .count($0) } == 2)
            await system.shutdown()
        }
    }

    private struct SlowSaver: AsyncBehavior {
        let saved: Counter

        mutating func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {}
        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) async throws {
            try await context.sleep(for: .seconds(4))
            saved.up()
        }
    }

    @Test("keyed actors stop in turns, and each has its whole timeout", .proves("key-6"), arguments: [false, true])
    func pacedStops(isIdle: Bool) async throws {
        let saved = Counter()
        let actors = try world.system.spawn {
            KeyedActors(idleTime: .seconds(60)) { (_: Int) in SlowSaver(saved: saved) }
        }
        for key in 0..<1100 { actors.send(0, to: key) }
        world.settle()
        if isIdle { world.time.advance(by: .seconds(61)) } else { actors.stop() }
        world.settle()
        world.advance(by: .seconds(4))
        #expect(saved.value == 1024)
        world.advance(by: .seconds(4))
        #expect(saved.value == 1100)
        await world.shutdown()
    }

    @Test("shutdown lets keyed actors that have not started receive their mail")
    func unstartedAtShutdown() async throws {
        let actors = try puppets(limit: 1)
        for key in 0..<3 { actors.send(.note("mail"), to: key) }
        world.scheduler.step()
        world.scheduler.release()
        await world.system.shutdown()
        #expect(journal.entries.count { $0 == "mail" } == 3)
    }

    @Test("a stop of the parent delivers the mail of waiting keys, and a kill counts it", arguments: [false, true])
    func unstartedAtStop(kills: Bool) async throws {
        let lines = Journal<String>()
        world.system.onLog { if $0.text.contains("dropped") { lines.note($0.text) } }
        let actors = try puppets(limit: 1)
        actors.send(.act { $0.after(.seconds(99), send: .note("timer")) }, to: 0)
        use(1, 2, 2, of: actors)
        if kills { actors.kill() } else { actors.stop() }
        world.settle()
        world.advance(by: .milliseconds(100))
        #expect(lines.entries == (kills ? ["3 messages were dropped when /keyed ended, the first for /keyed/1"] : []))
        #expect(journal.entries == (kills ? ["+0"] : ["+0", "-0", "+1", "-1", "+2", "-2"]))
        await world.shutdown()
    }

    @Test("with suspendSender, a keyed actor loses no message, even if it ends", .proves("key-7"))
    func losesNothing() async throws {
        let actors = try puppets(mailbox: .bounded(2, overflow: .suspendSender))
        for number in 0..<50 {
            actors.send(.note("\(number)"), to: 0)
            if number == 20 { actors.send(.act { $0.stop() }, to: 0) }
        }
        world.settle()
        let numbers = journal.entries.filter { $0 != "+0" && $0 != "-0" }
        #expect(numbers == (0..<50).map { "\($0)" })
        await world.shutdown()
    }

    @Test("offer returns what a key's mailbox would drop, and other keys continue", .proves("key-7"))
    func offer() async throws {
        let actors = try puppets(mailbox: .bounded(2, overflow: .rejectNewest))
        var accepted: [String] = []
        for round in 0..<3 {
            actors.send(.note("plain"), to: 0)
            let texts = (0..<5).map { "n\(round)\($0)" }
            accepted += texts.filter { actors.offer(.to(0, .note($0))) == nil }
            #expect(actors.offer(.to(1, .note("other"))) == nil)
            world.settle()
        }
        #expect(accepted == ["n00", "n01", "n10", "n11", "n20", "n21"])
        #expect(journal.entries.filter { $0.hasPrefix("n") } == accepted)
        await world.shutdown()
    }

    @Test("offered messages do not pile up while a key's actors keep ending", .proves("key-7"))
    func offerToEndingActors() async throws {
        struct Brief: Behavior {
            let received: @Sendable () -> Void

            func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {
                received()
                context.stop()
            }
        }
        let reference = Mutex<ActorRef<KeyedMessage<Int, Int>>?>(nil)
        let backlogs = Mutex([1])
        let options = SpawnOptions(restart: .transient, mailbox: .bounded(2, overflow: .rejectNewest))
        let brief = Brief {
            let offers = backlogs.withLock { $0.count < 30 ? 5 : 0 }
            let actors = reference.withLock { $0 }
            let accepted = (0..<offers).count { actors?.offer(.to(0, $0)) == nil }
            backlogs.withLock { $0.append($0[$0.count - 1] + accepted - 1) }
        }
        let actors = try world.system.spawn {
            KeyedActors(idleTime: .seconds(600), options: options) { (_: Int) in brief }
        }
        reference.withLock { $0 = actors }
        actors.send(0, to: 0)
        world.settle()
        let counts = backlogs.withLock { $0 }
        #expect(counts.count >= 30 && counts.last == 0)
        #expect(counts.allSatisfy { $0 <= 4 }, "\(counts)")
        await world.shutdown()
    }

    @Test("the log names keys whose handlers hang, escaped, and at most 100 a minute")
    func hungKeysInLog() async throws {
        struct Sleeper: AsyncBehavior {
            func receive(_ message: consuming Int, _ context: borrowing Context<Int>) async throws {
                try await context.sleep(for: .seconds(1000))
            }
        }
        world.system.onLog(from: .warning) { [journal] in journal.note($0.text) }
        let actors = try world.system.spawn { KeyedActors(idleTime: .seconds(600)) { (_: String) in Sleeper() } }
        for key in 0..<240 { actors.send(0, to: "a\n\(key / 2)") }
        world.settle()
        world.advance(by: .seconds(10))
        #expect(journal.entries.count == 100)
        world.advance(by: .seconds(60))
        #expect(Set(journal.entries).count == 120)
        #expect(journal.entries.allSatisfy { !$0.utf8.contains(10) })
        await world.shutdown(takingUpTo: .seconds(10), losing: .mail, .work)
    }

    @Test("sendWhenRoom waits for the mailbox of its key, and other keys continue", .proves("key-7"))
    func backpressure() async throws {
        let system = ActorSystem("backpressure")
        let overflows = Journal<String>()
        let sent = Counter()
        let gate = DispatchSemaphore(value: 0)
        system.onEvent { if case .mailboxOverflowed(let path, _, _) = $0 { overflows.note(path) } }
        let options = SpawnOptions(mailbox: .bounded(2, overflow: .suspendSender))
        let actors = try system.spawn("keyed") { [journal] in
            KeyedActors(idleTime: .seconds(600), options: options) { (key: Int) in
                Puppet(journal, starting: { if key == 0 { try $0.blocking { gate.wait() } } })
            }
        }
        let producer = Task {
            for number in 0..<20 {
                try await actors.sendWhenRoom(.to(0, .note("\(number)")))
                sent.up()
            }
        }
        #expect(await overflows.first(1) == ["/keyed/0"])
        _ = try await actors.ask(1, timeout: .seconds(45)) { .count($0) }
        #expect(sent.value == 2)
        gate.signal()
        try await producer.value
        #expect(await journal.first(20) == (0..<20).map { "\($0)" })
        await system.shutdown()
        await world.shutdown()
    }

    @Test("a keyed actor is not stopped while it holds a Reply that is awaited", .proves("key-3"))
    func heldReply() async throws {
        let actors = try puppets()
        let asker = try world.system.spawn { [journal] in Puppet(journal) }
        asker.act { $0.ask(actors, timeout: .seconds(55), { .to(0, .keep($0)) }) { .note(describe($0)) } }
        for _ in 0..<80 { world.advance(by: .seconds(1)) }
        #expect(journal.entries == ["+0", "timeout", "-0"])
        await world.shutdown()
    }

    private struct Nested: Behavior {
        enum Phase { case waiting((name: String, reply: Reply<Int>)) }
        let journal: Journal<String>
        var numbers = Array(0..<1000)
        var phases: [String: [Phase?]] = [:]

        mutating func receive(_ reply: consuming Reply<Int>, _ context: borrowing Context<Reply<Int>>) {
            phases["a"] = [nil, .waiting(("b", reply))]
        }
        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Reply<Int>>) { journal.note("end") }
    }

    @Test("a Reply counts if another actor forwarded it, and inside other values")
    func forwardedReply() async throws {
        let actors = try world.system.spawn { [journal] in
            KeyedActors(idleTime: .seconds(10)) { (_: Int) in Nested(journal: journal) }
        }
        let front = try world.system.spawn { Puppet() }
        try world.system.spawn { [journal] in Puppet(journal) }.act { context in
            let request: (Reply<Int>) -> Puppet.Message = { reply in .act { _ in actors.send(reply, to: 0) } }
            context.ask(front, timeout: .seconds(55), { request($0) }) { .note(describe($0)) }
        }
        for _ in 0..<80 { world.advance(by: .seconds(1)) }
        #expect(journal.entries == ["timeout", "end"])
        await world.shutdown()
    }

    @Test("at the limit, the least recently used actor stops before a new one starts", .proves("key-8"))
    func leastRecentlyUsed() async throws {
        use(1, 2, 3, 1, 4, 3, 2, of: try puppets(limit: 3))
        #expect(journal.entries == ["+1", "+2", "+3", "-2", "+4", "-1", "+2"])
        await world.shutdown()
    }

    @Test("if all actors at the limit have work, a new key waits and a warning says so", .proves("key-8"))
    func allBusy() async throws {
        let lines = Journal<LogLine.Level>()
        world.system.onLog { lines.note($0.level) }
        let actors = try puppets(limit: 1)
        actors.send(.act { $0.after(.seconds(2), send: .note("timer")) }, to: 1)
        use(2, of: actors)
        for _ in 0..<4 { world.advance(by: .seconds(1)) }
        #expect(journal.entries == ["+1", "timer", "-1", "+2"])
        #expect(lines.entries == [.warning])
        await world.shutdown()
    }

    @Test("under load, keyed actors keep their limit and lose no message", .proves("key-8"))
    func churn() async throws {
        let system = ActorSystem("churn")
        let alive = Counter()
        let excess = Counter()
        let received = Journal<Int>()
        let start: Puppet.Act = { _ in
            alive.up()
            if alive.value > 5 { excess.up() }
        }
        let actors = try system.spawn {
            KeyedActors(idleTime: .seconds(600), limit: 5) { (_: Int) in
                Puppet(starting: start, stopping: { _, _ in alive.up(by: -1) })
            }
        }
        for number in 0..<2000 {
            actors.send(.act { _ in received.note(number) }, to: number % 37)
            if number % 50 == 0 { _ = try await actors.ask(0, timeout: .seconds(45)) { .count($0) } }
        }
        let all = await received.first(2000)
        for key in 0..<37 { #expect(all.filter { $0 % 37 == key } == Array(stride(from: key, to: 2000, by: 37))) }
        await system.shutdown()
        #expect(excess.value == 0 && system.deadLetterCount == 0)
        await world.shutdown()
    }
}
