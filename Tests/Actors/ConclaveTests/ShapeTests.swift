import Conclave
import ConclaveTestSupport
import Testing

/// The hooks, handlers and references of an actor.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct ShapeTests {
    @Test("hooks have defaults and run in order: started, batchEnded, stopping", .proves("shape-8"))
    func hooks() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let actor = try world.system.spawn {
            Puppet(
                journal,
                starting: { _ in journal.note("started") },
                batchEnding: { _ in journal.note("batch ended") },
                stopping: { reason, _ in journal.note("stopping \(reason)") }
            )
        }
        for number in 0..<2 { actor.send(.note("\(number)")) }
        world.settle()
        actor.stop()
        world.settle()
        #expect(journal.entries == ["started", "0", "1", "batch ended", "stopping shutdown"])

        struct Bare: Behavior {
            mutating func receive(_ message: consuming Reply<Int>, _ context: borrowing Context<Reply<Int>>) {
                message(1)
            }
        }
        let system = ActorSystem("bare")
        #expect(try await system.spawn { Bare() }.ask { $0 } == 1)
        await system.shutdown()
        await world.shutdown()
    }

    @Test("started runs on the calling thread before spawn returns", .proves("start-1"))
    func start() async throws {
        let system = ActorSystem("start")
        let wasStarted = Guarded(false)
        try system.spawn { Puppet(starting: { _ in wasStarted.withLock { $0 = true } }) }
        #expect(wasStarted.withLock { $0 })
        await system.shutdown()
    }

    @Test("a message that an actor sends itself waits until its handler returns", .proves("shape-4"))
    func runsToCompletion() async throws {
        /// Notes if two handlers run at the same time.
        struct Guarded: Behavior {
            enum Message { case work(nested: Bool), overlaps(Reply<Int>) }
            let inside = Counter()
            var overlaps = 0
            mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
                switch consume message {
                case .work(let nested):
                    let before = inside.value
                    inside.up()
                    if nested { context.myself.send(.work(nested: false)) }
                    for _ in 0..<20 where inside.value != before + 1 { overlaps += 1 }
                case .overlaps(let reply): reply(overlaps)
                }
            }
        }
        let system = ActorSystem("completion", workers: 4)
        let actor = try system.spawn { Guarded() }
        await withTaskGroup(of: Void.self) { group in
            for _ in 0..<4 { group.addTask { for number in 0..<2_000 { actor.send(.work(nested: number % 2 == 0)) } } }
        }
        #expect(try await actor.ask { .overlaps($0) } == 0)
        await system.shutdown()
    }

    @Test("references are Sendable, Hashable and one word long", .proves("shape-7"))
    func references() async throws {
        func isSendable(_ value: some Sendable & Hashable) {}
        let system = ActorSystem("references")
        let a = try system.spawn("a") { Account() }
        let b = try system.spawn("b") { Account() }
        isSendable(a)
        #expect(MemoryLayout<ActorRef<Account.Message>>.size == MemoryLayout<UInt>.size)
        let copy = a
        #expect(a == copy && a != b && Set([a, b, copy]).count == 2)
        await system.shutdown()
    }

    @Test("references stay valid across restarts", .proves("shape-7", "shape-8"))
    func acrossRestarts() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let actor = try world.system.spawn(options: .permanent) { Puppet(journal) }
        actor.act { _ in throw Planned() }
        actor.send(.note("same reference"))
        world.settle()
        #expect(journal.entries == ["same reference"])
        #expect(world.system.counts.restarts == 1)
        await world.shutdown()
    }

    @Test("an actor that throws ends with failed(error), and no other actor is affected", .proves("restart-1"))
    func failure() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let actor = try world.system.spawn { Puppet(stopping: { reason, _ in journal.note("\(reason)") }) }
        let sender = try world.system.spawn { Puppet(journal) }
        sender.act { _ in actor.act { _ in throw Planned() } }
        world.settle()
        sender.send(.note("the sender lives"))
        world.settle()
        #expect(journal.entries == ["failed(Planned())", "the sender lives"])
        await world.shutdown()
    }

    @Test(
        "each way to end gives its exit reason",
        .proves("restart-1"),
        arguments: ExitKind.allCases
    )
    func exitReasons(_ exit: ExitKind) async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let actor = try world.system.spawn { Puppet() }
        let watcher = try world.system.spawn { Puppet(journal) }
        watcher.act { $0.monitor(actor) { .note("\($0) \($0.isNormal)") } }
        world.settle()
        exit.end(actor)
        world.settle()
        watcher.act { $0.monitor(actor) { .note("\($0) \($0.isNormal)") } }
        world.settle()
        let reason = exit == .failed ? "failed(Planned())" : exit.rawValue
        #expect(journal.entries == ["\(reason) \(!exit.isAbnormal)", "noProcess false"])
        #expect(!ExitReason.noConnection.isNormal)
        await world.shutdown()
    }
}
