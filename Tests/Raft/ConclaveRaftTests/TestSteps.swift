import Conclave
import Synchronization

/// Runs tasks on the test's thread, when the test requests it.
final class TestSteps: Scheduler {
    private enum Ready {
        case cell(RunnableCell)
        case job(RunnableJob)
    }

    private let ready = Mutex<[Ready]>([])

    func schedule(_ cell: RunnableCell) { ready.withLock { $0.append(.cell(cell)) } }

    func scheduleOnOwnThread(_ cell: RunnableCell) { schedule(cell) }

    func schedule(_ job: RunnableJob) { ready.withLock { $0.append(.job(job)) } }

    func shutdown() async {}

    /// Runs until no task is ready. A count limits each batch, so that a preempted thread does not end one early.
    func settle() {
        SimulatedThread.enter(messagesPerBatch: 256)
        defer { SimulatedThread.leave() }
        while let next = ready.withLock({ $0.isEmpty ? nil : $0.removeFirst() }) {
            switch next {
            case .cell(let cell): if cell.runBatch() { schedule(cell) }
            case .job(let job): job.run()
            }
        }
    }
}
