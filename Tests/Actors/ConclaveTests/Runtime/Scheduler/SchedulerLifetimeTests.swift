import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone)) struct SchedulerLifetimeTests {
    /// Runs a job before `schedule` returns, as a worker may if the calling thread is preempted.
    private final class EagerScheduler: Scheduler {
        let events: Journal<String>

        init(_ events: Journal<String>) { self.events = events }
        deinit { events.note("freed") }

        func schedule(_ job: RunnableJob) {
            let events = events
            job.run()
            events.note("scheduled")
        }

        func schedule(_ actor: RunnableCell) {}
        func scheduleOnOwnThread(_ actor: RunnableCell) {}
        func shutdown() async {}
    }

    @inline(never)
    private func suspendTask(_ events: Journal<String>) -> CheckedContinuation<Void, Never>? {
        let suspended = Journal<CheckedContinuation<Void, Never>>()
        Task.detached(executorPreference: EagerScheduler(events)) {
            await withCheckedContinuation { suspended.note($0) }
        }
        return suspended.entries.first
    }

    @Test("a scheduler outlives the call that enqueues its last job")
    func lastJob() async throws {
        let events = Journal<String>()
        let continuation = try #require(suspendTask(events))
        continuation.resume()
        #expect(await events.first(3) == ["scheduled", "scheduled", "freed"])
    }
}
