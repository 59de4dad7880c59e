import ConclaveTestSupport
import Testing

@testable import Conclave

/// The task of a handler reuses its asks. Nothing of an earlier ask may reach a later one.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct AwaitedAskReuseTests {
    private typealias Ask = @Sendable (Duration) async throws -> Int

    private struct Scene {
        let world = SteppedWorld()
        let results = Journal<String>()
        let replies = Journal<Reply<Int>>()
        let asker: ActorRef<AsyncPuppet.Message>

        init() throws { asker = try world.system.spawn { AsyncPuppet() } }

        /// The server puts each reply into `replies`.
        func server(awaits: Bool) throws -> Ask {
            let replies = replies
            guard awaits else {
                let server = try world.system.spawn { Puppet() }
                return { try await server.ask(timeout: $0) { reply in .act { _ in replies.note(reply) } } }
            }
            let server = try world.system.spawn { AsyncPuppet() }
            return { try await server.ask(timeout: $0) { reply in .act { _ in replies.note(reply) } } }
        }

        /// One handler makes all asks. The first has a timeout of 1 s, the second of 2 s, and so on.
        func run(_ asks: Ask...) {
            asker.act { [results] _ in
                for (seconds, ask) in zip(1..., asks) {
                    do { results.note("\(try await ask(.seconds(seconds)))") } catch {
                        results.note(error is AskCycle ? "cycle" : describe(Result<Int, any Error>.failure(error)))
                    }
                }
            }
            world.settle()
        }

        /// Answers the newest ask, and drops the replies before the asker runs.
        func answer(_ value: Int) {
            replies.clear { $0.last?(value) }
            world.settle()
        }
    }

    @Test("a handler reuses its ask, and releases it when its task ends", arguments: [false, true])
    func reuse(serverAwaits: Bool) async throws {
        let scene = try Scene()
        let ask = try scene.server(awaits: serverAwaits)
        scene.run(ask, ask)
        weak var first: AskPromise?
        first = scene.replies.entries.first?.token.promise
        scene.answer(1)
        let isReused = scene.replies.entries.map { $0.token.promise === first }
        scene.answer(2)
        #expect(isReused == [true] && first == nil)
        #expect(scene.results.entries == ["1", "2"] && scene.world.system.timers.all.isEmpty)
        await scene.world.shutdown()
    }

    @Test("the reply of an earlier ask never answers a later one", .proves("ask-2"), arguments: [false, true])
    func earlierReply(serverAwaits: Bool) async throws {
        let scene = try Scene()
        let ask = try scene.server(awaits: serverAwaits)
        scene.run(ask, ask)
        scene.replies.entries[0](1)
        scene.world.settle()
        scene.replies.entries[0](2)
        scene.answer(3)
        #expect(scene.results.entries == ["1", "3"] && scene.world.system.lateReplyCount == 1)
        await scene.world.shutdown()
    }

    @Test("a reused ask has its own timeout", .proves("ask-1", "ask-4"), arguments: [false, true])
    func ownTimeout(serverAwaits: Bool) async throws {
        let scene = try Scene()
        let ask = try scene.server(awaits: serverAwaits)
        scene.run(ask, ask)
        scene.answer(1)
        scene.world.advance(by: .seconds(2) - .nanoseconds(1))
        #expect(scene.results.entries == ["1"])
        scene.world.advance(by: .nanoseconds(1))
        #expect(scene.results.entries == ["1", "timeout"])
        await scene.world.shutdown()
    }

    @Test("a later ask times out on the clock of its own target", .proves("ask-1"))
    func otherSystem() async throws {
        let scene = try Scene()
        let other = try Scene()
        try scene.run(scene.server(awaits: false), other.server(awaits: false))
        scene.answer(1)
        other.world.advance(by: .seconds(2))
        scene.world.settle()
        #expect(scene.results.entries == ["1", "timeout"])
        await other.world.shutdown()
        await scene.world.shutdown()
    }

    @Test("a later ask that closes a cycle fails at once", arguments: [false, true])
    func cycle(serverAwaits: Bool) async throws {
        let scene = try Scene()
        let other = try scene.world.system.spawn { AsyncPuppet() }
        try scene.run(scene.server(awaits: serverAwaits), { try await other.ask(timeout: $0) { .count($0) } })
        other.act { [asker = scene.asker] _ in _ = try await asker.ask { .count($0) } }
        scene.world.settle()
        scene.answer(1)
        #expect(scene.results.entries == ["1", "cycle"])
        await scene.world.shutdown()
    }
}
