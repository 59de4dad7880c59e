// Asynchronous actors that are stopped from outside. Such a stop may have to cancel a handler, so it has a deadline.

import Conclave

extension Benchmark {
    static let stopAsync = Benchmark(
        name: "stop-async",
        title: "asynchronous actors that a task spawns, sends one message and stops",
        operations: 50_000,
        granularity: groupSize,
        contenders: [.conclave { try await conclaveStopAsync($0) }]
    )
}

/// How many actors run at a time.
private let groupSize = 100

private struct Session: AsyncBehavior {
    func receive(_ handled: consuming Latch, _ context: borrowing Context<Latch>) async { handled.arrive() }
}

private func conclaveStopAsync(_ count: Int) async throws -> Double {
    try await withSystem { system in
        try await rate(count) {
            for _ in 0..<count / groupSize {
                let handled = Latch(groupSize)
                let sessions = try (0..<groupSize).map { _ in try system.spawn { Session() } }
                for session in sessions { session.send(handled) }
                // Otherwise some actors would have mail at their stop, and the work would vary.
                await handled.wait()
                for session in sessions { session.stop() }
                for session in sessions { _ = try await session.terminated() }
            }
        }
    }
}
