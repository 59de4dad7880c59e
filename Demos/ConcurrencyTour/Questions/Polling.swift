// A thread that waits for work: in a polling loop, and with a condition variable.

import Foundation

extension Question {
    static let polling = Question(
        name: "polling",
        text: "What does polling cost, compared with a condition variable?",
        heading: "Locks and waiting",
        measure: { size in
            let results = try Waiting.all.map { try $0.measure(events: size.transfers / 5_000) }
            let texts = results.map { load, delay, _ in
                "\(number(load))% of a core and notices a change after \(number(delay)) ms"
            }
            return Finding(
                columns: ["A thread waits for work", "CPU", "Delay", "Waits per item"],
                rows: zip(Waiting.all, results).map { waiting, result in
                    Finding.Row(
                        name: waiting.name,
                        values: [
                            Finding.Value(amount: result.load, unit: "%"),
                            Finding.Value(amount: result.delay, unit: "ms"),
                            Finding.Value(amount: result.waits, unit: ""),
                        ]
                    )
                },
                answer: """
                    Without a pause, the polling loop takes \(texts[0]): it is busy-waiting. With a pause of 10 ms it \
                    takes \(texts[2]). A condition variable takes \(texts[3]), because the kernel runs the thread only \
                    when there is work.
                    """
            )
        },
        file: #filePath
    )
}

/// Work that one thread adds and another one waits for.
// SAFETY: `work` is only accessed under the condition's lock.
private final class Inbox: @unchecked Sendable {
    let condition = NSCondition()
    /// When each piece of work became available.
    var work: [ContinuousClock.Instant] = []
}

private struct Waiting {
    var name: String
    /// Called under the lock while there is no work.
    var wait: @Sendable (NSCondition) -> Void

    static let all = [
        Waiting(name: "Polling without a pause") { condition in
            condition.unlock()
            sched_yield()
            condition.lock()
        },
        Waiting(name: "Polling every millisecond") { sleep($0, seconds: 0.001) },
        Waiting(name: "Polling every 10 ms") { sleep($0, seconds: 0.01) },
        Waiting(name: "Condition variable") { $0.wait() },
    ]

    private static func sleep(_ condition: NSCondition, seconds: Double) {
        condition.unlock()
        Thread.sleep(forTimeInterval: seconds)
        condition.lock()
    }

    /// The waiting thread's share of a core in percent, the median time until it took its work in milliseconds, and
    /// how often it waited for each piece of work.
    typealias Costs = (load: Double, delay: Double, waits: Double)

    func measure(events: Int) throws -> Costs {
        let inbox = Inbox()
        let results = try onThreads([true, false]) { isWaiting in
            if isWaiting { return takeWork(events, from: inbox) }
            for event in 0..<events {
                // Pauses of 1 to 3 ms, so that no polling loop keeps in step with the work.
                Thread.sleep(forTimeInterval: 0.001 + 0.002 * Double(event * 7 % 10) / 10)
                let time = ContinuousClock.now
                inbox.condition.withLock { inbox.work.append(time) }
                inbox.condition.signal()
            }
            return (0, 0, 0)
        }
        return results[0]
    }

    private func takeWork(_ count: Int, from inbox: Inbox) -> Costs {
        let start = ContinuousClock.now
        let startOfCPU = threadSeconds()
        var delays: [Double] = []
        var waits = 0.0
        while delays.count < count {
            inbox.condition.lock()
            while inbox.work.isEmpty {
                wait(inbox.condition)
                waits += 1
            }
            let now = ContinuousClock.now
            delays += inbox.work.map { (now - $0) / .milliseconds(1) }
            inbox.work = []
            inbox.condition.unlock()
        }
        let load = (threadSeconds() - startOfCPU) / ((ContinuousClock.now - start) / .seconds(1))
        return (100 * load, delays.sorted()[count / 2], waits / Double(count))
    }
}

/// Seconds of CPU time that the calling thread has used.
private func threadSeconds() -> Double {
    var time = timespec()
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
    return Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
}
