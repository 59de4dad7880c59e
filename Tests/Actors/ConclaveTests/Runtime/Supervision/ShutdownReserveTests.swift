import ConclaveTestSupport
import Testing

@testable import Conclave

/// The end of a shutdown whose limit is 16 s. Its reserve begins after 12 s, and half of it is over after 14 s.
@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct ShutdownReserveTests {
    private typealias Hook = @Sendable (borrowing Context<Duration>) async throws -> Void

    /// Sleeps as long as each message says.
    private struct Sleeper<Kind>: AsyncBehavior {
        var hook: Hook

        func receive(_ time: consuming Duration, _ context: borrowing Context<Duration>) async throws {
            try await context.sleep(for: time)
        }
        func stopping(_ reason: ExitReason, _ context: borrowing Context<Duration>) async throws {
            try await hook(context)
        }
    }

    private enum Cart {}
    private enum Session {}

    private let world = SteppedWorld()
    /// The hooks that have finished, with the milliseconds since the shutdown began.
    private let saves = Journal<(name: String, time: Int)>()

    private var names: [String] { saves.entries.map(\.name) }

    private func save(_ name: String, after time: Duration = .zero, in store: ActorRef<Puppet.Message>? = nil) -> Hook {
        { [saves, clock = world.time, start = world.time.now] context in
            if time > .zero { try await context.sleep(for: time) }
            if let store { _ = try await store.ask(timeout: .seconds(45)) { .count($0) } }
            saves.note((name, Int((clock.now - start) / 1_000_000)))
        }
    }

    @discardableResult
    private func spawn<Kind>(_ kind: Kind.Type, backlog: Int = 0, _ hook: @escaping Hook) throws -> ActorRef<Duration> {
        let actor = try world.system.spawn { Sleeper<Kind>(hook: hook) }
        for _ in 0..<backlog { actor.send(.milliseconds(100)) }
        return actor
    }

    private func shutDown(within limit: Duration = .seconds(16)) async throws {
        let shutdown = Task { [world] in await world.system.shutdown(within: limit) }
        try await waitUntil {
            world.settle()
            return world.system.endReport.isShuttingDown
        }
        for _ in 0..<Int((limit + .seconds(1)) / .milliseconds(10)) where world.system.root != nil {
            world.advance(by: .milliseconds(10))
        }
        await shutdown.value
        #expect(world.system.liveTimerCount == 0)
    }

    @Test(
        "a shutdown keeps its last quarter, but at most 4 s, for stopping",
        arguments: [(limit: 4, reserve: 1), (limit: 16, reserve: 4), (limit: 30, reserve: 4)]
    )
    func length(limit: Int, reserve: Int) async throws {
        try spawn(Cart.self, backlog: 1000, save("busy"))
        try await shutDown(within: .seconds(limit))
        let start = (limit - reserve) * 1000
        #expect((start...start + 100).contains(try #require(saves.entries.first).time))
    }

    @Test("in the reserve, actors that are not behind keep their mail and their order")
    func onlyThoseBehind() async throws {
        let store = try world.system.spawn { Puppet() }
        for name in ["a", "b", "c"] { try spawn(Cart.self, save(name, after: .milliseconds(200), in: store)) }
        try spawn(Cart.self, backlog: 1000, save("busy", in: store))
        try await shutDown()
        #expect(names == ["busy", "c", "b", "a"])
    }

    @Test("all actors that are behind give up their mail when the reserve begins")
    func allThoseBehind() async throws {
        for _ in 0..<20 { try spawn(Cart.self, backlog: 1000, save("busy", after: .seconds(3))) }
        try await shutDown()
        #expect(saves.count == 20)
    }

    @Test("a handler that runs when the reserve begins gets a quarter of it")
    func runningHandler() async throws {
        let actor = try spawn(Cart.self, save("busy"))
        for _ in 0..<5 { actor.send(.milliseconds(3900)) }
        try await shutDown()
        #expect(saves.entries.map(\.time) == [13_000])
    }

    @Test("hundreds of slow hooks of two types still save through an older actor")
    func manySavers() async throws {
        let store = try world.system.spawn { Puppet() }
        for _ in 0..<200 {
            try spawn(Cart.self, save("cart", after: .milliseconds(100), in: store))
            try spawn(Session.self, save("session", after: .milliseconds(100), in: store))
        }
        try await shutDown()
        #expect(saves.count == 400)
    }

    @Test("after half of the reserve, all actors stop together")
    func together() async throws {
        try spawn(Cart.self, save("older", after: .milliseconds(1900)))
        try spawn(Session.self, backlog: 1000, save("busy", after: .seconds(3)))
        try await shutDown()
        #expect(saves.entries.first { $0.name == "older" }?.time == 15_900)
    }

    @Test("an actor that is spawned late in the reserve is hurried too")
    func lateSpawn() async throws {
        let hook = save("late")
        let parent = try world.system.spawn { AsyncPuppet() }
        try spawn(Cart.self, backlog: 1000, save("busy", after: .seconds(3)))
        let timer = TimerCallback { _ in
            parent.act { context in
                try await context.sleep(for: .milliseconds(200))
                let child = try context.spawn { Sleeper<Session>(hook: hook) }
                for _ in 0..<1000 { child.send(.milliseconds(100)) }
            }
        }
        world.system.timers.add(timer, deadline: world.system.timers.deadline(after: .milliseconds(13_900)))
        try await shutDown()
        #expect(names.contains("late"))
    }

    @Test("the reserve leaves the library's actors and their descendants alone")
    func library() async throws {
        let hook = save("singleton")
        try ActorOrigin.library.marking {
            _ = try world.system.spawnSupervisor { context in
                let child = try ActorOrigin.program.marking { try context.spawn { Sleeper<Cart>(hook: hook) } }
                for _ in 0..<150 { child.send(.milliseconds(100)) }
            }
        }
        try await shutDown()
        #expect(saves.entries.map(\.time) == [15_000])
    }
}
