import ConclaveTestSupport
import Dispatch
import Testing

@testable import Conclave

/// What the rule for a handler's turn needs from Swift's runtime.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct JobKindTests {
    private final class Recording: TaskExecutor {
        let areTasks = Journal<Bool>()
        private let queue = DispatchQueue(label: "recording")

        func enqueue(_ job: consuming ExecutorJob) {
            let job = UnownedJob(job)
            areTasks.note(job.isTask)
            queue.async { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
        }
    }

    private let executor = Recording()

    @Test("the jobs of a task and of its child tasks count as tasks", .proves("task-13"))
    func tasks() async {
        await Task.detached(executorPreference: executor) {
            async let child: Void = {}()
            await withDiscardingTaskGroup { $0.addTask {} }
            await child
        }.value
        #expect(executor.areTasks.count >= 3)
        #expect(!executor.areTasks.entries.contains(false))
    }

    @Test("an idle Swift actor gives its caller's executor one job that is no task", .proves("task-9"))
    func swiftActor() async {
        let shared = Program.SwiftActor()
        let seen = Journal<[Bool]>()
        await Task.detached(executorPreference: executor) {
            seen.note(executor.areTasks.entries)
            await shared.run { _ in seen.note(executor.areTasks.entries) }
            seen.note(executor.areTasks.entries)
        }.value
        #expect(seen.entries == [[true], [true, false], [true, false, true]])
    }
}
