import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct ServiceTests {
    @Test("run() shuts the system down when its task is cancelled, and then returns", .proves("stop-17"))
    func cancellation() async throws {
        let system = ActorSystem("service")
        let journal = Journal<String>()
        for name in ["first", "second"] {
            try system.spawn { Puppet(stopping: { reason, _ in journal.note("\(name): \(reason)") }) }
        }
        let service = Task { try await system.run() }
        await Task.yield()
        service.cancel()
        try await service.value
        #expect(journal.entries == ["second: shutdown", "first: shutdown"])
        #expect(system.liveCellCount == 0)
        #expect(system.threadCount == 0)
        #expect(system.liveTimerCount == 0)
    }

    @Test("run() returns at once in a cancelled task or after the shutdown")
    func cancelledBefore() async throws {
        let system = ActorSystem("service")
        let service = Task {
            while !Task.isCancelled { await Task.yield() }
            try await system.run()
        }
        service.cancel()
        try await service.value
        try await system.run()
        #expect(throws: SpawnError.parentStopping) { try system.spawn { Puppet() } }
    }

    @Test("run() returns when other code shuts the system down")
    func shutdown() async throws {
        let system = ActorSystem("service")
        try system.spawn { Puppet() }
        let service = Task { try await system.run() }
        await system.shutdown()
        try await service.value
        #expect(system.threadCount == 0)
    }

    @Test(
        "run() throws when actors exceeded the system's restart intensity",
        .proves("stop-17"),
        arguments: [false, true]
    )
    func failure(isBefore: Bool) async throws {
        let system = ActorSystem("service", restartIntensity: RestartIntensity(0, per: .seconds(1)))
        let actor = try system.spawn(options: .permanent) { Puppet() }
        let service = isBefore ? nil : Task { try await system.run() }
        actor.act { _ in throw Planned() }
        if isBefore { _ = try await system.terminated() }
        await #expect(throws: SupervisionError.self) {
            if let service { try await service.value } else { try await system.run() }
        }
        #expect(system.threadCount == 0)
    }
}
