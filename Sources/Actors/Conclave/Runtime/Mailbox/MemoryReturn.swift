// Gives memory back to the operating system after a burst of messages or actors.

internal import ConclaveSystem
internal import Dispatch
internal import Synchronization

/// Decides when a burst is over. A plain value: the caller reports the bytes freed in each period.
///
/// A steady load never counts as over. It would need its memory again at once, and trimming locks the allocator.
struct BurstDetector {
    /// Less is not worth returning.
    static var leastBytes: Int { 1 << 20 }
    /// A period is calm if it frees at most this fraction of what the busiest one freed.
    private static var calmDivisor: Int { 16 }

    /// Both since the last burst was over.
    private var total = 0
    private var busiest = 0

    /// Returns true if the memory must be returned now.
    mutating func endPeriod(freedBytes: Int) -> Bool {
        total += freedBytes
        busiest = max(busiest, freedBytes)
        guard total >= Self.leastBytes, freedBytes <= busiest / Self.calmDivisor else { return false }
        self = BurstDetector()
        return true
    }
}

/// Checks for the end of a burst, for all systems of the process. The checks stop after a period that frees nothing.
///
/// Relaxed everywhere: the counts are hints. Bytes that one check misses count in a later one.
enum MemoryReturn {
    /// What an actor that has ended counts for. It is a guess, because its behaviour may own any amount.
    private static var actorBytes: Int { 1024 }
    private static var actorsPerNote: Int { 32 }
    private static var period: DispatchTimeInterval { .seconds(4) }

    private static let freed = ShardedCount()
    private static let isChecking = Atomic<Bool>(false)
    private static let state = Guarded((detector: BurstDetector(), freedBefore: 0))
    private static let queue = DispatchQueue(label: "conclave.memory")

    /// Counts in groups, which keeps an atomic operation out of most actors' ends.
    @inline(__always)
    static func recordEndedActor(_ thread: ThreadPointer) {
        thread.pointee.memory.endedActors = thread.pointee.memory.endedActors &+ 1
        if thread.pointee.memory.endedActors % actorsPerNote == 0 {
            recordFreed(bytes: actorsPerNote * actorBytes, thread)
        }
    }

    static func recordFreed(bytes: Int, _ thread: ThreadPointer) {
        freed.add(bytes, thread)
        if !isChecking.load(ordering: .relaxed), !isChecking.exchange(true, ordering: .relaxed) { checkLater() }
    }

    @inline(never)
    private static func checkLater() { queue.asyncAfter(deadline: .now() + period) { check() } }

    private static func check() {
        let sum = freed.sum
        let (bytes, isOver) = state.withLock { state in
            let bytes = sum - state.freedBefore
            state.freedBefore = sum
            return (bytes, state.detector.endPeriod(freedBytes: bytes))
        }
        if isOver { returnNow() }
        if bytes > 0 { checkLater() } else { isChecking.store(false, ordering: .relaxed) }
    }

    static func returnNow() {
        NodePool.freeUnusedSlabs()
        Allocator.releaseFreePages()
    }
}
