import Conclave
import ConclaveTestSupport
import Testing

/// Hundreds of tests rely on the verdict of `SteppedWorld.shutdown`.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct SteppedWorldTests {
    private struct StuckHook: AsyncBehavior {
        func receive(_ message: consuming Int, _ context: borrowing Context<Int>) async {}

        func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) async throws {
            try await untilCancelled()
        }
    }

    private let world = SteppedWorld()

    @Test("a stop that hangs fails its test")
    func hang() async throws {
        try world.system.spawn { StuckHook() }
        await withKnownIssue {
            await world.shutdown(hangSeconds: 0.1)
        } matching: {
            "\($0)".contains("does not end")
        }
    }

    @Test("a stop that a time limit ends fails its test")
    func killed() async throws {
        try world.system.spawn { StuckHook() }
        await withKnownIssue {
            await world.shutdown(takingUpTo: .seconds(60))
        } matching: {
            "\($0)".contains("other losses")
        }
    }

    @Test("a loss that is expected and does not happen fails its test")
    func noLoss() async throws {
        try world.system.spawn { Puppet() }
        await withKnownIssue {
            await world.shutdown(losing: .mail)
        } matching: {
            "\($0)".contains("other losses")
        }
    }
}
