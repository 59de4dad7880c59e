import ConclaveTestSupport
import Testing

@testable import Conclave

/// Actors without a key must not pay for keyed actors.
@Suite(
    .admitted(.alone),
    .timeLimit(.minutes(1)),
    .enabled(if: Steps.areCounted, "this build or system cannot count steps")
)
struct KeyedCostTests {
    private typealias Keyed = ActorRef<KeyedMessage<Int, AsyncPuppet.Message>>

    private static let count = 1_000

    /// The steps of one send by the calling code. An average, because only the first send wakes the actor.
    private static func stepsOfSend(to target: ActorRef<Puppet.Message>) -> Double {
        Double(Steps.count { for _ in 0..<count { target.send(.note("")) } }) / Double(count)
    }

    private static func spawnKeyed(in world: SteppedWorld) throws -> Keyed {
        try world.system.spawn { KeyedActors(idleTime: .seconds(600)) { (_: Int) in AsyncPuppet() } }
    }

    /// Asks a key, whose handler runs `handle`.
    private static func ask(
        _ key: Int,
        of keyed: Keyed,
        in world: SteppedWorld,
        _ handle: @escaping @Sendable (Reply<Int>, ActorRef<AsyncPuppet.Message>) async throws -> Void
    ) throws {
        let request: @Sendable (Reply<Int>) -> KeyedMessage<Int, AsyncPuppet.Message> = { reply in
            .to(key, .act { try await handle(reply, $0.myself) })
        }
        try world.system.spawn { Puppet() }.act { context in
            context.ask(keyed, timeout: .seconds(500), { request($0) }) { _ in .note("") }
        }
        world.settle()
    }

    @Test("keyed actors add no step to the send of a task to another actor", .proves("key-10"))
    func sendOfTask() async {
        // In a separate process, because other tests have started keyed actors.
        await #expect(processExitsWith: .success) { try await KeyedCostTests.compareSendsOfTask() }
    }

    static func compareSendsOfTask() async throws {
        let world = SteppedWorld()
        let other = SteppedWorld()
        let gate = AsyncGate()
        let replies = Journal<Reply<Int>>()
        let keys = Journal<ActorRef<AsyncPuppet.Message>>()
        let plain = try world.system.spawn { Puppet() }
        let measure = {
            defer { world.settle() }
            return stepsOfSend(to: plain)
        }
        _ = measure()
        let limit = measure() + 0.5

        try ask(0, of: spawnKeyed(in: other), in: other) { reply, _ in
            await gate.wait()
            reply(0)
        }
        #expect(measure() < limit, "a key of another system handles an ask")

        let keyed = try spawnKeyed(in: world)
        try ask(0, of: keyed, in: world) { reply, _ in reply(0) }
        #expect(measure() < limit, "a key has answered")

        try ask(1, of: keyed, in: world) { reply, _ in replies.note(reply) }
        #expect(measure() < limit, "a key has a long poll")

        keyed.send(.act { _ in await gate.wait() }, to: 2)
        world.settle()
        #expect(measure() < limit, "a handler awaits, and its key has no ask")

        // While any abandoned task lives, a sender checks that it is not that task.
        let killed = try world.system.spawn { AsyncPuppet() }
        killed.act { _ in await gate.wait() }
        world.settle()
        killed.kill()
        world.settle()
        let limitAfterKill = measure() + 0.5

        try ask(3, of: keyed, in: world) { reply, myself in
            replies.note(reply)
            keys.note(myself)
            await gate.wait()
        }
        keys.entries[0].kill()
        world.settle()
        world.advance(by: .seconds(1))
        #expect(measure() < limitAfterKill, "the handler of an ask was abandoned")

        gate.open()
        await other.shutdown()
        await world.shutdown(takingUpTo: .seconds(5), losing: .work)
    }

    @Test("a key without a limit adds no step to the sends of an actor that it asks", .proves("key-10"))
    func sendOfAskedActor() async throws {
        let world = SteppedWorld()
        let steps = Journal<Double>()
        let store = try world.system.spawn { Puppet() }
        let sink = try world.system.spawn { Puppet() }
        let askStore: AsyncPuppet.Act = { _ in
            try await store.ask { (done: Reply<Void>) in
                .act { _ in
                    steps.note(Self.stepsOfSend(to: sink))
                    done()
                }
            }
        }
        for _ in 0..<2 {
            try world.system.spawn { AsyncPuppet() }.send(.act(askStore))
            world.settle()
        }
        try Self.spawnKeyed(in: world).send(.act(askStore), to: 0)
        world.settle()
        #expect(steps.entries[2] < steps.entries[1] + 0.5)
        await world.shutdown()
    }

    @Test("an ask between other actors is followed without a record or a tick", .proves("key-10"))
    func askOfActor() async throws {
        let world = SteppedWorld()
        let replies = Journal<Reply<Int>>()
        _ = try Self.spawnKeyed(in: world)
        let target = try world.system.spawn { Puppet() }
        let before = world.system.openAsks.now
        try world.system.spawn { Puppet() }.act { context in
            context.ask(target) { (reply: Reply<Int>) in
                .act { _ in replies.note(reply) }
            } _: { _ in
                .note("")
            }
        }
        world.settle()
        let hasRecord = replies.entries[0].token.promise.keyed != nil
        let open = world.system.openAsks.oldestLoose
        replies.entries[0](1)
        let now = world.system.openAsks.now
        let answered = world.system.openAsks.oldestLoose
        #expect(!hasRecord && now == before)
        #expect(open == before && answered == .max)
        await world.shutdown()
    }
}
