import Dispatch
import Foundation
import Synchronization
package import Testing

/// Lets a suite wait for its turn, and then runs its tests and their cases one at a time.
///
/// Without it, `swift test` starts all tests at once. `Scripts/rules/suites` checks that each outermost suite has it.
/// Whole suites wait, because `.timeLimit` would count the wait of a test case.
package struct AdmissionTrait: SuiteTrait, TestScoping {
    /// More suites would only need more memory: those in real time then decide how long a run takes.
    private static let limit = min(ProcessInfo.processInfo.activeProcessorCount, 4)
    private static let queue = Mutex(AdmissionQueue<CheckedContinuation<Void, Never>>(limit: limit))
    private static let isAdmitted = TaskLocal(wrappedValue: false)

    let demand: SuiteDemand

    package func provideScope(
        for test: Test,
        testCase: Test.Case?,
        performing function: @Sendable () async throws -> Void
    ) async throws {
        precondition(!Self.isAdmitted.get(), "\(test.name) would wait for its outer suite. Remove its .admitted.")
        await withCheckedContinuation { continuation in
            let admitted = Self.queue.withLock { $0.add(continuation, named: "\(test.id)", demand: demand) }
            for suite in admitted { suite.resume() }
        }
        defer {
            let admitted = Self.queue.withLock { $0.finish(demand) }
            for suite in admitted { suite.resume() }
        }
        try await Self.isAdmitted.withValue(true) {
            try await withTaskExecutorPreference(demand == .computing ? SuiteExecutor() : nil) {
                try await ParallelizationTrait.serialized.provideScope(for: test, testCase: nil, performing: function)
            }
        }
    }
}

extension Trait where Self == AdmissionTrait {
    /// The suite starts when the process can meet its demand. If in doubt, pass `.alone`.
    package static func admitted(_ demand: SuiteDemand) -> Self { Self(demand: demand) }
}

/// Keeps long computations off Swift's global threads, of which each processor has only one.
private final class SuiteExecutor: TaskExecutor {
    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        // A serial queue gets a thread even if all processors are busy. Each job has its own queue, so that the timer
        // of `.timeLimit` does not wait behind the test.
        DispatchQueue(label: "computing suite").async { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
    }
}
