import ConclaveTestSupport
import Dispatch
import Testing

@testable import Conclave

@Suite(.admitted(.alone)) struct PoolQueueTests {
    @Test("a job goes to a worker that has asked, and waits while all are busy", .proves("pool-1"))
    func pull() {
        var queue = PoolQueue<String>(workers: 2, limit: 2)
        #expect(queue.submit("a") == .queued(ticket: 1))
        #expect(queue.pull(0) { _ in true } == "a")
        #expect(queue.pull(1) { _ in true } == nil)
        #expect(queue.submit("b") == .run(worker: 1))
        #expect(queue.submit("c") == .queued(ticket: 2))
        #expect(queue.submit("d") == .queued(ticket: 3))
        #expect(queue.submit("e") == .full)
        #expect(queue.finish(1, 2) == "b")
        #expect(queue.pull(1) { _ in true } == "c")
        #expect(queue.finish(0, 1) == "a")
        #expect(queue.pull(0) { $0 != "d" } == nil)
        #expect(queue.waitingCount == 0)
    }

    @Test("a retried job goes first and needs no room in the queue")
    func retry() {
        var queue = PoolQueue<String>(workers: 1, limit: 1)
        #expect(queue.submit("a") == .queued(ticket: 1))
        #expect(queue.pull(0) { _ in true } == "a")
        #expect(queue.submit("b") == .queued(ticket: 2))
        #expect(queue.finish(0, 1) == "a")
        #expect(queue.retry("a") == nil)
        #expect(queue.pull(0) { _ in true } == "a")
        #expect(queue.finish(0, 2) == "a")
        #expect(queue.pull(0) { _ in true } == "b")
        #expect(queue.finish(0, 3) == "b")
        #expect(queue.pull(0) { _ in true } == nil)
        #expect(queue.retry("c") == 0)
    }

    @Test("a draining pool accepts no jobs and is drained after the last one")
    func drain() {
        var queue = PoolQueue<String>(workers: 1, limit: 1)
        _ = queue.submit("a")
        _ = queue.pull(0) { _ in true }
        _ = queue.submit("b")
        queue.drain()
        #expect(queue.submit("c") == .draining)
        #expect(queue.finish(0, 1) == "a")
        #expect(!queue.isDrained)
        #expect(queue.pull(0) { _ in true } == "b")
        #expect(!queue.isDrained)
        #expect(queue.finish(0, 2) == "b")
        #expect(queue.isDrained)
    }
}

private func text(_ result: Result<Int, any Error>) -> String {
    switch result {
    case .success(let value): "\(value)"
    case .failure(let error): "\(error)"
    }
}

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct WorkerPoolTests {
    /// A worker's job in these tests.
    private enum Work: Sendable {
        case answer(Int)
        /// Blocks until the semaphore is signalled, and returns -1.
        case wait(DispatchSemaphore)
        case fail
        /// Fails the first time.
        case failOnce(Counter)
        case failAlways(Counter)
    }

    private struct Hand: PoolWorker {
        var done = 0
        mutating func perform(_ work: Work) throws -> Int {
            done += 1
            switch work {
            case .answer(let value): return value
            case .wait(let gate):
                gate.wait()
                return -1
            case .fail: throw Planned()
            case .failOnce(let counter):
                counter.up()
                if counter.value == 1 { throw Planned() }
                return done
            case .failAlways(let counter):
                counter.up()
                throw Planned()
            }
        }
    }

    @Test("each job gets its own result, whichever worker runs it", .proves("pool-2"))
    func answers() async throws {
        let system = ActorSystem("pool", workers: 4)
        let pool = try WorkerPool(workers: 4, in: system, perform: { (number: Int) in number * 2 })
        let sum = try await withThrowingTaskGroup(of: Int.self) { group in
            for number in 0..<1000 {
                group.addTask {
                    let answer = try await pool.submit(number)
                    #expect(answer == 2 * number)
                    return answer
                }
            }
            return try await group.reduce(0, +)
        }
        #expect(sum == 999 * 1000)
        await system.shutdown()
    }

    @Test("no job waits behind a busy worker while another is idle", .proves("pool-1"))
    func busyWorker() async throws {
        let system = ActorSystem("pool")
        let pool = try WorkerPool(workers: 2, in: system, options: PoolOptions(runsOn: .ownThread)) { Hand() }
        let gate = DispatchSemaphore(value: 0)
        let long = Task { try await pool.submit(.wait(gate), timeout: .seconds(60)) }
        for number in 0..<200 { #expect(try await pool.submit(.answer(number)) == number) }
        gate.signal()
        #expect(try await long.value == -1)
        await system.shutdown()
        #expect(system.threadCount == 0)
    }

    @Test("a job is refused at once if the queue is full", .proves("pool-2"))
    func full() async throws {
        let world = SteppedWorld()
        let pool = try WorkerPool(workers: 1, in: world.system, options: PoolOptions(queueLimit: 2)) { Hand() }
        let journal = Journal<String>()
        let actor = try world.system.spawn { Puppet(journal) }
        actor.act { context in
            for number in 0..<4 { context.submit(.answer(number), to: pool) { .note(text($0)) } }
        }
        world.settle()
        #expect(journal.entries == ["the pool's queue is full", "0", "1", "2"])
        await world.shutdown()
    }

    @Test("the caller gets the error of a job that throws, and the worker keeps running", .proves("pool-3"))
    func error() async throws {
        let system = ActorSystem("pool")
        let pool = try WorkerPool(workers: 1, in: system) { Hand() }
        // More than the pool's restart intensity allows.
        for _ in 0..<200 { await #expect(throws: PoolError.self) { try await pool.submit(.fail) } }
        let counter = Counter()
        counter.up()
        #expect(try await pool.submit(.failOnce(counter)) == 201)
        #expect(system.counts.failures == 0 && system.counts.restarts == 0)
        await system.shutdown()
    }

    @Test("a failed job is retried as often as the options say", .proves("pool-3"))
    func retry() async throws {
        let system = ActorSystem("pool")
        let pool = try WorkerPool(workers: 2, in: system, options: PoolOptions(retries: 2)) { Hand() }
        let counter = Counter()
        _ = try await pool.submit(.failOnce(counter))
        #expect(counter.value == 2)
        let tries = Counter()
        await #expect(throws: PoolError.self) { try await pool.submit(.failAlways(tries)) }
        #expect(tries.value == 3)
        await system.shutdown()
    }

    @Test("a job that a worker had not begun when it was killed still gets its own result")
    func killedBeforeTheJob() async throws {
        let world = SteppedWorld()
        let pool = try WorkerPool(workers: 1, in: world.system) { Hand() }
        let journal = Journal<String>()
        let actor = try world.system.spawn { Puppet(journal) }
        world.settle()
        actor.act { context in
            for number in 1...3 { context.submit(.answer(number), to: pool) { .note("\(number): \(text($0))") } }
        }
        world.scheduler.step()  // the actor submits its jobs
        world.scheduler.step()  // the pool gives the first one to its worker
        pool.ref.cell.sideTable?.children?.last?.kill()
        world.settle()
        #expect(world.system.counts.restarts == 1)
        #expect(journal.entries == ["1: 1", "2: 2", "3: 3"])
        await world.shutdown()
    }

    @Test("a worker takes its next job without the pool, also after a stop", arguments: [false, true])
    func pullsItself(stops: Bool) async throws {
        let world = SteppedWorld()
        let begun = Journal<Int>()
        let results = Journal<String>()
        let pool = try WorkerPool(workers: 1, in: world.system) { (job: Int) in
            begun.note(job)
            return job
        }
        let actor = try world.system.spawn { Puppet(results) }
        world.settle()
        actor.act { context in for job in 1...2 { context.submit(job, to: pool) { .note(describe($0)) } } }
        world.scheduler.step()  // the actor submits its jobs
        world.scheduler.step()  // the pool gives the first one to its worker
        if stops { pool.stop() }
        world.scheduler.step()  // the worker
        #expect(begun.entries == [1, 2])
        world.settle()
        #expect(results.entries == ["1", "2"])
        await world.shutdown()
    }

    #if os(Linux)
        @Test("if a worker ends, its job fails and a new worker takes over", .proves("pool-4"))
        func trap() async {
            await #expect(processExitsWith: .success) {
                let system = ActorSystem("pool", trapIsolation: .upTo(4), failureOutput: .none)
                let pool = try WorkerPool(workers: 1, in: system, perform: { (index: Int) in [10, 20, 30][index] })
                #expect(await askFailure { try await pool.submit(3) } == "PoolError")
                #expect(try await pool.submit(2) == 30)
                #expect(system.counts.restarts == 1)
                await system.shutdown()
            }
        }
    #endif

    @Test("a pool whose workers end too often ends, and its asks fail", .proves("pool-4"))
    func gaveUp() async throws {
        let system = ActorSystem("pool", failureOutput: .none)
        let options = PoolOptions(intensity: RestartIntensity(2, per: .seconds(60)))
        let pool = try WorkerPool(workers: 1, in: system, options: options) { Hand() }
        for number in 0..<3 {
            #expect(try await pool.submit(.answer(number)) == number)
            pool.ref.cell.sideTable?.children?.last?.kill()
            try await waitUntil { system.counts.restarts > number || system.counts.restartLimitsExceeded > 0 }
        }
        _ = try await pool.terminated()
        #expect(system.counts.restartLimitsExceeded == 1)
        #expect(await askFailure { try await pool.submit(.answer(1)) } == "noProcess")
        await system.shutdown()
        #expect(system.liveTimerCount == 0)
    }

    @Test("a job whose caller has stopped waiting is never started")
    func cancelled() async throws {
        let system = ActorSystem("pool")
        let started = Counter()
        let pool = try WorkerPool(workers: 1, in: system, options: PoolOptions(runsOn: .ownThread)) { (work: Work) in
            started.up()
            var hand = Hand()
            return try hand.perform(work)
        }
        let gate = DispatchSemaphore(value: 0)
        let first = Task { try await pool.submit(.wait(gate), timeout: .seconds(60)) }
        try await waitUntil { started.value == 1 }
        let counter = Counter()
        counter.up()
        let given = Task { try await pool.submit(.failOnce(counter)) }
        given.cancel()
        await #expect(throws: CancellationError.self) { try await given.value }
        gate.signal()
        #expect(try await first.value == -1)
        _ = try await pool.submit(.answer(1))
        #expect(counter.value <= 1)
        await system.shutdown()
    }

    @Test("drain finishes the accepted jobs, refuses others and ends the pool", .proves("pool-8"))
    func drain() async throws {
        let system = ActorSystem("pool")
        let pool = try WorkerPool(workers: 2, in: system, name: "pool") { Hand() }
        let outcomes = await withTaskGroup(of: String.self) { group in
            for number in 0..<500 { group.addTask { await askFailure { try await pool.submit(.answer(number)) } } }
            group.addTask {
                try? await pool.drain()
                return "drained"
            }
            return await group.reduce(into: [String]()) { $0.append($1) }
        }
        // Each job was finished or refused. None was lost.
        #expect(outcomes.count == 501)
        let refused = outcomes.filter { !$0.hasPrefix("answered") && $0 != "drained" }
        #expect(Set(refused).isSubset(of: ["PoolError", "noProcess"]), "\(Set(refused))")
        #expect(try "\(await pool.terminated())" == "noProcess")
        await system.shutdown()
    }

    @Test("an actor can submit a job and gets the result as a message")
    func fromActor() async throws {
        let system = ActorSystem("pool")
        let journal = Journal<String>()
        let pool = try WorkerPool(workers: 1, in: system) { Hand() }
        let actor = try system.spawn { Puppet(journal) }
        actor.act { context in
            context.submit(.answer(7), to: pool) { .note(text($0)) }
            context.submit(.fail, to: pool) { .note(text($0)) }
        }
        #expect(await journal.first(2) == ["7", "the job failed: Planned()"])
        await system.shutdown()
    }

    @Test(
        "jobs that await run side by side, and have their results even after a stop",
        .proves("pool-9"),
        arguments: [false, true]
    )
    func asynchronous(stops: Bool) async throws {
        let system = ActorSystem("pool")
        let begun = Journal<Int>()
        let ended = Journal<Int>()
        let gate = AsyncGate()
        let pool = try WorkerPool(workers: 3, in: system) { (job: Int) in
            begun.note(job)
            if job < 0 { throw Planned() }
            await gate.wait()
            if !Task.isCancelled { ended.note(job) }
            return 2 * job
        }
        await #expect(throws: PoolError.self) { try await pool.submit(-1) }
        let jobs = (1...3).map { job in Task { try await pool.submit(job) } }
        #expect(Set(await begun.first(4)) == [-1, 1, 2, 3])
        if stops { pool.stop() }
        gate.open()
        for (number, job) in jobs.enumerated() { #expect(try await job.value == 2 * (number + 1)) }
        #expect(Set(ended.entries) == [1, 2, 3])
        await system.shutdown()
    }

    @Test("jobs are cancelled when the pool's time to stop is over", .proves("pool-9"))
    func overdueJobs() async throws {
        let system = ActorSystem("pool", failureOutput: .none)
        let journal = Journal<String>()
        let options = PoolOptions(shutdown: .timeout(.milliseconds(1)))
        let pool = try WorkerPool(workers: 1, in: system, options: options) { (_: Int) in
            journal.note("begun")
            // Only the cancellation ends this sleep.
            do { try await Task.sleep(for: .seconds(3_600)) } catch { journal.note("cancelled") }
        }
        let job = Task { try await pool.submit(1, timeout: .seconds(3_600)) }
        _ = await journal.first(1)
        pool.stop()
        #expect(await journal.first(2) == ["begun", "cancelled"])
        _ = await job.result
        await system.shutdown()
    }

    @Test("a stopping pool returns a job's result while another job still runs")
    func resultWhileStopping() async throws {
        let system = ActorSystem("pool")
        let begun = Journal<Int>()
        let gates = [AsyncGate(), AsyncGate()]
        let pool = try WorkerPool(workers: 2, in: system, options: PoolOptions(shutdown: .infinite)) { (job: Int) in
            begun.note(job)
            await gates[job].wait()
            return job
        }
        let jobs = gates.indices.map { job in Task { try await pool.submit(job, timeout: .seconds(30)) } }
        _ = await begun.first(2)
        pool.stop()
        for job in gates.indices {
            gates[job].open()
            #expect(try await jobs[job].value == job)
        }
        await system.shutdown()
    }

    @Test("a closure that does not await makes synchronous workers")
    func synchronousClosure() async throws {
        let system = ActorSystem("pool")
        let pool = try WorkerPool(workers: 1, in: system) { (_: Int) in withUnsafeCurrentTask { $0 == nil } }
        #expect(try await pool.submit(1))
        await system.shutdown()
    }

    @Test("nothing of a pool is left after the shutdown")
    func noLeak() async throws {
        let system = ActorSystem("pool")
        func run() async throws -> [Task<Void, Never>] {
            let pool = try WorkerPool(workers: 3, in: system) { Hand() }
            let jobs = (0..<100).map { number in
                Task { _ = try? await pool.submit(number % 10 == 0 ? .fail : .answer(number)) }
            }
            _ = try await pool.submit(.answer(1))
            return jobs
        }
        let jobs = try await run()
        await system.shutdown()
        // A task that submits late has a timer until its ask has failed.
        for job in jobs { await job.value }
        #expect(system.threadCount == 0)
        #expect(system.liveTimerCount == 0)
    }
}
