import Conclave
import ConclaveTestSupport
import Dispatch
import Testing

/// Hooks that await or throw.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct HookTests {
    private struct Cart: AsyncBehavior {
        typealias Act = @Sendable (borrowing Context<String>) async throws -> Void
        let journal: Journal<String>
        var load: Act = { try await $0.sleep(for: .seconds(1)) }
        var save: Act = { try await $0.sleep(for: .seconds(1)) }

        mutating func started(_ context: borrowing Context<String>) async throws {
            try await load(context)
            journal.note("loaded")
        }

        mutating func receive(_ message: consuming String, _ context: borrowing Context<String>) throws {
            if message == "fail" { throw Planned() }
            journal.note(message)
        }

        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<String>) async throws {
            try await save(context)
            journal.note("saved")
        }
    }

    private struct DiskFull: Error {}

    private struct Diary: Behavior {
        mutating func receive(_ message: consuming String, _ context: borrowing Context<String>) throws {
            throw Planned()
        }
        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<String>) throws { throw DiskFull() }
    }

    private struct AsyncDiary: AsyncBehavior {
        mutating func receive(_ message: consuming String, _ context: borrowing Context<String>) throws {
            throw Planned()
        }
        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<String>) throws { throw DiskFull() }
    }

    private let world = SteppedWorld()
    private let journal = Journal<String>()
    private let events = Journal<String>()

    init() {
        world.system.onEvent { [events] event in
            switch event {
            case .actorFailed, .actorStopped: events.note("\(event)")
            default: break
            }
        }
    }

    @Test("messages wait for an asynchronous started, and the end for stopping", .proves("shape-10"))
    func loadsAndSaves() async throws {
        let cart = try world.system.spawn("cart") { Cart(journal: journal) }
        cart.send("add")
        world.settle()
        #expect(journal.entries == [])
        world.advance(by: .seconds(1))
        #expect(journal.entries == ["loaded", "add"])
        world.system.stop(cart)
        world.settle()
        #expect(events.entries == [])
        world.advance(by: .seconds(1))
        #expect(journal.entries == ["loaded", "add", "saved"])
        #expect(events.entries == ["/cart ended: shutdown"])
        await world.shutdown()
    }

    @Test("after a failure, a stopping that hangs is cancelled, and the actor restarts")
    func hangingSaveAfterFailure() async throws {
        let hang: Cart.Act = { try await $0.sleep(for: .seconds(3600)) }
        let cart = try world.system.spawn("cart", options: .permanent) {
            Cart(journal: journal, load: { _ in }, save: hang)
        }
        cart.send("fail")
        cart.send("add")
        world.settle()
        #expect(events.entries == ["/cart failed: Planned()"])
        world.advance(by: .seconds(4))
        #expect(journal.entries == ["loaded"])
        world.advance(by: .seconds(1))
        #expect(journal.entries == ["loaded", "loaded", "add"])
        #expect(events.entries == ["/cart failed: Planned()"])
        cart.kill()
        world.system.stop(cart)
        world.settle()
        world.advance(by: .seconds(5))
        await world.shutdown()
    }

    @Test("stop in started does not overtake the waiting messages")
    func stopInStarted() async throws {
        let load: Cart.Act = { context in
            try await context.sleep(for: .seconds(1))
            context.myself.stop()
        }
        try world.system.spawn { Cart(journal: journal, load: load, save: { _ in }) }.send("add")
        world.advance(by: .seconds(1))
        #expect(journal.entries == ["loaded", "add", "saved"])
        await world.shutdown()
    }

    @Test("a restart waits for stopping, and its messages for started", .proves("shape-10"))
    func restart() async throws {
        let cart = try world.system.spawn(options: .transient) { Cart(journal: journal) }
        cart.send("fail")
        cart.send("add")
        for _ in 0..<3 { world.advance(by: .seconds(1)) }
        #expect(journal.entries == ["loaded", "saved", "loaded", "add"])
        cart.stop()
        world.settle()
        world.advance(by: .seconds(1))
        #expect(journal.entries.last == "saved")
        await world.shutdown()
    }

    @Test(
        "an asynchronous started that throws fails its actor without stopping",
        .proves("shape-11"),
        arguments: [false, true]
    )
    func failedStart(suspends: Bool) async throws {
        let load: Cart.Act = { context in
            try context.register("name")
            if suspends { try await context.sleep(for: .seconds(1)) }
            throw Planned()
        }
        try world.system.spawn("cart") { Cart(journal: journal, load: load, save: { _ in }) }
        #expect(world.system.registry.names == [])
        world.advance(by: .seconds(1))
        #expect(journal.entries == [])
        #expect(events.entries == ["/cart failed: Planned()", "/cart ended: failed(Planned())"])
        await world.shutdown()
    }

    @Test("a fast stop cancels an asynchronous started, and stopping does not run", .proves("shape-11"))
    func stopDuringStart() async throws {
        try world.system.spawn("cart", options: .cancelling) { Cart(journal: journal, save: { _ in }) }.stop()
        world.settle()
        #expect(journal.entries == [])
        #expect(events.entries == ["/cart ended: shutdown"])
        await world.shutdown()
    }

    @Test("after an await, started still sends ahead, hides its names and can stop", .proves("shape-10"))
    func afterAwait() async throws {
        let load: Cart.Act = { context in
            try await context.sleep(for: .seconds(1))
            try context.register("name")
            try await context.myself.sendWhenRoom("1")
            context.myself.send("2")
            try await context.sleep(for: .seconds(1))
        }
        let options = SpawnOptions(mailbox: .bounded(9, overflow: .suspendSender))
        try world.system.spawn(options: options) { Cart(journal: journal, load: load, save: { _ in }) }.send("3")
        world.advance(by: .seconds(1))
        #expect(world.system.registry.names == [])
        world.advance(by: .seconds(1))
        #expect(world.system.registry.names == ["name"])
        #expect(journal.entries == ["loaded", "1", "2", "3"])

        let decline: Cart.Act = { context in
            try await context.sleep(for: .seconds(1))
            context.stop()
        }
        try world.system.spawn("ignored", options: .permanent) { Cart(journal: journal, load: decline) }
        for _ in 0..<2 { world.advance(by: .seconds(1)) }
        #expect(events.entries == ["/ignored ended: normal"])
        await world.shutdown()
    }

    @Test(
        "a kill or the shutdown timeout cancels an asynchronous stopping",
        .proves("shape-12"),
        arguments: [false, true]
    )
    func overdue(kills: Bool) async throws {
        let save: Cart.Act = { [journal] context in
            do { try await context.sleep(for: .seconds(3_600)) } catch { journal.note("cancelled") }
        }
        let cart = try world.system.spawn("cart") { Cart(journal: journal, load: { _ in }, save: save) }
        world.system.stop(cart)
        world.settle()
        world.advance(by: .seconds(4))
        #expect(journal.entries == ["loaded"])
        if kills { cart.kill() }
        world.advance(by: .seconds(kills ? 0 : 2))
        #expect(await journal.first(3) == ["loaded", "cancelled", "saved"])
        #expect(events.entries == ["/cart ended: killed"])
        await world.shutdown()
    }

    @Test(
        "an error of stopping is reported, and replaces only a normal exit reason",
        .proves("shape-13"),
        arguments: [false, true]
    )
    func throwing(isAsync: Bool) async throws {
        func spawn(_ name: String) throws -> ActorRef<String> {
            if isAsync { return try world.system.spawn(name) { AsyncDiary() } }
            return try world.system.spawn(name) { Diary() }
        }
        try spawn("a").stop()
        world.settle()
        try spawn("b").send("fail")
        world.settle()
        let expected = [
            "/a failed: DiskFull()", "/a ended: failed(DiskFull())",
            "/b failed: DiskFull()", "/b failed: Planned()", "/b ended: failed(Planned())",
        ]
        #expect(events.entries == expected)
        await world.shutdown()
    }

    private struct Plain: AsyncBehavior {
        mutating func receive(_ message: consuming String, _ context: borrowing Context<String>) {}
    }

    @Test("an asynchronous behaviour without hooks starts and ends without suspending")
    func withoutHooks() async throws {
        let plain = try world.system.spawn { Plain() }
        #expect(!world.scheduler.step())
        plain.stop()
        world.scheduler.step()
        #expect(events.count == 1)
        await world.shutdown()
    }

    private struct Wrapper<Inner: Behavior>: AsyncBehavior {
        var inner: Inner
        let journal: Journal<String>

        mutating func started(_ context: borrowing Context<Inner.Message>) throws {
            try inner.started(context)
            journal.note("started")
        }
        mutating func receive(_ message: consuming Inner.Message, _ context: borrowing Context<Inner.Message>) {}
        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Inner.Message>) {
            inner.stopping(reason, context)
            journal.note("stopping")
        }
    }

    private struct Bare: Behavior {
        mutating func receive(_ message: consuming String, _ context: borrowing Context<String>) {}
    }

    @Test("synchronous hooks run once, even if they call another behaviour's defaults")
    func wrapped() async throws {
        try world.system.spawn { Wrapper(inner: Bare(), journal: journal) }
        #expect(journal.entries == ["started"])
        await world.shutdown()
        #expect(journal.entries == ["started", "stopping"])
    }

    @Test("a generic behaviour that calls stopping without try reaches one that throws")
    func wrappedThrowing() async throws {
        try world.system.spawn("a") { Wrapper(inner: Diary(), journal: journal) }.stop()
        world.settle()
        #expect(events.entries == ["/a failed: DiskFull()", "/a ended: failed(DiskFull())"])
        await world.shutdown()
    }

    private struct ThrowingWrapper<Inner: Behavior>: Behavior {
        var inner: Inner

        mutating func receive(_ message: consuming Inner.Message, _ context: borrowing Context<Inner.Message>) {}
        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Inner.Message>) throws {
            inner.stopping(reason, context)
        }
    }

    @Test("a stopping that throws is reached through nested wrappers")
    func nestedWrappers() async throws {
        try world.system.spawn("a") {
            Wrapper(inner: ThrowingWrapper(inner: ThrowingWrapper(inner: Diary())), journal: journal)
        }.stop()
        try world.system.spawn("b") { Wrapper(inner: ThrowingWrapper(inner: Bare()), journal: journal) }.stop()
        world.settle()
        #expect(events.entries == ["/a failed: DiskFull()", "/a ended: failed(DiskFull())", "/b ended: shutdown"])
        await world.shutdown()
    }

    private struct AsyncWrapper<Inner: AsyncBehavior>: AsyncBehavior {
        var inner: Inner

        mutating func started(_ context: borrowing Context<Inner.Message>) async throws {
            try await inner.started(context)
        }
        mutating func receive(_ message: consuming Inner.Message, _ context: borrowing Context<Inner.Message>) {}
        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Inner.Message>) async throws {
            try await inner.stopping(reason, context)
        }
    }

    private struct Noting: AsyncBehavior {
        let journal: Journal<String>

        mutating func started(_ context: borrowing Context<Int>) { journal.note("started") }
        mutating func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {}
        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) { journal.note("stopping") }
    }

    @Test("a generic behaviour that awaits the hooks reaches the asynchronous ones")
    func wrappedAsynchronous() async throws {
        let cart = try world.system.spawn { AsyncWrapper(inner: Cart(journal: journal)) }
        world.advance(by: .seconds(1))
        #expect(journal.entries == ["loaded"])
        cart.stop()
        world.settle()
        world.advance(by: .seconds(1))
        #expect(journal.entries == ["loaded", "saved"])
        await world.shutdown()
    }

    @Test("a generic behaviour that awaits the hooks runs synchronous ones once")
    func awaitedSynchronous() async throws {
        try world.system.spawn("a") { AsyncWrapper(inner: Noting(journal: journal)) }.stop()
        world.settle()
        try world.system.spawn("b") { AsyncWrapper(inner: AsyncDiary()) }.stop()
        world.settle()
        try world.system.spawn("c") { AsyncWrapper(inner: Plain()) }.stop()
        world.settle()
        #expect(journal.entries == ["started", "stopping"])
        let expected = [
            "/a ended: shutdown", "/b failed: DiskFull()", "/b ended: failed(DiskFull())", "/c ended: shutdown",
        ]
        #expect(events.entries == expected)
        await world.shutdown()
    }

    private struct Twofold: AsyncBehavior {
        let journal: Journal<String>

        mutating func started(_ context: borrowing Context<Int>) { journal.note("started") }
        mutating func started(_ context: borrowing Context<Int>) async throws { journal.note("async started") }
        mutating func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {}
        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) { journal.note("stopping") }
        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) async throws {
            journal.note("async stopping")
        }
    }

    @Test("if a behaviour has both forms of a hook, only the synchronous one runs")
    func bothForms() async throws {
        try world.system.spawn { Twofold(journal: journal) }
        await world.shutdown()
        #expect(journal.entries == ["started", "stopping"])
    }

    @Test("a hook that hangs before its first await is abandoned and cancelled", arguments: [false, true])
    func hangs(inRestart: Bool) async throws {
        let system = ActorSystem("hangs", failureOutput: .none)
        let gate = DispatchSemaphore(value: 0)
        let steps = Journal<String>()
        let starts = Counter()
        let block: @Sendable () -> Void = { gate.wait() }
        let hang: Cart.Act = { _ in
            steps.note("begun")
            block()
            do { try await untilCancelled() } catch { steps.note("cancelled") }
        }
        let load: Cart.Act = { context in
            starts.up()
            if inRestart, starts.value == 2 { try await hang(context) }
        }
        let save: Cart.Act = { context in if !inRestart, starts.value == 1 { try await hang(context) } }
        let cart = try system.spawn(options: .transient) { Cart(journal: journal, load: load, save: save) }
        cart.send("fail")
        _ = await steps.first(1)
        let before = journal.count
        cart.kill()
        cart.send("next")
        let entries = await journal.first(before + 2)
        #expect(entries.last == "next")
        gate.signal()
        #expect(await steps.first(2) == ["begun", "cancelled"])
        await system.shutdown()
        await world.shutdown()
    }

    @Test("hooks that ask other actors run for every actor on real threads")
    func realThreads() async throws {
        let system = ActorSystem("hooks")
        let database = try system.spawn { Puppet() }
        let query: Cart.Act = { _ in try await database.settle() }
        let options = SpawnOptions(shutdown: .infinite, onStop: .finishHandler)
        for _ in 0..<100 { try system.spawn(options: options) { Cart(journal: journal, load: query, save: query) } }
        await system.shutdown(within: nil)
        let saves = journal.entries.count { $0 == "saved" }
        #expect(saves == 100)
        await world.shutdown()
    }
}
