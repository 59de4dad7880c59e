import ConclaveTestSupport
import Dispatch
import Testing

@testable import Conclave

@Suite(.admitted(.alone)) struct StuckJobDecisionTests {
    @Test("an attempt is interrupted only between its begin and its end")
    func phases() {
        var phase = AttemptPhase.assigned
        let early = [phase.cancel(), phase.expire(), phase.begin(), phase.begin()]
        #expect(early == [false, false, true, false])
        let running = [phase.cancel(), phase.cancel(), phase.expire(), phase.expire(), phase.cancel()]
        #expect(running == [true, false, true, false, false])
        #expect(phase.end() == .overdue)
        let late = [phase.begin(), phase.cancel(), phase.expire()]
        #expect(late == [false, false, false])
    }

    @Test("a stall is reported after 0.1 s, once, and at most every 10 s")
    func stalls() {
        var stall = PoolStall()
        func isReported(atMilliseconds time: UInt64) -> Bool {
            let now = time * 1_000_000
            guard stall.check(at: now, isAnyJobAwaited: false, expiredTimeout: nil) != nil else { return false }
            stall.recordReport(at: now)
            return true
        }
        #expect([99, 100, 101].map(isReported) == [false, true, false])
        stall.recordProgress(at: 1_000_000_000)
        #expect([10_099, 10_100, 60_000].map(isReported) == [false, true, false])
    }
}

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct StuckJobTests {
    private enum Work: Sendable {
        /// Returns how many jobs the worker has begun.
        case count
        case sleep(seconds: Int)
        /// Ignores cancellation.
        case wait(AsyncGate)
    }

    private struct Hand: AsyncPoolWorker {
        let clock: ActorClock
        let cancellations: Counter
        var begun = 0

        mutating func perform(_ work: Work) async throws -> Int {
            begun += 1
            do {
                try Task.checkCancellation()
                switch work {
                case .count: break
                case .sleep(let seconds): try await clock.sleep(for: .seconds(seconds))
                case .wait(let gate): await gate.wait()
                }
            } catch {
                cancellations.up()
                throw error
            }
            return begun
        }
    }

    private let world = SteppedWorld()
    private let results = Journal<String>()
    private let warnings = Journal<String>()
    private let cancellations = Counter()
    private let overLimit = "the job failed: the time limit of 10.0 seconds was exceeded"
    private let timedOut =
        "the actor did not reply in time "
        + "(asked /jobs with a message of type Conclave.PoolMessage and a timeout of 5.0 seconds)"

    private func makePool(
        workers: Int = 1,
        limit: Duration? = nil,
        cancels: Bool = false,
        retries: Int = 0
    ) throws -> WorkerPool<Work, Int> {
        var options = PoolOptions(retries: retries, shutdown: .infinite)
        options.jobTimeLimit = limit
        options.cancelsJobWhenCallerGivesUp = cancels
        world.system.onLog(from: .warning) { [warnings] in if $0.level == .warning { warnings.note($0.text) } }
        let clock = world.system.clock
        defer { world.settle() }
        return try WorkerPool(workers: workers, in: world.system, name: "jobs", options: options) { [cancellations] in
            Hand(clock: clock, cancellations: cancellations)
        }
    }

    /// Submits jobs from a new actor, which notes their outcomes in `results`.
    @discardableResult
    private func submit(
        _ jobs: Work...,
        to pool: WorkerPool<Work, Int>,
        timeout: Duration = .seconds(1000)
    ) throws -> ActorRef<Puppet.Message> {
        let caller = try world.system.spawn { [results] in Puppet(results) }
        caller.act { context in
            for job in jobs {
                context.submit(job, to: pool, timeout: timeout) { result in
                    switch result {
                    case .success(let value): .note("\(value)")
                    case .failure(let error): .note("\(error)")
                    }
                }
            }
        }
        world.settle()
        return caller
    }

    // MARK: The time limit

    @Test("a job fails and is cancelled at its time limit, and its worker continues", .proves("pool-5"))
    func limit() async throws {
        let pool = try makePool(limit: .seconds(10))
        try submit(.sleep(seconds: 3600), .sleep(seconds: 9), .count, to: pool)
        world.advance(by: .seconds(10) - .nanoseconds(1))
        #expect(results.entries.isEmpty)
        world.advance(by: .nanoseconds(1))
        #expect(results.entries == [overLimit])
        world.advance(by: .seconds(1))
        world.advance(by: .seconds(8))
        #expect(results.entries == [overLimit, "2", "3"])
        #expect(cancellations.value == 1)
        #expect(world.system.counts.restarts == 0)
        #expect(world.system.liveTimerCount == 0)
        await world.shutdown()
    }

    @Test("a job that returns after its time limit leaves no timer behind")
    func graceTimer() async throws {
        try submit(.sleep(seconds: 3600), to: try makePool(limit: .seconds(10)))
        world.advance(by: .seconds(10))
        #expect(results.entries == [overLimit])
        #expect(world.system.liveTimerCount == 0)
        await world.shutdown()
    }

    @Test("each retry has the full time limit", .proves("pool-5"))
    func retry() async throws {
        let pool = try makePool(limit: .seconds(10), retries: 1)
        try submit(.sleep(seconds: 3600), to: pool)
        world.advance(by: .seconds(10))
        world.advance(by: .seconds(9))
        #expect(results.entries.isEmpty)
        world.advance(by: .seconds(1))
        #expect(results.entries == [overLimit])
        #expect(cancellations.value == 2)
        await world.shutdown()
    }

    @Test("the time limit also applies while the pool stops", .proves("pool-5"))
    func stopping() async throws {
        let pool = try makePool(limit: .seconds(10))
        try submit(.sleep(seconds: 3600), to: pool)
        pool.stop()
        world.settle()
        world.advance(by: .seconds(10))
        #expect(results.entries == [overLimit])
        #expect(pool.ref.cell.isKnownToHaveEnded)
        await world.shutdown()
    }

    @Test("a worker whose job ignores the cancellation is replaced after one second", .proves("pool-5"))
    func ignored() async throws {
        let pool = try makePool(limit: .seconds(10))
        let gate = AsyncGate()
        try submit(.wait(gate), .count, to: pool)
        world.advance(by: .seconds(10))
        world.advance(by: .milliseconds(999))
        #expect(results.entries == [overLimit])
        world.advance(by: .milliseconds(1))
        #expect(results.entries == [overLimit, "1"])
        gate.open()
        try submit(.count, to: pool)
        #expect(results.entries == [overLimit, "1", "2"])
        #expect(world.system.counts.restarts == 1)
        await world.shutdown()
    }

    @Test("the time limit of a job ends with its worker")
    func killedWorker() async throws {
        let pool = try makePool(limit: .seconds(10))
        let gate = AsyncGate()
        try submit(.wait(gate), to: pool)
        pool.ref.cell.sideTable?.children?.last?.kill()
        world.settle()
        #expect(results.entries == ["\(PoolError.workerEnded)"])
        #expect(world.system.liveTimerCount == 0)
        gate.open()
        await world.shutdown()
    }

    @Test("a killed pool keeps neither the asks nor the timers of its running jobs")
    func killedPool() async throws {
        final class Witness: Sendable {}
        let pool = try makePool(limit: .seconds(10), cancels: true)
        weak var kept: Witness?
        do {
            let witness = Witness()
            kept = witness
            try world.system.spawn { Puppet() }.act { context in
                context.submit(.sleep(seconds: 3600), to: pool) { _ in .note("\(witness) \(pool.ref)") }
            }
        }
        world.settle()
        pool.ref.kill()
        world.settle()
        #expect(world.system.liveTimerCount == 0)
        await world.shutdown()
        try await waitUntil { kept == nil }
    }

    @Test(
        "a worker whose synchronous job hangs is replaced",
        .proves("pool-5"),
        arguments: testSize(quick: [ActorThreads.workers], full: [ActorThreads.workers, .ownThread])
    )
    func synchronous(threads: ActorThreads) async throws {
        // Only real threads can be abandoned. The test waits for events, however long they take.
        let system = ActorSystem("pool", failureOutput: .none)
        let gate = DispatchSemaphore(value: 0)
        let starts = Journal<Int>()
        system.onEvent { if case .actorRestarted = $0 { starts.note(1) } }
        var options = PoolOptions(runsOn: threads)
        options.jobTimeLimit = .milliseconds(1)
        let pool = try WorkerPool(workers: 1, in: system, options: options) { (_: Int) in gate.wait() }
        let error = await #expect(throws: PoolError.self) { try await pool.submit(1, timeout: .seconds(3600)) }
        if case .workerFailed(let cause) = error {
            #expect(cause as? JobTimeLimitExceeded == JobTimeLimitExceeded(limit: .milliseconds(1)))
        } else {
            Issue.record("unexpected error: \(String(describing: error))")
        }
        #expect(await starts.first(1) == [1])
        try await pool.drain()
        gate.signal()
        await system.shutdown()
        await world.shutdown()
    }

    // MARK: Callers that give up

    @Test("a job is cancelled when its caller times out, and no other job is", .proves("pool-6"))
    func callerTimesOut() async throws {
        let pool = try makePool(workers: 2, cancels: true, retries: 3)
        try submit(.sleep(seconds: 3600), to: pool, timeout: .seconds(5))
        try submit(.sleep(seconds: 20), .count, to: pool)
        world.advance(by: .seconds(5))
        #expect(results.entries == [timedOut, "2"])
        world.advance(by: .seconds(15))
        #expect(results.entries == [timedOut, "2", "1"])
        #expect(cancellations.value == 1)
        #expect(warnings.entries.isEmpty)
        #expect(world.system.liveTimerCount == 0)
        await world.shutdown()
    }

    @Test("a job is cancelled when its caller's task is cancelled", .proves("pool-6"))
    func callerIsCancelled() async throws {
        let system = ActorSystem("pool")
        var options = PoolOptions()
        options.cancelsJobWhenCallerGivesUp = true
        let begun = Journal<Int>()
        let pool = try WorkerPool(workers: 1, in: system, options: options) { (job: Int) in
            guard job >= 0 else { return Task.isCancelled }
            begun.note(job)
            try await untilCancelled()
            return true
        }
        for round in 0..<300 {
            let count = begun.count
            let caller = Task { try await pool.submit(round, timeout: .seconds(3600)) }
            // The cancellation finds the job running, or races with its start.
            if round % 3 == 0 { try await waitUntil { begun.count > count } }
            if round % 3 == 1 { await Task.yield() }
            caller.cancel()
            await #expect(throws: CancellationError.self) { try await caller.value }
            #expect(try await pool.submit(-1, timeout: .seconds(3600)) == false)
        }
        #expect(system.counts.restarts == 0)
        await system.shutdown()
        await world.shutdown()
    }

    @Test("the job of an actor that has ended is cancelled at its timeout", .proves("pool-6"))
    func callerEnds() async throws {
        let pool = try makePool(cancels: true)
        try submit(.sleep(seconds: 3600), to: pool, timeout: .seconds(5)).stop()
        world.settle()
        world.advance(by: .seconds(5) + .nanoseconds(1))
        #expect(cancellations.value == 1)
        await world.shutdown()
    }

    // MARK: The warning

    @Test("a pool whose workers all run jobs without callers logs one warning", .proves("pool-7"))
    func warning() async throws {
        let pool = try makePool(workers: 4)
        for _ in 0..<4 {
            #expect(warnings.entries.isEmpty)
            try submit(.sleep(seconds: 100), to: pool, timeout: .seconds(1))
            world.advance(by: .seconds(1))
        }
        let start = "the pool /jobs is stuck: its 4 workers have finished no job for 1000 ms"
        #expect(warnings.entries.first?.hasPrefix(start) == true)
        world.advance(by: .seconds(60))
        try submit(.count, to: pool)
        world.advance(by: .seconds(100))
        #expect(warnings.count == 1)
        #expect(results.entries.last == "2")
        #expect(cancellations.value == 0)
        await world.shutdown()
    }

    @Test("a job that has just returned does not count as stuck")
    func noWarningAfterAnswer() async throws {
        let pool = try makePool()
        let caller = try submit(.sleep(seconds: 1), to: pool)
        // The worker and the caller are now ready. The pool gets the new job before the worker's report.
        world.time.advance(by: .seconds(1))
        caller.act { context in context.submit(.count, to: pool) { .note("\($0)") } }
        world.scheduler.stepNewest()
        world.settle()
        #expect(results.entries == ["1", "success(2)"])
        #expect(warnings.entries.isEmpty)
        await world.shutdown()
    }

    @Test("a pool warns when a job arrives and finds only jobs without callers")
    func warningAtSubmission() async throws {
        let pool = try makePool()
        try submit(.sleep(seconds: 100), to: pool, timeout: .milliseconds(1))
        world.advance(by: .milliseconds(1))
        world.advance(by: .seconds(1))
        #expect(warnings.entries.isEmpty)
        try submit(.count, to: pool)
        #expect(warnings.count == 1)
        world.advance(by: .seconds(100))
        await world.shutdown()
    }

    @Test("a pool warns if a caller times out while no worker finishes a job", .proves("pool-7"))
    func warningWithPatientCallers() async throws {
        let pool = try makePool()
        try submit(.sleep(seconds: 100), to: pool)
        world.advance(by: .seconds(50))
        try submit(.count, to: pool, timeout: .seconds(5))
        #expect(warnings.entries.isEmpty)
        world.advance(by: .seconds(5))
        #expect(warnings.count == 1)
        world.advance(by: .seconds(100))
        await world.shutdown()
    }
}
