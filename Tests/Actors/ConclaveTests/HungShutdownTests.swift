import ConclaveTestSupport
import Dispatch
import Testing

@testable import Conclave

/// A shutdown beside more hung handlers than the system has threads for. They never return, so each test has its own
/// process.
@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct HungShutdownTests {
    private static func hang() { DispatchSemaphore(value: 0).wait() }

    /// Shuts down once `hanging` of the keys hang. Returns their actor, and how often the shutdown has said that it
    /// leaves actors behind.
    private static func shutDown(keys: Int, hanging: Int, runsOn: ActorThreads, watchdog: Duration?) async throws
        -> (actors: ActorHandle, warnings: Int)
    {
        let system = ActorSystem("hung", workers: 2, watchdog: watchdog, failureOutput: .none)
        let warnings = Journal<String>()
        system.onLog { if $0.level == .warning { warnings.note($0.fields["event"] ?? "") } }
        let hung = Journal<Void>()
        let actors = try system.spawn {
            KeyedActors(idleTime: .seconds(600), options: SpawnOptions(runsOn: runsOn)) { (_: Int) in Puppet() }
        }
        let act: Puppet.Act = { context in
            hung.note(())
            try context.blocking(hang)
        }
        for key in 0..<keys { _ = try await actors.ask(key, timeout: .seconds(45)) { .count($0) } }
        for key in 0..<keys { actors.send(.act(act), to: key) }
        try #require(await hung.first(hanging).count == hanging)
        await system.shutdown(within: .milliseconds(10))
        // A later call does not wait for its own limit.
        await system.shutdown(within: .seconds(3600))
        return (ActorHandle(actors), warnings.entries.count { $0 == "shutdownIncomplete" })
    }

    #if os(Linux) || os(macOS)
        @Test("a shutdown ends more hung keys than a running system abandons", .proves("stop-13"))
        func beyondAbandonedLimit() async {
            await #expect(processExitsWith: .success) {
                let keys = DispatchScheduler.abandonedLimit + 1
                let end = try await Self.shutDown(keys: keys, hanging: keys, runsOn: .workers, watchdog: .seconds(0.1))
                try await waitUntil { end.actors.isKnownToHaveEnded }
            }
        }

        @Test("a shutdown returns with a warning if hung handlers hold all workers", .proves("stop-13"))
        func beyondAllThreads() async {
            await #expect(processExitsWith: .success) {
                // The two workers, and all that may replace them.
                let threads = 2 + ThreadBudget.limit
                let end = try await Self.shutDown(keys: 400, hanging: threads, runsOn: .workers, watchdog: nil)
                #expect(end.warnings == 1 && !end.actors.isKnownToHaveEnded)
            }
        }

        @Test("a shutdown returns if killed actors wait for a thread of their own", .proves("stop-13"))
        func beyondOwnThreads() async {
            await #expect(processExitsWith: .success) {
                let all = ThreadBudget.limit
                let end = try await Self.shutDown(keys: 400, hanging: all, runsOn: .ownThread, watchdog: .seconds(0.1))
                #expect(end.warnings == 1 && !end.actors.isKnownToHaveEnded)
            }
        }

        @Test("without a watchdog, a shutdown returns although all workers are blocked", .proves("stop-13"))
        func blockedWorkers() async {
            await #expect(processExitsWith: .success) {
                let system = ActorSystem("hung", workers: 2, watchdog: nil, failureOutput: .none)
                let hung = Journal<Void>()
                for _ in 0..<20 {
                    try system.spawn { Puppet() }.act { _ in
                        hung.note(())
                        Self.hang()
                    }
                }
                _ = await hung.first(2)
                await system.shutdown(within: .milliseconds(10))
            }
        }
    #endif

    @Test("at a shutdown's limit, actors that do not hang are still killed in order", .proves("stop-1"))
    func killedInOrder() async throws {
        let world = SteppedWorld()
        let ended = Journal<String>()
        world.system.onEvent { if case .actorStopped(let path, let reason) = $0 { ended.note("\(path) \(reason)") } }
        for name in ["a", "b", "c"] { try world.system.spawn(name) { Puppet() } }
        let shutdown = Task { await world.system.shutdown(within: .zero) }
        _ = await world.scheduler.becameReady.first(1)
        // All three end within the half second for which the order is kept.
        world.time.advance(by: .zero)
        while ended.count < 3 {
            let before = ended.count
            while ended.count == before || world.system.root?.children.all.count != 2 - before {
                world.scheduler.stepNewest()
            }
            world.time.advance(by: .milliseconds(200))
        }
        world.settle()
        await shutdown.value
        #expect(ended.entries == ["/c killed", "/b killed", "/a killed", "/ killed"])
    }
}
