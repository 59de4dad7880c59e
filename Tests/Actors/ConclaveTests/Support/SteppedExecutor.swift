@testable import Conclave

/// Runs tasks on the test's thread, where their allocations are counted.
final class SteppedExecutor: TaskExecutor {
    private let jobs = Guarded(Ring<UnownedJob>())

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        jobs.withLock { $0.append(job) }
    }

    /// Returns when no task is ready.
    func runTasks() {
        while let job = jobs.withLock({ $0.popFirst() }) { job.runSynchronously(on: asUnownedTaskExecutor()) }
    }

    /// Returns when neither a task nor an actor is ready.
    func settle(_ world: SteppedWorld) {
        repeat {
            runTasks()
            world.settle()
        } while jobs.withLock({ !$0.isEmpty })
    }
}
