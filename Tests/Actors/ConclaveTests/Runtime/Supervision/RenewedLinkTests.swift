import ConclaveTestSupport
import Testing

@testable import Conclave

/// Actors that make their links in `started`, and so again after each restart.
@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct RenewedLinkTests {
    private struct Linked {
        let world = SteppedWorld()
        private let members = Journal<ActorRef<Puppet.Message>>()
        private let journal = Journal<Int>()

        /// - Parameter partners: for each actor, those that it links to.
        init(_ partners: [[Int]]) throws {
            let starts: [Puppet.Act] = partners.map { [members] others in
                { context in
                    let all = members.entries
                    for other in others where !all.isEmpty { context.link(all[other]) }
                }
            }
            var actors: [ActorRef<Puppet.Message>] = []
            for (number, start) in starts.enumerated() {
                let actor = try world.system.spawn(options: .permanent) { [journal] in
                    journal.note(number)
                    return Puppet(starting: start)
                }
                actors.append(actor)
            }
            for actor in actors { members.note(actor) }
            for (actor, start) in zip(actors, starts) { actor.act(start) }
            world.settle()
        }

        var actors: [ActorRef<Puppet.Message>] { members.entries }
        var restarts: [Int] { actors.indices.map { number in journal.entries.count { $0 == number } - 1 } }
    }

    /// One link, a mutual pair, a chain, a ring, and each with all.
    private static let shapes: [[[Int]]] = [
        [[1], []], [[1], [0]], [[1], [2], [3], []], [[1], [2], [3], [0]], [[1, 2], [0, 2], [0, 1]],
    ]

    @Test("one failure, kill or stop restarts each linked actor once", .proves("link-7"), arguments: shapes)
    func once(_ partners: [[Int]]) async throws {
        for seed in testSeeds(count: testSize(quick: 40, full: 200)) {
            var random = TestRandom(seed: seed)
            let linked = try Linked(partners)
            // The later rounds show that the links are in place again.
            for round in 1...3 {
                let victim = linked.actors[random.below(partners.count)]
                switch random.below(3) {
                case 0: victim.act { _ in throw Planned() }
                case 1: victim.kill()
                default: victim.stop()
                }
                linked.world.scheduler.settle(using: &random)
                try #require(Set(linked.restarts) == [round], "\(repeatCommand(seed: seed))")
            }
            await linked.world.shutdown()
        }
    }

    @Test("a renewed link gets the exit of an actor that does not restart", .proves("link-7"))
    func noNextIncarnation() async throws {
        let world = SteppedWorld()
        let partner = try world.system.spawn { Puppet() }
        let exits = Journal<String>()
        let actor = try world.system.spawn(options: .permanent) {
            Puppet(
                exits,
                starting: { context in
                    context.trapExits { .note("\($0.reason)") }
                    context.link(partner)
                }
            )
        }
        world.settle()
        actor.kill()
        // The restart overtakes the partner's end.
        world.scheduler.runNewestFirst()
        #expect(exits.entries == ["killed"])
        await world.shutdown()
    }

    @Test("overlapping failures do not circle in a ring of links", .proves("link-7"), arguments: 3...5)
    func overlappingFailures(count: Int) async throws {
        for seed in testSeeds(count: 100) {
            var random = TestRandom(seed: seed)
            let world = SteppedWorld()
            let ring = Journal<ActorRef<Puppet.Message>>()
            for index in 0..<count {
                let link: Puppet.Act = { context in
                    for other in [(index + 1) % count, (index + count - 1) % count] where other < ring.count {
                        context.link(ring.entries[other])
                    }
                }
                ring.note(try world.system.spawn(options: .permanent) { Puppet(starting: link) })
            }
            world.settle()
            ring.entries[random.below(count)].stop()
            for _ in 0..<2 { ring.entries[random.below(count)].act { _ in throw Planned() } }
            world.scheduler.settle(using: &random)
            #expect(world.system.counts.restarts <= 3 * count, "\(repeatCommand(seed: seed))")
            await world.shutdown()
        }
    }
}
