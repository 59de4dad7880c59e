import Synchronization

@testable import Conclave

extension DispatchScheduler {
    var threadCount: Int { lock.withLock { seating.threadCount } }
    /// 0 if there are no threads.
    var awakeCount: Int { awake.load(ordering: .relaxed) }
}
