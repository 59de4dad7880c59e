// Gives memory back to the operating system after a burst of messages or actors.

internal import ConclaveSystem
internal import Dispatch
internal import Synchronization

/// Decides when a burst is over. A plain value: the caller reports the bytes freed in each period.
///
/// A steady load never counts as over. It would need its memory again at once, and trimming locks the allocator.
///
/// The freed bytes omit what messages and actors own. So once the process has grown, small bursts count too. The growth
/// may be the host's, so it causes no return by itself, and each return without effect doubles what a burst needs.
struct BurstDetector {
    /// Less is not worth returning.
    static var leastBytes: Int { 1 << 20 }
    /// A period is calm if it frees at most this fraction of what the busiest one freed.
    private static var calmDivisor: Int { 16 }
    /// The process has grown if it has gained both these bytes and this fraction of its size.
    private static var growth: (bytes: Int, divisor: Int) { (16 << 20, 8) }

    /// Both since the last burst was over.
    private var total = 0
    private var busiest = 0
    /// Since the process last grew.
    private var lowestResidentBytes = 0
    /// What the busiest period of a small burst must free.
    private var smallBurstBytes = Int.max
    /// What the busiest period of the last burst has freed.
    private var lastBurstBytes = 0

    /// Returns true if the memory must be returned now.
    mutating func endPeriod(freedBytes: Int, residentBytes: Int) -> Bool {
        let gained = residentBytes - lowestResidentBytes
        let hasGrown = gained >= max(Self.growth.bytes, lowestResidentBytes / Self.growth.divisor)
        if hasGrown { smallBurstBytes = 1 }
        if hasGrown || gained < 0 { lowestResidentBytes = residentBytes }
        total += freedBytes
        busiest = max(busiest, freedBytes)
        let endsLargeBurst = total >= Self.leastBytes && freedBytes <= busiest / Self.calmDivisor
        // A small burst stands out less from other traffic.
        let endsSmallBurst = busiest >= smallBurstBytes && freedBytes <= min(busiest / 2, Self.leastBytes)
        guard endsLargeBurst || endsSmallBurst else { return false }
        total = 0
        lastBurstBytes = exchange(&busiest, with: 0)
        return true
    }

    /// Takes the size of the process after a return.
    mutating func recordReturn(residentBytes: Int) {
        let hasShrunk = lowestResidentBytes - residentBytes >= Self.leastBytes
        if !hasShrunk { smallBurstBytes = max(smallBurstBytes, 2 * lastBurstBytes) }
        lowestResidentBytes = min(lowestResidentBytes, residentBytes)
    }
}

/// Checks for the end of a burst, for all systems of the process. The checks stop after a period that frees nothing.
///
/// Relaxed everywhere: the counts are hints. Bytes that one check misses count in a later one.
enum MemoryReturn {
    /// What an actor that has ended counts for. It is a guess, because its behaviour may own any amount.
    private static var actorBytes: Int { 1024 }
    private static var actorsPerNote: Int { 32 }
    private static var blocksPerNote: Int { 8 }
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

    /// Counts in groups too. A magazine of blocks would be too large a group: it holds up to 2,048 messages.
    @inline(__always)
    static func recordFreedBlock(_ thread: ThreadPointer) {
        // `&+=` would be an access to the whole `ThreadState`, whose atomic fields other threads read.
        thread.pointee.memory.freedBlocks = thread.pointee.memory.freedBlocks &+ 1
        if thread.pointee.memory.freedBlocks % blocksPerNote == 0 {
            recordFreed(bytes: blocksPerNote * Int(NodeBlock.bytes), thread)
        }
    }

    static func recordFreed(bytes: Int, _ thread: ThreadPointer) {
        freed.add(bytes, thread)
        if !isChecking.load(ordering: .relaxed), !isChecking.exchange(true, ordering: .relaxed) { checkLater() }
    }

    @inline(never)
    private static func checkLater() { queue.asyncAfter(deadline: .now() + period) { check() } }

    /// Ends two periods at once. For tests.
    static func skipWait() { queue.sync { for _ in 0..<2 { check() } } }

    private static func check() {
        let sum = freed.sum
        let resident = MemorySize.residentBytes ?? 0
        let (bytes, isOver) = state.withLock { state in
            let bytes = sum - state.freedBefore
            state.freedBefore = sum
            return (bytes, state.detector.endPeriod(freedBytes: bytes, residentBytes: resident))
        }
        if isOver { returnNow() }
        if bytes > 0 { checkLater() } else { isChecking.store(false, ordering: .relaxed) }
    }

    private static func returnNow() {
        NodePool.freeUnusedSlabs()
        Allocator.releaseFreePages()
        let resident = MemorySize.residentBytes ?? 0
        state.withLock { $0.detector.recordReturn(residentBytes: resident) }
    }
}
