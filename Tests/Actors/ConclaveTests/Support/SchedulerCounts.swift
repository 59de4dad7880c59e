import Dispatch
import Synchronization

@testable import Conclave

extension DispatchScheduler {
    var threadCount: Int { lock.withLock { workerStates.threadCount } }
    /// 0 if there are no threads.
    var awakeCount: Int { awake.load(ordering: .relaxed) }
}

extension ActorSystem {
    /// Rises whenever a worker looks for work.
    var workerRounds: UInt32 {
        let scheduler = production
        let workerSlots = scheduler.lock.withLock { scheduler.workerSlots }
        return workerSlots.reduce(0) { $0 + $1.worker.pointee.batches.load(ordering: .relaxed) }
    }

    func checkForOverdueCode() { DispatchScheduler.watchQueue.sync { production.abandonOverdueCode([:]) } }
}
