// Jobs that are assigned to workers round-robin, compared with workers that take jobs from a queue.

import Conclave
import Foundation

extension Question {
    static let workQueue = Question(
        name: "work-queue",
        text: "Do jobs start sooner from a shared queue than when they are assigned in turn?",
        heading: "Sharing out jobs",
        measure: { size in
            let jobs = Workload(count: size.conversations < 1_000 ? 14 : 420)
            let results = try await medians(of: [jobs.assigned, jobs.pulled]) { run in try await run() }
            let assigned = results[0]
            let pulled = results[1]
            return Finding(
                columns: ["", "All jobs done after", "Median wait", "99th percentile"],
                rows: zip(["Assigned in turns", "Pulled from a queue"], results).map { name, values in
                    Finding.Row(name: name, values: values.map { Finding.Value(amount: $0, unit: "ms") })
                },
                answer: """
                    \(Workload.workers) workers handled \(jobs.count) jobs. Every seventh job took \
                    \(Workload.longMilliseconds) ms, the others \(Workload.shortMilliseconds) ms. If jobs were \
                    assigned in turns, 99% of them started within \(number(assigned[2])) ms. If workers took jobs \
                    from a queue, 99% started within \(number(pulled[2])) ms. All jobs were done after \
                    \(number(assigned[0])) ms and \(number(pulled[0])) ms.
                    """
            )
        },
        file: #filePath
    )
}

/// Jobs that wait, like requests to a disk or another server. They arrive one by one and keep the workers busy for most
/// of the time.
private struct Workload: Sendable {
    static let workers = 4
    static let shortMilliseconds = 1
    static let longMilliseconds = 20
    static let pause = Duration.microseconds(1_200)

    let count: Int

    /// Each worker gets its share of the long jobs, because 7 and the number of workers have no common divisor. This is
    /// the best case for round-robin.
    private func milliseconds(_ job: Int) -> Int { job % 7 == 0 ? Self.longMilliseconds : Self.shortMilliseconds }

    func assigned() async throws -> [Double] {
        let system = ActorSystem("assigned")
        let workers = try (0..<Self.workers).map { _ in
            try system.spawn(options: SpawnOptions(runsOn: .ownThread)) { Worker() }
        }
        let result = try await submit { job in
            try await workers[job.number % Self.workers].ask(timeout: .seconds(60)) { .perform(job, $0) }
        }
        await system.shutdown()
        return result
    }

    func pulled() async throws -> [Double] {
        let system = ActorSystem("pulled")
        let pool = try WorkerPool(workers: Self.workers, in: system, options: PoolOptions(runsOn: .ownThread)) {
            (job: Request) in job.perform()
        }
        let result = try await submit { job in try await pool.submit(job, timeout: .seconds(60)) }
        await system.shutdown()
        return result
    }

    /// Returns the time until all jobs were done, and the median and 99th percentile of the time that a job waited for
    /// a worker, in milliseconds.
    private func submit(_ perform: @escaping @Sendable (Request) async throws -> Duration) async throws -> [Double] {
        let start = ContinuousClock.now
        let waits = try await withThrowingTaskGroup(of: Duration.self) { group in
            for number in 0..<count {
                let arrival = start + Self.pause * number
                try await Task.sleep(until: arrival, tolerance: .zero, clock: .continuous)
                let job = Request(number: number, milliseconds: milliseconds(number), arrival: .now)
                group.addTask { try await perform(job) }
            }
            return try await group.reduce(into: []) { $0.append($1 / .milliseconds(1)) }
        }
        guard waits.count == count else { throw WrongResult(description: "\(waits.count) of \(count) jobs were done") }
        return [seconds(since: start) * 1_000, percentile(50, of: waits), percentile(99, of: waits)]
    }
}

private struct Request: Sendable {
    let number: Int
    let milliseconds: Int
    let arrival: ContinuousClock.Instant

    /// Does the job, and returns how long it had waited.
    func perform() -> Duration {
        let wait = ContinuousClock.now - arrival
        Thread.sleep(forTimeInterval: Double(milliseconds) / 1_000)
        return wait
    }
}

private struct Worker: Behavior {
    enum Message { case perform(Request, Reply<Duration>) }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .perform(let job, let reply): reply(job.perform())
        }
    }
}
