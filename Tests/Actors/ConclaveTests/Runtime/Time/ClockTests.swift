import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct ClockTests {
    @Test("instants can be compared, moved and subtracted without overflow")
    func arithmetic() async {
        let system = ActorSystem("clock")
        let now = system.clock.now
        #expect(now.advanced(by: .seconds(1)) > now && now.advanced(by: .seconds(-1)) < now)
        #expect(now.duration(to: now.advanced(by: .seconds(2))) == .seconds(2))
        #expect(now.duration(to: now.advanced(by: .seconds(-2))) == .seconds(-2))
        let first = now.advanced(by: .seconds(-Int64.max / 2))
        let last = now.advanced(by: .seconds(Int64.max / 2))
        #expect(first < now && first.advanced(by: .seconds(-1)) == first)
        #expect(last > now && last.advanced(by: .seconds(1)) == last)
        await system.shutdown()
    }

    @Test("a sleep never returns early: it throws when cancelled and at the shutdown", .proves("timer-8"))
    func sleep() async throws {
        let system = ActorSystem("sleep")
        let clock = system.clock
        let time = try await clock.measure { try await clock.sleep(for: .milliseconds(20)) }
        #expect(time >= .milliseconds(20))
        let cancelled = Task { try await clock.sleep(for: .seconds(3_600)) }
        cancelled.cancel()
        await #expect(throws: CancellationError.self) { try await cancelled.value }
        #expect(system.liveTimerCount == 0)
        let left = Task { try await clock.sleep(for: .seconds(3_600)) }
        while system.liveTimerCount == 0 { await Task.yield() }
        await system.shutdown()
        await #expect(throws: CancellationError.self) { try await left.value }
    }

    @Test("a stop ends the sleep of an asynchronous handler", .proves("timer-8"))
    func stopped() async throws {
        let system = ActorSystem("stopped")
        let journal = Journal<String>()
        let actor = try system.spawn { AsyncPuppet() }
        actor.act { context in
            journal.note("sleeps")
            do { try await context.sleep(for: .seconds(3_600)) } catch { journal.note("\(type(of: error))") }
        }
        _ = await journal.first(1)
        actor.stop()
        _ = try await actor.terminated()
        #expect(journal.entries == ["sleeps", "CancellationError"])
        await system.shutdown()
    }
}
