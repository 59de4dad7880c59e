import ConclaveTestSupport
import Testing

@testable import Conclave

/// The cost of an operation on one actor must not grow with the number of related actors.
@Suite(.serialized, .timeLimit(.minutes(3))) struct CostTests {
    /// Runs `work`, which checks its results, for eight times `count` objects.
    ///
    /// With `CONCLAVE_MEASURE=1`, compares its time with that for `count` objects. Quadratic work takes 64 times as
    /// long, linear work 8 times. The best of several ratios counts, because other programs may use the machine.
    private func expectLinear(
        _ count: Int = 1_000,
        _ location: SourceLocation = #_sourceLocation,
        _ work: (Int) async throws -> Void
    ) async throws {
        guard TestSettings.measures else { return try await work(8 * count) }
        var ratios: [Double] = []
        while ratios.count < 5 {
            let few = try await ContinuousClock().measure { try await work(count) }
            let many = try await ContinuousClock().measure { try await work(8 * count) }
            ratios.append(many / few)
            if many / few < 24 { return }
        }
        Issue.record("eight times as many took \(ratios) times as long", sourceLocation: location)
    }

    @Test("timers of one actor that fire together")
    func timers() async throws {
        try await expectLinear { count in
            let world = SteppedWorld()
            let actor = try world.system.spawn { Puppet() }
            let journal = Journal<Int>()
            actor.act { context in
                for _ in 0..<count { context.after(.seconds(1), send: .act { _ in journal.note(1) }) }
            }
            world.settle()
            world.advance(by: .seconds(1))
            #expect(journal.count == count)
            await world.shutdown()
        }
    }

    @Test("timers of one actor that are cancelled, in any order")
    func cancelledTimers() async throws {
        try await expectLinear { count in
            let world = SteppedWorld()
            try world.system.spawn { Puppet() }.act { context in
                let timers = (0..<count).map { _ in context.after(.seconds(1), send: .note("late")) }
                for offset in 0..<7 {
                    for index in stride(from: offset, to: count, by: 7) { context.cancel(timers[index]) }
                }
            }
            world.settle()
            #expect(world.system.liveTimerCount == 0)
            await world.shutdown()
        }
    }

    @Test("monitored actors that end")
    func monitors() async throws {
        try await expectLinear { count in
            let world = SteppedWorld()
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
            await world.shutdown()
        }
    }

    @Test("monitors of one actor whose watchers end")
    func watchers() async throws {
        try await expectLinear { count in
            let world = SteppedWorld()
            let target = try world.system.spawn { Puppet() }
            let ends = Counter()
            let watchers = try (0..<count).map { _ in try world.system.spawn { Puppet(stopping: { _, _ in ends.up() }) }
            }
            for watcher in watchers { watcher.act { $0.monitor(target) { _ in .note("") } } }
            world.settle()
            for watcher in watchers { watcher.stop() }
            world.settle()
            #expect(ends.value == count)
            await world.shutdown()
        }
    }

    @Test("links of one actor, made, taken back and ended")
    func links() async throws {
        try await expectLinear { count in
            let world = SteppedWorld()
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
            await world.shutdown()
        }
    }

    @Test("a group restart")
    func groupRestart() async throws {
        try await expectLinear { count in
            let world = SteppedWorld()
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
            await world.shutdown()
        }
    }

    @Test("children of a group that all fail at once")
    func groupFailure() async throws {
        try await expectLinear { count in
            let world = SteppedWorld()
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
            await world.shutdown()
        }
    }

    @Test("significant children that end, where the last one ends the parent")
    func significantChildren() async throws {
        try await expectLinear { count in
            let world = SteppedWorld()
            let parent = try world.system.spawn {
                Puppet(starting: { $0.supervise(.oneForOne, autoShutdown: .allSignificant) })
            }
            parent.act { context in
                for _ in 0..<count {
                    try context.spawn(options: SpawnOptions(isSignificant: true)) { Puppet() }.act { $0.stop() }
                }
            }
            world.settle()
            #expect(try "\(await parent.terminated())" == "noProcess")
            await world.shutdown()
        }
    }

    @Test("joining, reading and leaving a group")
    func groups() async throws {
        try await expectLinear(2_000) { count in
            let world = SteppedWorld()
            let actors = try (0..<count).map { _ in try world.system.spawn { Puppet() } }
            let group = Group<Puppet.Message>()
            for actor in actors { group.join(actor) }
            #expect(group.members == actors)
            for actor in actors { actor.stop() }
            world.settle()
            #expect(group.count == 0)
            await world.shutdown()
        }
    }

    @Test("a change to a large list copies a small part of it, even while it is read")
    func orderedEntries() async throws {
        let objects = (0..<40_000).map { _ in Counter() }
        var entries = OrderedEntries<Int>()
        for (index, object) in objects.enumerated() { _ = entries.set(index, for: ObjectIdentifier(object)) }
        // 40,000 changes of a list of 40,000 that is being read. Copies of the whole list would take 1.6 billion steps.
        for (index, object) in objects.enumerated() {
            let before = entries.all
            if index % 2 == 0 {
                #expect(entries.remove(ObjectIdentifier(object)) == index)
            } else {
                #expect(entries.set(-index, for: ObjectIdentifier(object)) == index)
            }
            withExtendedLifetime(before) {}
        }
        #expect(entries.count == 20_000)
        #expect(Array(entries.all.prefix(3)) == [-1, -3, -5])
        #expect(entries[ObjectIdentifier(objects[3])] == -3)
        #expect(entries[ObjectIdentifier(objects[2])] == nil)
    }

    @Test("one actor on many lists")
    func lists() async throws {
        try await expectLinear { count in
            let world = SteppedWorld()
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
            await world.shutdown()
        }
    }

    @Test("children of one parent that fail again and again")
    func restarts() async throws {
        try await expectLinear { count in
            let world = SteppedWorld(restartIntensity: RestartIntensity(20_000, per: .seconds(5)))
            let actor = try world.system.spawn(options: .permanent) { Puppet() }
            for _ in 0..<count { actor.act { _ in throw Planned() } }
            world.settle()
            #expect(world.system.counts.restarts == count)
            await world.shutdown()
        }
    }
}
