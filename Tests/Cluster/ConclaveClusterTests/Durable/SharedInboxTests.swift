import ConclaveTestSupport
import Foundation
import Synchronization
import Testing

@testable import ConclaveCluster
@testable import ConclaveClusterState

/// Owners and snapshots hold copies of an inbox on other threads, while the applier changes it.
@Suite(.admitted(.realTime)) struct SharedInboxTests {
    private static func message(_ id: UInt64) -> [UInt8] { [UInt8(truncatingIfNeeded: id), 1, 2] }

    @Test("an inbox stays whole if another thread drops its copy during a change")
    func droppedCopy() {
        let ids: ClosedRange<UInt64> = 1...5000
        for _ in 0..<100 {
            var inbox = Inbox()
            for id in ids { inbox.add(InboxItem(id: id, message: Self.message(id))) }
            let copy = Mutex<Inbox?>(inbox)
            let original = Mutex<Inbox?>(consume inbox)
            // Relaxed: it only sets the timing.
            let step = Atomic(0)
            let dropped = DispatchSemaphore(value: 0)
            Thread.detachNewThread {
                step.store(1, ordering: .relaxed)
                while step.load(ordering: .relaxed) != 2 { sched_yield() }
                // Copying 5,000 items takes longer than this.
                usleep(10)
                copy.withLock { $0 = nil }
                dropped.signal()
            }
            while step.load(ordering: .relaxed) != 1 { sched_yield() }
            step.store(2, ordering: .relaxed)
            original.withLock { _ = $0?.remove(ids.lowerBound) }
            dropped.wait()
            let messages = original.withLock { $0.map { Array($0.mail) }?.map(\.message) }
            #expect(messages == ids.dropFirst().map(Self.message))
        }
    }
}
