import Synchronization

/// The free space on a server's disk. Only the log writer changes it. Any thread may read it.
package final class DiskGauge: Sendable {
    package enum Space: Int, Sendable, AtomicRepresentable {
        /// Another segment is allocated in advance.
        case ample
        /// There is no space for another segment. The current one has room for deletions, which free space.
        case low
        /// The log no longer fits. Entries wait for space, unacknowledged.
        case none
    }

    // Relaxed: no other data depends on this value, and readers may use one that is slightly old.
    private let level = Atomic<Space>(.ample)

    package var space: Space { level.load(ordering: .relaxed) }

    func setSpace(_ space: Space) { level.store(space, ordering: .relaxed) }
}
