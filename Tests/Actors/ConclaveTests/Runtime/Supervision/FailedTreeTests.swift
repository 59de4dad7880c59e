import ConclaveTestSupport
import Testing

@testable import Conclave

/// The children of a failed parent refuse outside senders, finish their work side by side, and end in order.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct FailedTreeTests {
    private struct Echo: Behavior {
        func receive(_ reply: Reply<Int>, _ context: borrowing Context<Reply<Int>>) { reply(1) }
    }

    private let world = SteppedWorld()
    private let children = Journal<ActorRef<Int>>()
    private let done = Journal<Int>()
    /// Never answers `keep`.
    private let service: ActorRef<Puppet.Message>

    init() throws { service = try world.system.spawn { Puppet() } }

    /// Spawns a parent that has children only in its first incarnation.
    private func spawnParent(in system: ActorSystem, _ spawn: @escaping Puppet.Act) throws -> ActorRef<Puppet.Message> {
        let parent = try system.spawn(options: .permanent) { Puppet() }
        parent.act(spawn)
        return parent
    }

    /// Returns the number of steps of 0.1 s until the restart.
    private func fail(_ parent: ActorRef<Puppet.Message>, eachStep: () -> Void = {}) -> Int {
        parent.act { _ in throw Planned() }
        world.settle()
        var steps = 0
        while world.system.counts.restarts == 0, steps < 1000 {
            eachStep()
            world.settle()
            world.advance(by: .milliseconds(100))
            steps += 1
        }
        return steps
    }

    @Test(
        "overloaded children do not add up, and drop no accepted mail",
        .proves("stop-23"),
        arguments: FinishingTests.mailboxes
    )
    func overload(_ mailbox: Mailbox) async throws {
        let parent = try spawnParent(in: world.system) { context in
            for index in 0..<5 {
                let child = Stage(milliseconds: 100, stopping: { done.note(-index - 1) }).then { _, _ in done.note(0) }
                children.note(try context.spawn(options: SpawnOptions(mailbox: mailbox)) { child })
            }
        }
        world.settle()
        for child in children.entries { for _ in 0..<10 { child.send(0) } }
        #expect(fail(parent) { for child in children.entries + children.entries { child.send(0) } } == 10)
        #expect(done.entries.count { $0 == 0 } == 50 && done.entries.filter { $0 < 0 } == [-5, -4, -3, -2, -1])
        #expect(world.system.deadLetterCount == 100)
        await world.shutdown()
    }

    @Test("children that poll use up their time together", .proves("stop-23"))
    func pollers() async throws {
        @Sendable func poll(_ context: borrowing Context<Puppet.Message>) {
            context.ask(service, timeout: .milliseconds(300), { .keep($0) }, { _ in .act(poll) })
        }
        let parent = try spawnParent(in: world.system) { context in
            for _ in 0..<20 { try context.spawn { Puppet(starting: poll) } }
        }
        #expect(fail(parent) == 50)
        await world.shutdown()
    }

    @Test("work that a late message begins gets its own time", .proves("stop-23"))
    func lateWork() async throws {
        let parent = try spawnParent(in: world.system) { context in
            let older = try context.spawn { Puppet() }
            let younger = try context.spawn {
                Stage(milliseconds: 4000).then { _, _ in
                    older.act { context in
                        context.ask(service, timeout: .seconds(2), { .keep($0) }, { _ in .act { _ in done.note(0) } })
                    }
                }
            }
            older.act { $0.ask(service, timeout: .seconds(1), { .keep($0) }, { _ in .note("early") }) }
            for number in 0..<2 { younger.send(number) }
        }
        #expect(fail(parent) == 100)
        #expect(done.count == 2)
        await world.shutdown()
    }

    @Test("siblings still reach each other, also through a group, which others find empty", .proves("stop-23"))
    func siblings() async throws {
        let group = Group<Int>()
        let parent = try spawnParent(in: world.system) { context in
            let store = try context.spawn { Stage().then { number, _ in done.note(number) } }
            group.join(store)
            let front = try context.spawn {
                Stage(milliseconds: 100, stopping: { store.send(9) }).then { number, _ in
                    if number == 0 { group.broadcast(number) } else { group.nextMember()?.send(number) }
                }
            }
            for number in 0..<2 { front.send(number) }
        }
        _ = fail(parent) { #expect(group.nextMember() == nil && group.count == 0) }
        #expect(done.entries == [0, 1, 9])
        await world.shutdown()
    }

    @Test("the tasks of a child are no outsiders", .proves("stop-23"), arguments: [false, true])
    func tasks(usesRun: Bool) async throws {
        let system = ActorSystem("tasks", failureOutput: .none)
        let gate = AsyncGate()
        let parent = try spawnParent(in: system) { context in
            let store = try context.spawn { Echo() }
            let ask: @Sendable () async -> Void = { done.note((try? await store.ask { $0 }) ?? 0) }
            let child = try context.spawn { Puppet() }
            if usesRun {
                child.act {
                    $0.run({
                        await gate.wait()
                        await ask()
                    }) { _ in .note("done") }
                }
            } else {
                // The child cannot end before its task has asked.
                try context.spawn { AsyncPuppet() }.act { _ in
                    await gate.wait()
                    child.act { _ in Task { await ask() } }
                    _ = await done.first(1)
                }
            }
            // It stops first, and so after the failure.
            try context.spawn { Stage(stopping: { gate.open() }) }
        }
        parent.act { _ in throw Planned() }
        #expect(await done.first(1) == [1])
        await system.shutdown()
        await world.shutdown()
    }
}
