import ConclaveTestSupport
import Testing

@testable import Conclave

/// Groups and subscriptions while their actors stop or restart.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct StoppingMemberTests {
    enum End: CaseIterable { case stop, byParent, failure, ownStop }

    /// Takes a second for each negative number, and for its `stopping`.
    private struct Worker: AsyncBehavior {
        var failsInStopping = false

        func receive(_ number: Int, _ context: borrowing Context<Int>) async throws {
            if number == 1 { throw Planned() }
            if number == 2 { context.stop() }
            if number < 0 { try await context.sleep(for: .seconds(1)) }
        }

        func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) async throws {
            try await context.sleep(for: .seconds(1))
            if failsInStopping { throw Planned() }
        }
    }

    private let world = SteppedWorld()
    private let group = Group<Int>()
    private let topic = Topic<Int>()
    private let changes = Journal<String>()
    private let received = Journal<Int>()

    init() {
        group.changes.observe { [changes] in if case .left = $0 { changes.note("left") } else { changes.note("joined") }
        }
    }

    @Test("an actor leaves its groups when it stops taking mail", .proves("name-2", "name-7"), arguments: End.allCases)
    func leaves(end: End) async throws {
        let leaving = try world.system.spawn { Worker() }
        let staying = try world.system.spawn { Stage() }
        for member in [leaving, staying] { group.join(member) }
        leaving.send(end == .failure ? 1 : end == .ownStop ? 2 : -1)
        if end == .stop { leaving.stop() } else if end == .byParent { world.system.stop(leaving) }
        if end != .stop { world.settle() }
        #expect((0..<3).map { _ in group.nextMember() } == [staying, staying, staying])
        #expect(group.members == [staying] && group.count == 1)
        group.join(leaving)
        group.broadcast(0)
        world.settle()
        for _ in 0..<2 { world.advance(by: .seconds(1)) }
        #expect(changes.entries == ["joined", "joined", "left"] && world.system.deadLetterCount == 0)
        await world.shutdown()
    }

    @Test(
        "an actor that restarts is in its groups again",
        .proves("name-2"),
        arguments: [RestartType.permanent, .transient]
    )
    func restarts(restart: RestartType) async throws {
        let isFirst = Guarded(true)
        let member = try world.system.spawn(options: SpawnOptions(restart: restart)) {
            Worker(failsInStopping: isFirst.withLock { exchange(&$0, with: false) })
        }
        group.join(member)
        member.stop()
        world.settle()
        world.advance(by: .seconds(1))
        #expect(group.members == [member])
        #expect(changes.entries == (restart == .permanent ? ["joined"] : ["joined", "left", "joined"]))
        await world.shutdown(takingUpTo: .seconds(1))
    }

    @Test("two filters both deliver, and a restart replaces only the actor's own", .proves("name-5"))
    func twoFilters() async throws {
        let subscribe: @Sendable (borrowing Context<Int>) -> Void = { context in
            for wanted in [1, 2] { topic.subscribe(context.myself) { $0 == wanted ? $0 : nil } }
        }
        let auditor = try world.system.spawn(options: .permanent) {
            Stage(starting: subscribe).then { number, _ in received.note(number) }
        }
        topic.subscribe(auditor) { $0 == 3 ? $0 : nil }
        for _ in 0..<2 {
            for number in 1...4 { topic.publish(number) }
            auditor.stop()
            world.settle()
        }
        #expect(received.entries == [1, 2, 3, 1, 2, 3] && topic.subscriberCount == 3)
        topic.unsubscribe(auditor)
        #expect(topic.subscriberCount == 0)
        await world.shutdown()
    }

    @Test("the children of a restarted parent replace the subscriptions that they make", .proves("name-5"))
    func subscribedByChild() async throws {
        let auditor = try world.system.spawn { Stage() }
        let parent = try world.system.spawn(options: .permanent) {
            Puppet(starting: { try $0.spawn { Stage(starting: { _ in topic.subscribe(auditor) { $0 } }) } })
        }
        parent.act { _ in throw Planned() }
        world.settle()
        #expect(world.system.counts.restarts == 1 && topic.subscriberCount == 1)
        await world.shutdown()
    }

    @Test("a restart also replaces the subscription that another actor has made for it", .proves("name-5"))
    func subscribedByHub() async throws {
        let hub = try world.system.spawn { Puppet() }
        let register: @Sendable (borrowing Context<Int>) -> Void = { context in
            let myself = context.myself
            hub.act { _ in topic.subscribe(myself) { $0 } }
        }
        let subscriber = try world.system.spawn(options: .permanent) { Stage(starting: register) }
        world.settle()
        subscriber.stop()
        world.settle()
        #expect(world.system.counts.restarts == 1 && topic.subscriberCount == 1)
        await world.shutdown()
    }
}
