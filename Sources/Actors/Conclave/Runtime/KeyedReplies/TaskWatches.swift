public import Synchronization

/// Whether the tasks that send to a system must look for an inherited `SendObserver`, which costs more than the send.
///
/// When watched code ends, it notices the tasks that still exist. A task that has ended before leaves no trace, so it
/// must report its own sends. Watched code counts here while such a report matters, in the shard of its thread.
@usableFromInline
struct TaskWatches: ~Copyable, @unchecked Sendable {
    // SAFETY: `usedShards` points to the atomic in `memory`.

    struct Shard: ~Copyable, Sendable {
        /// Guards changes of `count`, and of the shard's bit in `usedShards`.
        let lock = SpinLock()
        let count = Atomic(0)
    }

    private let shards = Shards { Shard() }
    private let memory: Shards<Atomic<Int>>
    /// Has a bit for each shard whose count may not be 0. A bit outlasts its watches, so that this rarely changes.
    @usableFromInline let usedShards: UnsafeMutablePointer<Atomic<Int>>

    init() {
        let memory = Shards(count: 1) { Atomic(0) }
        usedShards = memory[0]
        self.memory = memory
    }

    /// Acquiring, for the bits and the counts: if a watch is over, the caller sees what its observer has done.
    @inlinable @inline(__always)
    var isActive: Bool {
        let bits = usedShards.pointee.load(ordering: .acquiring)
        return bits != 0 && hasWatch(among: bits)
    }

    /// A watch must end in the shard in which it began.
    func add(_ difference: Int, in index: UInt8) {
        let shard = shards[Int(index)]
        let bit = 1 << Int(index)
        shard.pointee.lock.lock()
        defer { shard.pointee.lock.unlock() }
        // Relaxed: under the lock. Releasing: see `isActive`.
        shard.pointee.count.store(shard.pointee.count.load(ordering: .relaxed) + difference, ordering: .releasing)
        guard usedShards.pointee.load(ordering: .relaxed) & bit == 0 else { return }
        usedShards.pointee.bitwiseOr(bit, ordering: .releasing)
    }

    /// Clears the bit of each 256th shard that it finds empty, so that senders stop reading shards without watches.
    @usableFromInline @inline(never)
    func hasWatch(among bits: Int) -> Bool {
        let thread = ThreadState.current
        var rest = bits
        while rest != 0 {
            let index = rest.trailingZeroBitCount
            if shards[index].pointee.count.load(ordering: .acquiring) != 0 { return true }
            thread.pointee.replies.emptyShardCount = thread.pointee.replies.emptyShardCount &+ 1
            if thread.pointee.replies.emptyShardCount == 0 { clearBitIfEmpty(index) }
            rest &= rest - 1
        }
        return false
    }

    private func clearBitIfEmpty(_ index: Int) {
        let shard = shards[index]
        shard.pointee.lock.lock()
        defer { shard.pointee.lock.unlock() }
        // Relaxed: under the lock. Releasing: see `isActive`.
        guard shard.pointee.count.load(ordering: .relaxed) == 0 else { return }
        usedShards.pointee.bitwiseAnd(~(1 << index), ordering: .releasing)
    }
}
