import ConclaveTestSupport
import Testing

@testable import Conclave

/// The cost of an operation on one actor must not grow with the number of related actors or messages.
///
/// These tests count steps and read no clock. `Steps` lists the work that they cannot see.
@Suite(
    .admitted(.alone),
    .timeLimit(.minutes(3)),
    .enabled(if: Steps.areCounted, "this build or system cannot count steps")
)
struct CostTests {
    private static let sizes = (few: 200, many: 1_600)
    /// Linear work grows 8 times, and quadratic work 64 times. The margin is for heaps, binary searches and
    /// the collisions in hash tables, which differ in each process.
    private static let growthLimit = 12.0

    /// How many times as many steps `work` takes for eight times as many objects.
    private func growth(_ work: (SteppedWorld, Int) throws -> Void) async throws -> Double {
        func steps(_ count: Int) async throws -> Double {
            let world = SteppedWorld(restartIntensity: RestartIntensity(count + 1, per: .seconds(5)))
            let steps = try Steps.count { try work(world, count) }
            // Some work leaves mail and asks open, and only its cost matters here.
            world.system.kill()
            world.scheduler.release()
            await world.system.shutdown()
            return Double(steps)
        }
        // The first run also pays for what the runtime sets up once.
        _ = try await steps(Self.sizes.few)
        let few = try await steps(Self.sizes.few)
        try #require(few >= Double(Self.sizes.few), "the counter does not see this work")
        return try await steps(Self.sizes.many) / few
    }

    func expectLinear(
        _ location: SourceLocation = #_sourceLocation,
        _ work: (SteppedWorld, Int) throws -> Void
    ) async throws {
        let growth = try await growth(work)
        #expect(growth < Self.growthLimit, sourceLocation: location)
    }

    @Test("the counter accepts a linear loop")
    func linearLoop() async throws {
        try await expectLinear { _, count in
            let objects = (0..<count).map { _ in Counter() }
            for object in objects { object.up() }
        }
    }

    @Test("the counter refuses a search of an array for each of its elements")
    func quadraticSearch() async throws {
        let ofObjects = try await growth { _, count in
            let objects = (0..<count).map { _ in Counter() }
            for object in objects { _ = objects.firstIndex { $0 === object } }
        }
        let ofNumbers = try await growth { _, count in
            let numbers = Array(0..<count)
            for number in numbers { _ = numbers.firstIndex(of: number) }
        }
        #expect(ofObjects > 4 * Self.growthLimit)
        #expect(ofNumbers > 4 * Self.growthLimit)
    }

    private struct Failing: Behavior {
        func receive(_ reply: consuming Reply<Int>, _ context: borrowing Context<Reply<Int>>) throws { throw Planned() }
    }

    @Test(
        "a key that keeps failing works off its backlog in linear time",
        arguments: [Mailbox.unbounded, .bounded(4, overflow: .suspendSender)],
        [false, true]
    )
    func failingKey(mailbox: Mailbox, failsToStart: Bool) async throws {
        try await expectLinear { world, count in
            let keyed = try world.system.spawn {
                KeyedActors(idleTime: .seconds(600), options: SpawnOptions(mailbox: mailbox)) { (_: Int) in
                    if failsToStart { throw Planned() }
                    return Failing()
                }
            }
            let failures = Journal<String>()
            try world.system.spawn { Puppet(failures) }.act { context in
                for _ in 0..<count { context.ask(keyed, { .to(0, $0) }) { _ in .note("failed") } }
            }
            world.settle()
            #expect(failures.entries.count == count)
        }
    }

    @Test("the counter refuses a copy of an array for each of its elements")
    func quadraticCopy() async throws {
        let growth = try await growth { _, count in
            var numbers = Array(0..<count)
            for index in 0..<count {
                let before = numbers
                numbers[index] = 0
                withExtendedLifetime(before) {}
            }
        }
        #expect(growth > 4 * Self.growthLimit)
    }

    @Test("timers of one actor that fire together")
    func timers() async throws {
        try await expectLinear { world, count in
            let actor = try world.system.spawn { Puppet() }
            let journal = Journal<Int>()
            actor.act { context in
                for _ in 0..<count { context.after(.seconds(1), send: .act { _ in journal.note(1) }) }
            }
            world.settle()
            world.advance(by: .seconds(1))
            #expect(journal.count == count)
        }
    }

    @Test("timers of one actor that are cancelled, in any order")
    func cancelledTimers() async throws {
        try await expectLinear { world, count in
            try world.system.spawn { Puppet() }.act { context in
                let timers = (0..<count).map { _ in context.after(.seconds(1), send: .note("late")) }
                for offset in 0..<7 {
                    for index in stride(from: offset, to: count, by: 7) { context.cancel(timers[index]) }
                }
            }
            world.settle()
            #expect(world.system.liveTimerCount == 0)
        }
    }

    @Test("monitored actors that end")
    func monitors() async throws {
        try await expectLinear { world, count in
            let journal = Journal<String>()
            let watcher = try world.system.spawn { Puppet(journal) }
            // Each has 50 monitors. The cost of more actors would hide that of the monitors.
            let others = try (0..<count / 50).map { _ in try world.system.spawn { Puppet() } }
            watcher.act { context in
                for number in 0..<count { context.monitor(others[number % others.count]) { .note("\($0)") } }
            }
            world.settle()
            for other in others { other.stop() }
            world.settle()
            #expect(journal.count == count)
        }
    }

    @Test("monitors of one actor whose watchers end")
    func watchers() async throws {
        try await expectLinear { world, count in
            let target = try world.system.spawn { Puppet() }
            let ends = Counter()
            let watchers = try (0..<count).map { _ in try world.system.spawn { Puppet(stopping: { _, _ in ends.up() }) }
            }
            for watcher in watchers { watcher.act { $0.monitor(target) { _ in .note("") } } }
            world.settle()
            for watcher in watchers { watcher.stop() }
            world.settle()
            #expect(ends.value == count)
        }
    }

    @Test("links of one actor, made, taken back and ended")
    func links() async throws {
        try await expectLinear { world, count in
            let journal = Journal<String>()
            let hub = try world.system.spawn {
                Puppet(journal, starting: { $0.trapExits { .note("\($0.reason)") } })
            }
            let others = try (0..<count).map { _ in try world.system.spawn { Puppet() } }
            hub.act { context in
                for other in others { context.link(other) }
                for other in others[..<(count / 2)] { context.unlink(other) }
            }
            world.settle()
            for other in others { other.stop() }
            world.settle()
            #expect(journal.count == count - count / 2)
        }
    }

    @Test("a group restart")
    func groupRestart() async throws {
        try await expectLinear { world, count in
            let starts = Counter()
            let parent = try world.system.spawn { Puppet(starting: { $0.supervise(.oneForAll) }) }
            parent.act { context in
                for number in 0..<count {
                    // Every fourth child has ended before the group restart, which starts it again.
                    let child = try context.spawn(options: .transient) { Puppet(starting: { _ in starts.up() }) }
                    if number % 4 == 1 { child.act { $0.stop() } }
                    if number == 0 {
                        context.after(.seconds(1), send: .act { _ in child.act { _ in throw Planned() } })
                    }
                }
            }
            world.settle()
            world.advance(by: .seconds(1))
            #expect(starts.value == 2 * count)
        }
    }

    @Test("children of a group that all fail at once")
    func groupFailure() async throws {
        try await expectLinear { world, count in
            let starts = Counter()
            let parent = try world.system.spawn { Puppet(starting: { $0.supervise(.oneForAll) }) }
            parent.act { context in
                for _ in 0..<count {
                    try context.spawn(options: .permanent) { Puppet(starting: { _ in starts.up() }) }
                        .act { _ in if starts.value == count { throw Planned() } }
                }
            }
            world.settle()
            #expect(starts.value == 2 * count)
        }
    }

    @Test("significant children that end, where the last one ends the parent")
    func significantChildren() async throws {
        try await expectLinear { world, count in
            let ends = Counter()
            let parent = try world.system.spawn {
                Puppet(
                    starting: { $0.supervise(.oneForOne, autoShutdown: .allSignificant) },
                    stopping: { _, _ in ends.up() }
                )
            }
            parent.act { context in
                for _ in 0..<count {
                    try context.spawn(options: SpawnOptions(isSignificant: true)) { Puppet() }.act { $0.stop() }
                }
            }
            world.settle()
            #expect(ends.value == 1)
        }
    }

    @Test("joining, reading and leaving a group")
    func groups() async throws {
        try await expectLinear { world, count in
            let actors = try (0..<count).map { _ in try world.system.spawn { Puppet() } }
            let group = Group<Puppet.Message>()
            for actor in actors { group.join(actor) }
            #expect(group.members == actors)
            for actor in actors { actor.stop() }
            world.settle()
            #expect(group.count == 0)
        }
    }

    @Test("a change to a large list copies a small part of it, even while it is read")
    func orderedEntries() {
        let count = 8_000
        let objects = (0..<count).map { _ in Counter() }
        var entries = OrderedEntries<Int>()
        for (index, object) in objects.enumerated() { _ = entries.set(index, for: ObjectIdentifier(object)) }
        var replaced: [Int?] = []
        let steps = Steps.count {
            for (index, object) in objects.enumerated() {
                let before = entries.all
                let id = ObjectIdentifier(object)
                replaced.append(index % 2 == 0 ? entries.remove(id) : entries.set(-index, for: id))
                withExtendedLifetime(before) {}
            }
        }
        // A copy of the whole list takes one step for each entry, and at least half of the entries remain.
        #expect(steps / count < count / 8)
        #expect(replaced == Array(0..<count))
        #expect(entries.count == count / 2)
        #expect(Array(entries.all.prefix(3)) == [-1, -3, -5])
        #expect(entries[ObjectIdentifier(objects[3])] == -3)
        #expect(entries[ObjectIdentifier(objects[2])] == nil)
    }

    @Test("one actor on many lists")
    func lists() async throws {
        try await expectLinear { world, count in
            let actor = try world.system.spawn { Puppet() }
            let topics = (0..<count).map { _ in Topic<Int>() }
            for topic in topics { topic.subscribe(actor) { _ in nil } }
            world.settle()
            for topic in topics { topic.unsubscribe(actor) }
            for (number, topic) in topics.enumerated() {
                topic.subscribe(actor) { _ in nil }
                try world.system.registry.register("name \(number)", actor)
            }
            actor.stop()
            world.settle()
            #expect(topics.allSatisfy { $0.subscriberCount == 0 })
            #expect(world.system.registry.names.isEmpty)
        }
    }

    @Test("children of one parent that fail again and again")
    func restarts() async throws {
        try await expectLinear { world, count in
            let actor = try world.system.spawn(options: .permanent) { Puppet() }
            for _ in 0..<count { actor.act { _ in throw Planned() } }
            world.settle()
            #expect(world.system.counts.restarts == count)
        }
    }

    // The next two tests notice if waiting messages are received, copied or collected again for each answer. They do
    // not notice a bare walk along their nodes.

    @Test(
        "an actor that holds its mailbox for each answer while many messages wait",
        arguments: [Mailbox.unbounded, .bounded(10_000, overflow: .rejectNewest)]
    )
    func heldMailbox(mailbox: Mailbox) async throws {
        try await expectLinear { world, count in
            let journal = Journal<String>()
            let target = try world.system.spawn { Puppet() }
            let actor = try world.system.spawn(options: SpawnOptions(mailbox: mailbox)) { Puppet(journal) }
            for _ in 0..<count {
                actor.act { $0.ask(target, holdingMailbox: true, { .count($0) }, { .note(describe($0)) }) }
            }
            world.settle()
            #expect(journal.entries == (1...count).map { "\($0)" })
        }
    }

    @Test("an actor that takes one of many stashed messages after each answer")
    func unstashFirst() async throws {
        try await expectLinear { world, count in
            let journal = Journal<String>()
            let target = try world.system.spawn { Puppet() }
            let request: Puppet.Act = { context in
                context.ask(target, { .count($0) }) { answer in
                    journal.note(describe(answer))
                    return .act { $0.unstashFirst() }
                }
            }
            try world.system.spawn { Puppet() }.act { context in
                for _ in 0..<count { try context.stash(.act(request), limit: count) }
                context.unstashFirst()
            }
            world.settle()
            #expect(journal.entries == (1...count).map { "\($0)" })
        }
    }
}
