import Testing

@testable import Conclave

private typealias Awaiting = ActorRef<AsyncPuppet.Message>

extension Awaiting {
    /// Lets a handler ask all `targets` at once, and then wait until it is cancelled.
    fileprivate func askAll(_ targets: [Awaiting], timeout: Duration = .seconds(600), _ errors: Journal<String>) {
        act { _ in
            await targets.inChildTasks { target in
                errors.note(await askFailure { try await target.ask(timeout: timeout) { .hold($0) } })
            }
            try await untilCancelled()
        }
    }
}

extension SteppedWorld {
    fileprivate func spawnAwaiting(_ count: Int) throws -> [Awaiting] {
        try (0..<count).map { _ in try system.spawn { AsyncPuppet() } }
    }
}

extension CostTests {
    @Test("timeouts behind two actors that await many others", arguments: [false, true])
    func timeoutsBehindFanOut(areAskersAwaited: Bool) async throws {
        try await expectLinear { world, count in
            let errors = Journal<String>()
            let hubs = try world.spawnAwaiting(2)
            for hub in hubs { hub.askAll(try world.spawnAwaiting(count / 4), errors) }
            let askers = try world.spawnAwaiting(count / 2)
            for (number, asker) in askers.enumerated() {
                // Only askers that are awaited need a search, which they share if they time out together.
                asker.askAll([hubs[number % 2]], timeout: .milliseconds(areAskersAwaited ? 1 : 1 + number), errors)
            }
            if areAskersAwaited { try world.system.spawn { AsyncPuppet() }.askAll(askers, errors) }
            world.settle()
            world.advance(by: .seconds(10))
            #expect(errors.entries == askers.map { _ in "timeout" })
        }
    }

    @Test("timeouts of many short cycles through one actor")
    func timeoutsOfCycles() async throws {
        try await expectLinear { world, count in
            let errors = Journal<String>()
            let hub = try world.system.spawn { AsyncPuppet() }
            let parts = try world.spawnAwaiting(count / 2)
            hub.askAll(parts, errors)
            for part in parts { part.askAll([hub], errors) }
            world.settle()
            world.advance(by: .seconds(600))
            #expect(errors.entries == Array(repeating: "AskCycle", count: count))
        }
    }

    @Test("handlers that join a line and time out", arguments: [false, true])
    func lineOfHandlers(areAwaited: Bool) async throws {
        try await expectLinear { world, count in
            let errors = Journal<String>()
            let line = try world.spawnAwaiting(count / 2)
            for (before, stage) in zip(line, line.dropFirst()) {
                let join: @Sendable () async -> Void = {
                    errors.note(await askFailure { try await before.ask { .hold($0) } })
                }
                if areAwaited {
                    try world.system.spawn { AsyncPuppet() }.act { _ in
                        try await stage.ask(timeout: .seconds(600)) { reply in .act { _ in reply(await join()) } }
                    }
                } else {
                    stage.act { _ in await join() }
                }
                world.settle()
            }
            world.advance(by: .seconds(5))
            #expect(errors.entries == line.dropFirst().map { _ in "timeout" })
        }
    }

    @Test("callers that join a busy pool of many workers, and time out", arguments: [false, true])
    func timeoutsOfWidePool(cancelsJobs: Bool) async throws {
        try await expectLinear { world, count in
            var options = PoolOptions(shutdown: .brutalKill)
            options.jobTimeLimit = .seconds(600)
            options.cancelsJobWhenCallerGivesUp = cancelsJobs
            let pool = try WorkerPool(workers: count / 2, in: world.system, options: options) { (_: Int) in
                try await untilCancelled()
            }
            let errors = Journal<String>()
            let caller = try world.system.spawn { Puppet(errors) }
            // The second half finds a pool that may be stuck.
            for _ in 0..<2 {
                caller.act { context in
                    for job in 0..<count / 2 { context.submit(job, to: pool) { .note(describe($0)) } }
                }
                world.settle()
                world.advance(by: .seconds(1))
            }
            world.advance(by: .seconds(5))
            #expect(errors.entries == Array(repeating: "timeout", count: count))
        }
    }
}
