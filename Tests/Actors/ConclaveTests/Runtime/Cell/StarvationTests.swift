import ConclaveTestSupport
import Testing

@testable import Conclave

/// No source of an actor's work keeps it from another.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct StarvationTests {
    struct Step: Sendable { let run: @Sendable () -> Void }

    enum Kind: CaseIterable {
        case synchronous, bounded, asynchronous, boundedAsynchronous

        /// The actor runs its messages, and notes the ends of its batches.
        func spawn(in world: SteppedWorld, _ journal: Journal<String>) throws -> ActorRef<Step> {
            let isBounded = self == .bounded || self == .boundedAsynchronous
            let options = SpawnOptions(mailbox: isBounded ? .bounded(3, overflow: .dropOldest) : .unbounded)
            if self == .synchronous || self == .bounded {
                return try world.system.spawn(options: options) { Runner(journal: journal) }
            }
            return try world.system.spawn(options: options) { AsyncRunner(journal: journal) }
        }
    }

    private struct Runner: Behavior {
        let journal: Journal<String>
        func receive(_ message: consuming Step, _ context: borrowing Context<Step>) { message.run() }
        func batchEnded(_ context: borrowing Context<Step>) { journal.note("batch") }
    }

    private struct AsyncRunner: AsyncBehavior {
        let journal: Journal<String>
        func receive(_ message: consuming Step, _ context: borrowing Context<Step>) async { message.run() }
        func batchEnded(_ context: borrowing Context<Step>) async { journal.note("batch") }
    }

    private let world = SteppedWorld()
    private let journal = Journal<String>()

    /// Outlasts the steps of each test. The result counts the items that the actor has handled.
    @discardableResult
    private static func flood(_ cell: ActorCell) -> Counter {
        let items = Counter()
        cell.floodWithSystemMail {
            items.up()
            return items.value < 500
        }
        return items
    }

    // MARK: System mail and messages

    @Test("an actor receives a message in each turn of a flood", .proves("mail-13"), arguments: Kind.allCases)
    func eachTurn(kind: Kind) async throws {
        let actor = try kind.spawn(in: world, journal)
        let items = Self.flood(actor.cell)
        for turn in 1...5 {
            for _ in 0..<4 { actor.send(Step { journal.note("message") }) }
            let before = items.value
            world.scheduler.step()
            #expect(journal.entries.count { $0 == "message" } == turn)
            #expect(journal.entries.last == "batch")
            #expect((1...3).contains(items.value - before))
        }
        await world.shutdown()
    }

    @Test("a batch that system mail has interrupted still ends", .proves("mail-13"), arguments: Kind.allCases)
    func batchEnd(kind: Kind) async throws {
        let actor = try kind.spawn(in: world, journal)
        actor.send(Step { Self.flood(actor.cell) })
        for _ in 0..<2 { world.scheduler.step() }
        #expect(journal.entries == ["batch"])
        await world.shutdown()
    }

    @Test("batches end although each message causes system mail", .proves("mail-13"), arguments: Kind.allCases)
    func interruptedBatches(kind: Kind) async throws {
        let actor = try kind.spawn(in: world, journal)
        @Sendable func send(_ count: Int) {
            let step = Step {
                journal.note("message")
                actor.cell.header.post(.call {})
                if count > 1 { send(count - 1) }
            }
            actor.send(step)
        }
        send(200)
        world.settle()
        let lengths = journal.entries.split { $0 == "batch" }.map(\.count)
        #expect(lengths.reduce(0, +) == 200)
        #expect(lengths.allSatisfy { $0 <= 65 })
        await world.shutdown()
    }

    @Test("an actor answers while sessions keep monitoring it", .proves("mail-13"), arguments: [1, 2, 16])
    func monitors(workers: Int) async throws {
        let system = ActorSystem("monitors", workers: workers)
        let store = try system.spawn { Puppet() }
        let sessions = Counter()
        let waited = Journal<Int>()
        // Sessions begin in the store's turns, so that each turn finds a new monitor with any number of workers.
        store.act { _ in
            store.act { _ in waited.note(sessions.value) }
            store.cell.floodWithSystemMail {
                sessions.up()
                CallbackWatch(target: store.cell) { _ in }.begin()
                return sessions.value < 100
            }
        }
        #expect(try #require(await waited.first(1).first) <= 2)
        await system.shutdown()
    }

    @Test("a parent answers in the turn in which it restarts a child", .proves("mail-13"))
    func restarts() async throws {
        let children = Journal<ActorRef<Puppet.Message>>()
        let parent = try world.system.spawn { Puppet(journal) }
        parent.act { children.note(try $0.spawn(options: SpawnOptions(restart: .permanent)) { Puppet() }) }
        world.settle()
        children.entries[0].act { _ in throw Planned() }
        parent.send(.note("answer"))
        for _ in 0..<2 { world.scheduler.step() }
        #expect(journal.entries == ["answer"])
        await world.shutdown()
    }

    // MARK: What keeps its priority

    @Test(
        "a fast stop during other system mail overtakes messages",
        .proves("mail-13"),
        arguments: Kind.allCases,
        [false, true]
    )
    func stopFirst(kind: Kind, kills: Bool) async throws {
        let actor = try kind.spawn(in: world, journal)
        actor.send(Step { journal.note("message") })
        actor.cell.floodWithSystemMail {
            if kills { actor.kill() } else { ActorHandle(actor).stopAtOnce() }
            return false
        }
        world.scheduler.step()
        #expect(journal.entries == [])
        await world.shutdown()
    }

    @Test("a message never overtakes system mail that was posted before it", arguments: Kind.allCases)
    func order(kind: Kind) async throws {
        let actor = try kind.spawn(in: world, journal)
        actor.send(Step {})
        actor.cell.floodWithSystemMail {
            actor.cell.header.post(.call { journal.note("system") })
            // These displace the first message from a bounded mailbox.
            for _ in 0..<3 { actor.send(Step { journal.note("message") }) }
            return false
        }
        world.settle()
        #expect(journal.entries.filter { $0 != "batch" } == ["system", "message", "message", "message"])
        await world.shutdown()
    }

    @Test(
        "a stop that follows a handler's resumption overtakes messages",
        .proves("mail-13"),
        arguments: [false, true]
    )
    func stopAfterResumption(kills: Bool) async throws {
        let gate = AsyncGate()
        let actor = try world.system.spawn(options: SpawnOptions(restart: .temporary)) { AsyncPuppet() }
        actor.act { _ in await gate.wait() }
        world.settle()
        gate.open()
        if kills { actor.kill() } else { actor.stop() }
        actor.act { _ in journal.note("message") }
        world.settle()
        #expect(journal.entries == [])
        await world.shutdown()
    }

    @Test("a link that follows a handler's resumption delivers its exit")
    func linkAfterResumption() async throws {
        let gate = AsyncGate()
        let actor = try world.system.spawn { AsyncPuppet() }
        actor.act { context in
            context.trapExits { _ in .act { _ in journal.note("exit") } }
            await gate.wait()
        }
        world.settle()
        gate.open()
        try world.system.spawn(options: SpawnOptions(restart: .temporary)) { Puppet() }.act { context in
            context.link(actor)
            context.stop()
        }
        world.scheduler.runNewestFirst()
        #expect(journal.entries == ["exit"])
        await world.shutdown()
    }

    // MARK: Other sources

    enum Source: CaseIterable { case messages, timers, replies, heldReplies, stash, waitingSenders, systemMail }

    /// Gives the actor the next item of `source` whenever it has handled one.
    private struct Feed: Sendable {
        let source: Source
        let helper: ActorRef<Puppet.Message>
        let tasks: SteppedExecutor
        let items = Counter()

        /// A full mailbox still takes a timer's message.
        private static func send(_ message: Puppet.Message, _ context: borrowing Context<Puppet.Message>) {
            if context.myself.offer(message) != nil { context.after(.zero, send: message) }
        }

        func next(_ context: borrowing Context<Puppet.Message>) {
            let myself = context.myself
            let item = Puppet.Message.act { context in
                items.up()
                next(context)
            }
            switch source {
            case .messages: Self.send(item, context)
            case .timers: context.after(.milliseconds(1), send: item)
            case .replies: context.ask(helper, timeout: .seconds(45), { .count($0) }) { _ in item }
            case .heldReplies:
                // The result comes before all messages. So the next ask begins in the mailbox, as does the next stash.
                let ask = Puppet.Message.act { context in
                    context.ask(helper, timeout: .seconds(45), holdingMailbox: true, { .count($0) }) { _ in item }
                }
                Self.send(ask, context)
            case .stash:
                let stash = Puppet.Message.act { context in
                    try context.stash(item)
                    context.unstash()
                }
                Self.send(stash, context)
            case .waitingSenders:
                // More senders than the mailbox has room for.
                for _ in 0..<(items.value == 0 ? 8 : 1) {
                    Task(executorPreference: tasks) { try? await myself.sendWhenRoom(item) }
                }
            case .systemMail:
                myself.cell.floodWithSystemMail {
                    items.up()
                    return items.value < 1000
                }
            }
        }
    }

    @Test(
        "two endless sources of work both make progress",
        .proves("mail-13"),
        arguments: Source.allCases,
        Source.allCases
    )
    func sources(first: Source, second: Source) async throws {
        let tasks = SteppedExecutor()
        let helper = try world.system.spawn { Puppet() }
        let feeds = [first, second].map { Feed(source: $0, helper: helper, tasks: tasks) }
        let isBounded = first == .waitingSenders || second == .waitingSenders
        let options = SpawnOptions(mailbox: isBounded ? .bounded(4, overflow: .suspendSender) : .unbounded)
        let actor = try world.system.spawn(options: options) { Puppet() }
        actor.act { context in
            for feed in feeds { feed.next(context) }
        }
        for _ in 0..<200 where feeds.contains(where: { $0.items.value < 5 }) {
            world.scheduler.step()
            world.time.advance(by: .milliseconds(1))
            tasks.runTasks()
        }
        for feed in feeds { #expect(feed.items.value >= 5, "\(feed.source)") }
        // The sources are endless.
        actor.kill()
        tasks.settle(world)
        await world.shutdown()
    }
}
