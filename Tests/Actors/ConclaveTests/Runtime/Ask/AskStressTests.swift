import Conclave
import ConclaveTestSupport
import Testing

/// Replies that race with the asker's spin, its suspension, its timeout and its cancellation.
@Suite(.admitted(.alone), .timeLimit(.minutes(30))) struct AskStressTests {
    private enum Question {
        case echo(Int, work: Int, Reply<Int>)
        case keep(Reply<Int>, then: @Sendable () -> Void)
    }

    private struct Server: Behavior {
        var kept: Reply<Int>?

        mutating func receive(_ message: consuming Question, _ context: borrowing Context<Question>) {
            switch consume message {
            case .echo(let value, let work, let reply):
                for _ in 0..<work { _ = ContinuousClock.now }
                reply(value)
            case .keep(let reply, let action):
                kept = reply
                action()
            }
        }
    }

    /// Asks a few questions, and then one that only a timeout or a cancellation can end.
    private static func converse(with server: ActorRef<Question>, seed: UInt64) async throws -> Bool {
        var random = TestRandom(seed: seed)
        for value in 0..<Int.random(in: 1...200, using: &random) {
            let work = value % 8 == 0 ? Int.random(in: 0..<200, using: &random) : 0
            guard try await server.ask(timeout: .seconds(60), { .echo(value, work: work, $0) }) == value else {
                return false
            }
        }
        let cancels = Bool.random(using: &random)
        // SAFETY: the caller keeps the task until the handler has returned.
        nonisolated(unsafe) let task = withUnsafeCurrentTask { cancels ? $0 : nil }
        do {
            _ = try await server.ask(timeout: cancels ? .seconds(60) : .microseconds(2)) {
                .keep($0) { task?.cancel() }
            }
            return false
        } catch AskError.timeout {
            return !cancels
        } catch is CancellationError {
            return cancels
        }
    }

    @Test("each ask ends with its own reply, timeout or cancellation", .proves("task-4"), arguments: [1, 4])
    func outcomes(askers: Int) async throws {
        var random = TestRandom.seeded()
        let end = ContinuousClock.now + stressDuration(testSize(quick: 0.2, full: 1)) / 2
        let system = ActorSystem("stress")
        try await withThrowingTaskGroup(of: Void.self) { group in
            for _ in 0..<askers {
                let server = try system.spawn { Server() }
                let first = random.next()
                group.addTask {
                    var random = TestRandom(seed: first)
                    repeat {
                        let seed = random.next()
                        let task = Task { try await Self.converse(with: server, seed: seed) }
                        let isRight = try await task.value
                        #expect(isRight)
                        // The handler has finished with the task before it is released.
                        _ = try await server.ask(timeout: .seconds(60)) { .echo(0, work: 0, $0) }
                        withExtendedLifetime(task) {}
                    } while ContinuousClock.now < end
                }
            }
            try await group.waitForAll()
        }
        #expect(system.liveTimerCount == 0)
        await system.shutdown()
    }
}
