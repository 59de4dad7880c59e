import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct SelectTimeoutTests {
    private let world = SteppedWorld()
    private let channel = Channel<Int>(capacity: 1)

    /// Starts a select whose timeouts return their negated seconds. Returns when it waits.
    private func waitingSelect(seconds: Int...) async throws -> Task<Int?, any Error> {
        let timeouts = seconds.map { time in
            SelectCase<Int>.timeout(after: .seconds(time), clock: world.system.clock) { -time }
        }
        let task = Task { try await select(timeouts + [.receive(from: channel) { $0 }]) }
        try await waitUntil { world.system.liveTimerCount == seconds.count }
        return task
    }

    @Test("select times out when its clock reaches the earliest deadline", .proves("channel-7"))
    func deadline() async throws {
        let task = try await waitingSelect(seconds: 60, 10)
        world.advance(by: .seconds(10) - .nanoseconds(1))
        #expect(world.system.liveTimerCount == 2)
        world.advance(by: .nanoseconds(1))
        // Another thread sets the alarm, after it has added its timer.
        try await waitUntil {
            world.advance(by: .zero)
            return world.system.liveTimerCount == 0
        }
        #expect(try await task.value == -10)
        #expect(channel.trySend(1))
        #expect(channel.count == 1)
        await world.shutdown()
    }

    @Test("a select that is served or cancelled leaves no timer", .proves("channel-7"))
    func noTimer() async throws {
        let served = try await waitingSelect(seconds: 10)
        try await channel.send(1)
        #expect(try await served.value == 1)
        #expect(world.system.liveTimerCount == 0)
        let cancelled = try await waitingSelect(seconds: 10)
        cancelled.cancel()
        await #expect(throws: CancellationError.self) { try await cancelled.value }
        #expect(world.system.liveTimerCount == 0)
        let closed = try await waitingSelect(seconds: 10)
        channel.close()
        #expect(try await closed.value == nil)
        #expect(world.system.liveTimerCount == 0)
        await world.shutdown()
    }

    @Test("a value that races with the timeout is returned or stays in its channel", .proves("channel-6"))
    func race() async throws {
        for round in 0..<1000 {
            let task = try await waitingSelect(seconds: 1)
            async let sent: Void = channel.send(round)
            if round % 2 == 0 { await Task.yield() }
            world.time.advance(by: .seconds(1))
            try await sent
            let outcome: [Int?] = [try await task.value, channel.tryReceive()]
            let allowed: [[Int?]] = [[round, nil], [-1, round]]
            try #require(allowed.contains(outcome))
        }
        await world.shutdown()
    }

    @Test(
        "a waiting value and the end of all channels win over a timeout",
        .proves("channel-6"),
        arguments: [Duration.seconds(-1), .zero, .nanoseconds(1), .seconds(Int64.max)]
    )
    func precedence(duration: Duration) async throws {
        let cases: [SelectCase<Int>] = [.timeout(after: duration) { -1 }, .receive(from: channel) { $0 }]
        if duration < .seconds(1) { #expect(try await select(cases) == -1) }
        try await channel.send(1)
        channel.close()
        #expect(try await select(cases) == 1)
        #expect(try await select(cases) == nil)
        #expect(try await select([cases[0]]) == nil)
        await world.shutdown()
    }

    @Test("select throws if the system of its clock shuts down")
    func shutdown() async throws {
        let task = try await waitingSelect(seconds: 10)
        await world.shutdown()
        await #expect(throws: CancellationError.self) { try await task.value }
    }

    @Test("in a handler, a timeout needs only the system's scheduler and clock")
    func inHandler() async throws {
        let journal = Journal<Int?>()
        let actor = try world.system.spawn { AsyncPuppet() }
        actor.act { context in
            let timeout = SelectCase<Int>.timeout(after: .seconds(5), clock: context.system.clock) { -1 }
            for _ in 0..<2 { journal.note(try await select(fairly: [.receive(from: channel) { $0 }, timeout])) }
        }
        world.settle()
        world.advance(by: .seconds(4))
        #expect(channel.trySend(7))
        world.settle()
        world.advance(by: .seconds(4))
        #expect(journal.entries == [7])
        world.advance(by: .seconds(1))
        #expect(journal.entries == [7, -1])
        await world.shutdown()
    }
}
