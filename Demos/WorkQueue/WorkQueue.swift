// Compares a shared job queue with round-robin assignment.

import Conclave
import ConclaveDemoSupport
import Foundation
import Synchronization

/// A job that takes some time, like waiting for a disk or another server.
struct Job: Sendable {
    let number: Int
    let milliseconds: Int
}

/// Counts attempts at job 13.
final class Attempts: Sendable {
    let count = Atomic<Int>(0)
}

/// Sleeps to simulate work. Job 13 fails on its first attempt.
struct Clerk: PoolWorker {
    struct Unlucky: Error {}
    let attempts: Attempts

    mutating func perform(_ job: Job) throws -> Int {
        Thread.sleep(forTimeInterval: Double(job.milliseconds) / 1_000)
        if job.number == 13, attempts.count.add(1, ordering: .relaxed).newValue == 1 { throw Unlucky() }
        return job.number
    }
}

/// The same work for an actor that is assigned its jobs.
struct DealtClerk: Behavior {
    enum Message { case perform(Job, Reply<Int>) }

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch consume message {
        case .perform(let job, let reply):
            Thread.sleep(forTimeInterval: Double(job.milliseconds) / 1_000)
            reply(job.number)
        }
    }
}

@main
struct WorkQueueDemo {
    static let workers = 4

    static func main() async throws {
        let demo = Demo(
            "work-queue",
            about: """
                WorkQueue: \(workers) workers and jobs. Every eighth job takes 200 ms, the others take 5 ms. If jobs are assigned in
                turns, short ones wait behind long ones although other workers are idle. Workers that pull take the next job
                when they are free.
                """,
            options: ["jobs": 32]
        )
        let jobs = (0..<demo.numbers["jobs", default: 32]).map { number in
            Job(number: number, milliseconds: number % 8 == 0 ? 200 : 5)
        }
        let system = ActorSystem("work-queue")

        demo.part("Assigned in turns")
        let clerks = try (0..<workers).map { _ in
            try system.spawn(options: SpawnOptions(runsOn: .ownThread)) { DealtClerk() }
        }
        let dealt = try await measure(jobs) { job in
            try await clerks[job.number % workers].ask(timeout: .seconds(60)) { .perform(job, $0) }
        }

        demo.part("Pulled from one queue; one job fails on purpose, and is repeated")
        let attempts = Attempts()
        let pool = try WorkerPool(workers: workers, in: system, options: PoolOptions(retries: 1, runsOn: .ownThread)) {
            Clerk(attempts: attempts)
        }
        let pulled = try await measure(jobs) { try await pool.submit($0, timeout: .seconds(60)) }
        let failures = attempts.count.load(ordering: .relaxed) - 1
        demo.expect(
            jobs.count <= 13 || failures == 1,
            "\(failures) job failed and was done by the next worker that asked"
        )
        demo.expect(system.counts.restarts == 0, "no worker had to be restarted for that")
        demo.expect(jobs.count < 32 || pulled < dealt, "pulling was faster: \(pulled.text) instead of \(dealt.text)")

        demo.part("A pool finishes its jobs before it ends")
        try await pool.drain()
        demo.expect((try? await pool.submit(jobs[0])) == nil, "after that it accepts no more jobs")
        await system.shutdown()
    }

    /// Submits all jobs at once. Prints and returns how long they took together.
    static func measure(
        _ jobs: [Job],
        _ perform: @escaping @Sendable (Job) async throws -> Int
    ) async throws -> Duration {
        let clock = ContinuousClock()
        let begin = clock.now
        let times = try await withThrowingTaskGroup(of: (Job, Duration).self) { group in
            for job in jobs {
                group.addTask {
                    let answer = try await perform(job)
                    precondition(answer == job.number, "another job's answer")
                    return (job, clock.now - begin)
                }
            }
            return try await group.reduce(into: [(Job, Duration)]()) { $0.append($1) }
        }
        let total = clock.now - begin
        let short = times.filter { $0.0.milliseconds < 200 }.map(\.1).sorted()
        let median = short.isEmpty ? total : short[short.count / 2]
        print("   all done after \(total.text); half of the short jobs were done after \(median.text)")
        return total
    }
}
