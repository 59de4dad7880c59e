import Conclave
import ConclaveTestSupport
import Testing

/// Stops that finish the mail, and what the log says about those that do not.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct LastMailTests {
    /// Writes its rows at the end of a batch.
    private struct Store: Behavior {
        let written: Journal<Int>
        var rows: [Int] = []

        mutating func receive(_ row: consuming Int, _ context: borrowing Context<Int>) throws {
            if row < 0 { throw Planned() }
            rows.append(row)
        }

        mutating func batchEnded(_ context: borrowing Context<Int>) {
            for row in rows { written.note(row) }
            rows = []
        }
    }

    /// Like `Store`, but takes a second for each row.
    private struct SlowStore: AsyncBehavior {
        var store: Store

        mutating func receive(_ row: consuming Int, _ context: borrowing Context<Int>) async throws {
            try await context.sleep(for: .seconds(1))
            try store.receive(row, context)
        }

        mutating func batchEnded(_ context: borrowing Context<Int>) { store.batchEnded(context) }
    }

    private let world = SteppedWorld()
    private let written = Journal<Int>()
    private let lines = Journal<String>()
    private let ends = Journal<String>()

    init() {
        world.system.onLog { [lines] in lines.note($0.text) }
        world.system.onEvent { [ends] in if case .actorStopped(_, let reason) = $0 { ends.note("\(reason)") } }
    }

    @Test(
        "stop lets earlier messages be received and flushed, but no later ones",
        .proves("stop-8"),
        arguments: [Mailbox.unbounded, .bounded(9, overflow: .rejectNewest)]
    )
    func stop(mailbox: Mailbox) async throws {
        let store = try world.system.spawn(options: SpawnOptions(mailbox: mailbox)) { Store(written: written) }
        for row in 1...3 { store.send(row) }
        store.stop()
        store.send(4)
        world.settle()
        #expect(written.entries == [1, 2, 3])
        #expect(ends.entries == ["shutdown"])
        #expect(world.system.deadLetterCount == 1)
        await world.shutdown()
    }

    @Test("any stop lets an actor finish its mail", .proves("stop-8"), arguments: [false, true])
    func option(byParent: Bool) async throws {
        let store = try world.system.spawn { SlowStore(store: Store(written: written)) }
        for row in 1...3 { store.send(row) }
        world.settle()
        if byParent { world.system.stop(store) } else { store.stop() }
        world.settle()
        for _ in 1...3 { world.advance(by: .seconds(1)) }
        #expect(written.entries == [1, 2, 3])
        #expect(ends.entries == ["shutdown"])
        #expect(lines.entries == [])
        #expect(world.system.liveTimerCount == 0)
        await world.shutdown()
    }

    /// Calls `sendWhenRoom` from an actor, and notes the result in `lines`.
    private func sendWhenRoom(_ row: Int, to store: ActorRef<Int>) throws {
        try world.system.spawn { AsyncPuppet() }.act { [lines] _ in
            let isSent = (try? await store.sendWhenRoom(row)) != nil
            lines.note("\(row) \(isSent ? "sent" : "refused")")
        }
        world.settle()
    }

    @Test(
        "sendWhenRoom succeeds only for messages that come before the end of the mail",
        .proves("stop-9"),
        arguments: [false, true]
    )
    func waitingSenders(byParent: Bool) async throws {
        let options = SpawnOptions(mailbox: .bounded(1, overflow: .suspendSender))
        let store = try world.system.spawn(options: options) { SlowStore(store: Store(written: written)) }
        for row in 1...3 { try sendWhenRoom(row, to: store) }
        if byParent { world.system.stop(store) } else { store.stop() }
        world.advance(by: .seconds(1))
        world.advance(by: .seconds(1))
        try sendWhenRoom(4, to: store)
        for _ in 1...2 { world.advance(by: .seconds(1)) }
        #expect(lines.entries == ["1 sent", "2 sent", "3 sent", "4 refused"])
        #expect(written.entries == [1, 2, 3])
        await world.shutdown()
    }

    @Test("sendWhenRoom still fails after a restart that came before the end of the mail")
    func restartBeforeEnd() async throws {
        let store = try world.system.spawn(options: .transient) { SlowStore(store: Store(written: written)) }
        for row in [-1, 2] { store.send(row) }
        store.stop()
        world.settle()
        world.advance(by: .seconds(1))
        await #expect(throws: SendError.self) { try await store.sendWhenRoom(3) }
        await world.shutdown(takingUpTo: .seconds(1))
    }

    @Test("a permanent actor keeps what sendWhenRoom sends after stop", .proves("stop-9"))
    func permanent() async throws {
        let options = SpawnOptions(restart: .permanent, mailbox: .bounded(4, overflow: .suspendSender))
        let store = try world.system.spawn(options: options) { SlowStore(store: Store(written: written)) }
        try sendWhenRoom(1, to: store)
        store.stop()
        try sendWhenRoom(2, to: store)
        for _ in 1...2 { world.advance(by: .seconds(1)) }
        #expect(written.entries == [1, 2])
        await world.shutdown()
    }

    @Test("a line counts what a parent sends in stopping to its ended children", .proves("stop-10"))
    func sentInStopping() async throws {
        let children = Journal<ActorRef<Puppet.Message>>()
        let parent = try world.system.spawn("parent") {
            Puppet(
                starting: { children.note(try $0.spawn("child") { Puppet() }) },
                stopping: { _, _ in children.entries[0].send(.note("late")) }
            )
        }
        parent.act { $0.stop() }
        world.settle()
        #expect(lines.count == 1 && lines.entries[0].hasPrefix("a message for /parent/child was dropped because"))
        await world.shutdown()
    }

    @Test("the shutdown timeout limits each handler, and not their sum", .proves("stop-8"))
    func timeout() async throws {
        let options = SpawnOptions(shutdown: .timeout(.milliseconds(2_500)))
        let store = try world.system.spawn("store", options: options) { SlowStore(store: Store(written: written)) }
        for row in 1...9 { store.send(row) }
        world.system.stop(store)
        world.settle()
        for _ in 1...18 { world.advance(by: .milliseconds(500)) }
        #expect(ends.entries == ["shutdown"])
        #expect(world.system.deadLetterCount == 0)
        await world.shutdown()
    }

    @Test("an actor that fails while its parent waits for its mail is not restarted", .proves("stop-8"))
    func failure() async throws {
        let store = try world.system.spawn(options: .permanent) { Store(written: written) }
        for row in [-1, 2] { store.send(row) }
        world.system.stop(store)
        world.settle()
        #expect(ends.entries == ["failed(Planned())"])
        await world.shutdown()
    }

    @Test("shutdown delivers what later actors send while they stop", .proves("stop-8"))
    func shutdown() async throws {
        let store = try world.system.spawn { Store(written: written) }
        // More than one batch, so that a plain shutdown would drop some.
        try world.system.spawn { Puppet(stopping: { _, _ in for row in 0..<20_000 { store.send(row) } }) }
        world.scheduler.release()
        await world.system.shutdown()
        #expect(written.count == 20_000)
        #expect(lines.entries == [])
    }

    @Test("one line counts all messages that a shutdown drops", .proves("stop-10"))
    func droppedByShutdown() async throws {
        for name in ["a", "b"] {
            try world.system.spawn(name) {
                Puppet(stopping: { _, context in for _ in 0..<500 { context.myself.send(.note("late")) } })
            }
        }
        await world.shutdown(losing: .mail)
        #expect(lines.entries == ["1000 messages were dropped during the shutdown, the first for /b"])
    }

    @Test("one line counts all messages that an actor and its children drop at a stop", .proves("stop-10"))
    func droppedByStop() async throws {
        let parent = try world.system.spawn("parent") {
            Supervisor { context in
                for name in ["a", "b"] {
                    try context.spawn(name) { Puppet(stopping: { _, context in context.myself.send(.note("late")) }) }
                }
            }
        }
        parent.stop()
        world.settle()
        #expect(lines.entries == ["2 messages were dropped when /parent ended, the first for /parent/b"])
        await world.shutdown()
    }

    @Test("two stops at the same time count their dropped messages separately", .proves("stop-10"))
    func droppedByTwoStops() async throws {
        func parent(_ name: String, dropping count: Int) throws -> ActorRef<Never> {
            try world.system.spawn(name) {
                Supervisor { context in
                    try context.spawn("child") {
                        Puppet(stopping: { _, context in for _ in 0..<count { context.myself.send(.note("late")) } })
                    }
                }
            }
        }
        for parent in [try parent("a", dropping: 2), try parent("b", dropping: 3)] { parent.stop() }
        world.settle()
        let expected = [
            "2 messages were dropped when /a ended, the first for /a/child",
            "3 messages were dropped when /b ended, the first for /b/child",
        ]
        #expect(lines.entries == expected)
        await world.shutdown()
    }

    private struct Unsaved: Behavior {
        mutating func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {}
        mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) throws { throw Planned() }
    }

    @Test("a shutdown logs ten events and the number of all", .proves("stop-11"))
    func quiet() async throws {
        for _ in 0..<300 { try world.system.spawn { Unsaved() } }
        await world.shutdown(losing: .hook)
        #expect(lines.count == 12)
        #expect(lines.entries[10].contains("300 actors"))
        #expect(lines.entries.last == "only the first 10 of 300 events of the shutdown are shown")
        #expect(world.system.counts.failures == 300)
    }
}
