// A pool whose threads are all blocked, with and without the watchdog.

import Conclave
import Foundation
import Synchronization

extension Question {
    static let blockedPool = Question(
        name: "blocked-pool",
        text: "What happens to other work when every thread of a pool blocks?",
        heading: "Agents",
        measure: { size in
            let pause = size.conversations < 1_000 ? Duration.milliseconds(40) : .milliseconds(400)
            let watchdog = pause / 10
            let pools = [
                BlockedPool(pause: pause, watchdog: nil, isDeclared: false),
                BlockedPool(pause: pause, watchdog: watchdog, isDeclared: false),
                BlockedPool(pause: pause, watchdog: nil, isDeclared: true),
            ]
            let results = try await medians(of: pools) { pool in try await pool.measure() }
            let names = ["No watchdog", "With a watchdog", "Declared as blocking"]
            let answers = results.map { "\(number($0[0])) ms" }
            return Finding(
                columns: ["", "Another agent answers after", "Blocked workers reported"],
                rows: zip(names, results).map { name, values in
                    Finding.Row(
                        name: name,
                        values: [
                            Finding.Value(amount: values[0], unit: "ms"), Finding.Value(amount: values[1], unit: ""),
                        ]
                    )
                },
                answer: """
                    Functions blocked the \(BlockedPool.workers) threads of a pool for \(pause.text). Without a \
                    watchdog, another agent answered after \(answers[0]). With a watchdog that replaces a thread \
                    blocked for \(watchdog.text), it answered after \(answers[1]). With `sendBlocking`, which declares \
                    that a function blocks, it answered after \(answers[2]).
                    """
            )
        },
        file: #filePath
    )
}

private struct BlockedPool {
    static let workers = 2

    let pause: Duration
    let watchdog: Duration?
    let isDeclared: Bool

    /// Returns the milliseconds until an agent answers while others block, and the number of reported workers.
    func measure() async throws -> [Double] {
        let system = ActorSystem("blocked", workers: Self.workers, watchdog: watchdog, failureOutput: .none)
        let reports = Reports()
        system.onEvent { event in
            if case .workerBlocked = event { reports.count.add(1, ordering: .relaxed) }
        }
        let hasBegun = DispatchSemaphore(value: 0)
        let pause = pause / .seconds(1)
        let blocked = (0..<Self.workers).map { _ in Agent(0, in: system) }
        for agent in blocked {
            let block: @Sendable (inout Int) -> Void = { state in
                hasBegun.signal()
                Thread.sleep(forTimeInterval: pause)
                state += 1
            }
            if isDeclared { agent.sendBlocking(block) } else { agent.send(block) }
        }
        try await onOwnThread { for _ in 0..<Self.workers { hasBegun.wait() } }
        let start = ContinuousClock.now
        _ = try await Agent(0, in: system).get(timeout: .seconds(60))
        let wait = seconds(since: start) * 1_000
        for agent in blocked {
            guard try await agent.get(timeout: .seconds(60)) == 1 else {
                throw WrongResult(description: "a function that blocked has not run")
            }
        }
        await system.shutdown()
        return [wait, Double(reports.count.load(ordering: .relaxed))]
    }
}

private final class Reports: Sendable { let count = Atomic<Int>(0) }
