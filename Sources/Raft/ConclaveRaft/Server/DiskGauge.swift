import Synchronization

/// The free space on a server's disk. Only the log writer changes it. Any thread may read it.
package final class DiskGauge: Sendable {
    package enum Space: Int, Sendable, AtomicRepresentable {
        /// Another segment is allocated in advance.
        case ample
        /// There is no space for another segment. The current one still takes deletions, which free space.
        case low
        /// The log no longer fits. Entries wait for space, unacknowledged.
        case none
    }

    // Relaxed: no other data depends on this value, and readers may use one that is slightly old.
    private let level = Atomic<Space>(.ample)

    package var space: Space { level.load(ordering: .relaxed) }

    func setSpace(_ space: Space) { level.store(space, ordering: .relaxed) }

    private let exhausted = Atomic(false)

    /// Whether the space for deletions is nearly used up. A leader then appends no command, because entries that wait
    /// for space would keep the servers from electing a leader. Relaxed: like `space`.
    var isReserveExhausted: Bool { exhausted.load(ordering: .relaxed) }

    func setReserveExhausted(_ isExhausted: Bool) { exhausted.store(isExhausted, ordering: .relaxed) }
}
