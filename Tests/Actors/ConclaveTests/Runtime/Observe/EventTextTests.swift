import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone)) struct EventTextTests {
    @Test("events print as sentences", .proves("observe-3"))
    func sentences() async throws {
        let texts: [(SystemEvent, String)] = [
            (.actorFailed(path: "/a", error: Planned()), "/a failed: Planned()"),
            (.actorRestarted(path: "/a", restarts: 1), "/a was restarted for the 1st time"),
            (.actorRestarted(path: "/a", restarts: 12), "/a was restarted for the 12th time"),
            (.actorRestarted(path: "/a", restarts: 23), "/a was restarted for the 23rd time"),
            (.restartDelayed(path: "/a", by: .seconds(2)), "/a will be restarted in 2.0 seconds"),
            (.actorStopped(path: "/a", reason: .shutdown), "/a ended: shutdown"),
            (
                .restartsNearlyUsedUp(path: "/", child: "/a", left: 0),
                "/a fails often: after one more failure the system gives up"
            ),
        ]
        for (event, text) in texts { #expect("\(event)" == text) }

        let system = ActorSystem("texts")
        let letters = Journal<String>()
        system.onEvent { if case .deadLetter = $0 { letters.note("\($0)") } }
        let actor = try system.spawn("gone") { Puppet() }
        actor.stop()
        _ = try await actor.terminated()
        actor.send(.note("late"))
        #expect(await letters.first(1) == ["/gone did not receive a message of type Message: ended(shutdown)"])
        await system.shutdown()
    }

    @Test("onLog receives the events from its level up", .proves("observe-3"))
    func log() async throws {
        let world = SteppedWorld()
        let usual = Journal<String>()
        let all = Journal<LogLine.Level>()
        world.system.onLog { usual.note("\($0.level): \($0.text)") }
        world.system.onLog(from: .debug) { all.note($0.level) }
        let actor = try world.system.spawn("a", options: .transient) { Puppet() }
        actor.act { _ in throw Planned() }
        actor.act { $0.stop() }
        world.settle()
        #expect(usual.entries == ["error: /a failed: Planned()", "info: /a was restarted for the 1st time"])
        #expect(all.entries == [.error, .info, .debug])
        await world.shutdown()
    }

    @Test("a log line has its facts as fields", .proves("observe-3"))
    func fields() async throws {
        let world = SteppedWorld()
        let lines = Journal<[String: String]>()
        world.system.onLog { lines.note($0.fields) }
        let actor = try world.system.spawn("a") { Puppet() }
        actor.act { _ in throw Planned() }
        actor.send(.note("left"))
        world.settle()
        let failed = ["system": "stepped", "event": "actorFailed", "actor": "/a", "error": "Planned()"]
        let dropped = ["system": "stepped", "event": "messagesDropped", "actor": "/a", "count": "1"]
        #expect(lines.entries == [failed, dropped])
        await world.shutdown()
    }
}
