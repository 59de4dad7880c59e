import Synchronization

@testable import Conclave

extension ActorSystem {
    /// Systems of this process whose memory is in use.
    static var liveSystemCount: Int { liveSystems.load(ordering: .relaxed) }
    /// Mailbox nodes and actors' memory in use in this process. Only exact while no system runs.
    static var nodesInUse: Int {
        NodePool.trimming.withLock { _ in
            var count = NodePool.depots.reduce(NodePool.unpooled.sum) { $0 + $1.lentCount }
            ThreadState.forEach { for size in 0..<SizeClass.count { count -= $0.pointee.memory.freeLists[size].count } }
            return count
        }
    }
    /// Snapshot requests that actors have not handled.
    var openInquiryCount: Int { inquiries.withLock { $0.count } }
}
