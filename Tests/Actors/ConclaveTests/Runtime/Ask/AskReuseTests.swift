import ConclaveTestSupport
import Testing

@testable import Conclave

/// An actor reuses its asks. Nothing of an earlier ask may reach a later one.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct AskReuseTests {
    private struct Scene {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let replies = Journal<Reply<Int>>()
        let asker: ActorRef<Puppet.Message>
        let server: ActorRef<Puppet.Message>
        let holds: Bool

        init(holds: Bool) throws {
            self.holds = holds
            asker = try world.system.spawn { [journal] in Puppet(journal) }
            server = try world.system.spawn { Puppet() }
        }

        /// The server puts the reply into `replies`.
        func ask(seconds: Int = 5, then keep: @escaping @Sendable (PendingAsk) -> Void = { _ in }) {
            asker.act { [server, replies, holds] context in
                let pending = context.ask(server, timeout: .seconds(seconds), holdingMailbox: holds) {
                    (reply: Reply<Int>) in
                    .act { _ in replies.note(reply) }
                } _: {
                    .note(describe($0))
                }
                keep(pending)
            }
            world.settle()
        }

        /// Answers the newest ask, and drops the replies before the asker runs.
        func answer(_ value: Int) {
            replies.clear { $0.last?(value) }
            world.settle()
        }

        var spare: ObjectIdentifier? { asker.cell.sideTable?.asks.spare.map(ObjectIdentifier.init) }
    }

    @Test("an actor reuses its ask, and keyed actors follow each use", .proves("key-3"), arguments: [false, true])
    func reuse(holds: Bool) async throws {
        let scene = try Scene(holds: holds)
        scene.ask()
        scene.answer(0)
        let spare = try #require(scene.spare)
        try scene.world.system.spawn { KeyedActors(idleTime: .seconds(1)) { (_: Int) in Puppet() } }
        for value in 1...2 {
            let tick = scene.world.system.openAsks.tick()
            scene.ask()
            let used = scene.replies.entries.map { ObjectIdentifier($0.token.promise) }
            let open = scene.world.system.openAsks.oldestLoose
            scene.answer(value)
            let answered = scene.world.system.openAsks.oldestLoose
            #expect(used == [spare] && scene.spare == spare)
            #expect(open == tick + 1 && answered == .max)
        }
        #expect(scene.journal.entries == ["0", "1", "2"])
        await scene.world.shutdown()
    }

    @Test("the reply of an earlier ask never answers a later one", .proves("ask-2"), arguments: [false, true])
    func earlierReply(holds: Bool) async throws {
        let scene = try Scene(holds: holds)
        scene.ask()
        scene.replies.entries[0](1)
        scene.world.settle()
        scene.ask()
        scene.world.advance(by: .seconds(5))
        scene.ask()
        for earlier in scene.replies.entries.prefix(2) {
            #expect(!earlier.isAwaited && earlier.remainingTime == .zero)
            earlier(2)
            earlier(throwing: Planned())
        }
        scene.answer(3)
        #expect(scene.journal.entries == ["1", "timeout", "3"])
        #expect(scene.world.system.lateReplyCount == 4)
        await scene.world.shutdown()
    }

    @Test("cancelling an earlier ask leaves a later one open", .proves("ask-1"))
    func earlierCancellation() async throws {
        let scene = try Scene(holds: false)
        let pending = Journal<PendingAsk>()
        scene.ask { pending.note($0) }
        scene.answer(1)
        scene.ask()
        scene.asker.act { $0.cancel(pending.entries[0]) }
        scene.world.settle()
        scene.answer(2)
        #expect(scene.journal.entries == ["1", "2"])
        await scene.world.shutdown()
    }

    @Test("a reused ask has its own timeout", .proves("ask-1", "ask-4"), arguments: [false, true], [1, 8])
    func ownTimeout(holds: Bool, seconds: Int) async throws {
        let scene = try Scene(holds: holds)
        scene.ask()
        scene.answer(1)
        scene.ask(seconds: seconds)
        scene.world.advance(by: .seconds(seconds) - .nanoseconds(1))
        #expect(scene.replies.entries.map(\.remainingTime) == [.nanoseconds(1)])
        scene.world.advance(by: .nanoseconds(1))
        #expect(scene.journal.entries == ["1", "timeout"])
        await scene.world.shutdown()
    }

    @Test("a spare ask keeps no timer and no ended actor alive", arguments: [false, true])
    func retainsNothing(holds: Bool) async throws {
        let world = SteppedWorld()
        let before = world.system.liveCellCount
        var asker: ActorRef<Puppet.Message>? = try world.system.spawn { Puppet() }
        asker?.act { context in
            let server = try context.system.spawn { Puppet() }
            context.ask(server, holdingMailbox: holds, { .count($0) }, { _ in .act { _ in server.stop() } })
        }
        world.settle()
        #expect(world.system.liveCellCount == before + 1 && world.system.timers.all.isEmpty)
        asker.take()?.stop()
        world.settle()
        #expect(world.system.liveCellCount == before)
        await world.shutdown()
    }

    @Test("an ask of an actor in another system times out on that system's clock", .proves("ask-1"))
    func otherSystem() async throws {
        let scene = try Scene(holds: false)
        let other = try Scene(holds: false)
        scene.ask()
        scene.answer(1)
        scene.asker.act { [server = other.server] context in
            context.ask(server, { .keep($0) }, { .note(describe($0)) })
        }
        scene.world.settle()
        other.world.advance(by: .seconds(5))
        scene.world.settle()
        #expect(scene.journal.entries == ["1", "timeout"])
        await other.world.shutdown()
        await scene.world.shutdown()
    }
}
