import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct ProbeTests {
    @Test("a probe returns messages in order, waits for the next one, and takes each once", .proves("observe-9"))
    func messages() async throws {
        let system = ActorSystem("probe")
        let probe = try Probe<Int>("probe", in: system)
        #expect(probe.ref.path == "/probe")
        probe.ref.send(1)
        probe.ref.send(2)
        #expect(try await probe.next() == 1)
        #expect(try await probe.next() == 2)
        async let third = probe.next()
        probe.ref.send(3)
        #expect(try await third == 3)
        await #expect(throws: ProbeError.noMessage(within: .milliseconds(5))) {
            try await probe.next(within: .milliseconds(5))
        }
        // The call that has given up does not take it.
        probe.ref.send(4)
        #expect(try await probe.next() == 4)
        await system.shutdown()
    }

    @Test("a probe that expects nothing names the message that comes, and keeps it")
    func nothing() async throws {
        let system = ActorSystem("nothing")
        let probe = try Probe<Int>(in: system)
        try await probe.expectNothing(for: .milliseconds(5))
        let quiet = Task { try await probe.expectNothing(for: .seconds(5)) }
        probe.ref.send(7)
        await #expect(throws: ProbeError.message("7")) { try await quiet.value }
        #expect(try await probe.next() == 7)
        await system.shutdown()
    }

    @Test("a probe finds a message that was sent before the call, without waiting time", .proves("observe-9"))
    func sentBefore() async throws {
        let system = ActorSystem("before")
        let probe = try Probe<Int>(in: system)
        for number in 0..<100 {
            probe.ref.send(number)
            #expect(try await probe.next(within: .zero) == number)
        }
        await system.shutdown()
        await #expect(throws: ProbeError.self) { try await probe.next(within: .seconds(3_600)) }
    }
}
