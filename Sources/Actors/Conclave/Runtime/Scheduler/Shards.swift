internal import Synchronization

enum CacheLine {
    /// Processors fetch cache lines in pairs. Values that are this far apart cause no contention.
    static var pairBytes: Int { 128 }

    /// A stored property of this type keeps the properties before it `pairBytes` away from those after it.
    struct Padding {
        private let bytes = SIMD16<UInt64>()
    }
}

/// Values on separate cache lines, so that threads can use them without contention. Any thread may use any of them.
struct Shards<Value: ~Copyable & Sendable>: ~Copyable, @unchecked Sendable {
    // SAFETY: `memory` is constant, and so are the values, which are `Sendable`.
    private let memory: UnsafeMutableRawPointer
    let count: Int

    init(count: Int = ThreadState.shardCount, _ make: () -> Value) {
        precondition(MemoryLayout<Value>.size <= CacheLine.pairBytes, "a shard must fit into two cache lines")
        self.count = count
        memory = .allocate(byteCount: count * CacheLine.pairBytes, alignment: CacheLine.pairBytes)
        for index in 0..<count { (memory + index * CacheLine.pairBytes).initializeMemory(as: Value.self, to: make()) }
    }

    deinit {
        for index in 0..<count { self[index].deinitialize(count: 1) }
        memory.deallocate()
    }

    subscript(index: Int) -> UnsafeMutablePointer<Value> {
        (memory + index * CacheLine.pairBytes).assumingMemoryBound(to: Value.self)
    }
}

extension ThreadState {
    /// Eight for workers, and eight for other threads.
    static var shardCount: Int { 16 }
}

extension UnsafeMutablePointer where Pointee == ThreadState {
    var shard: Int { pointee.worker.map { $0.pointee.index & 7 } ?? 8 + pointee.number & 7 }
}

/// A lock for data that threads read often and change rarely. A reader takes only its own thread's shard.
///
/// Each shard has a `Cache`, so that readers need not share the data's reference counts either.
struct ShardedLock<Cache: Sendable>: ~Copyable, Sendable {
    private let shards: Shards<Guarded<Cache>>

    init(cache: Cache) { shards = Shards { Guarded(cache) } }

    @inline(__always)
    func read<Result: Sendable>(_ body: (inout Cache) -> Result) -> Result {
        shards[ThreadState.current.shard].pointee.withLock { body(&$0) }
    }

    /// - Parameter invalidate: called for each cache, before `body`.
    @inline(__always)
    func write<Result>(invalidate: (inout Cache) -> Void = { _ in }, _ body: () -> Result) -> Result {
        for index in 0..<shards.count {
            shards[index].pointee.lock.lock()
            // Apart, because the thread sanitizer would count the access as a change of the lock.
            let cache = shards[index].pointee.value
            invalidate(&cache.pointee)
        }
        defer { for index in 0..<shards.count { shards[index].pointee.lock.unlock() } }
        return body()
    }
}

/// A counter that threads update on separate cache lines.
struct ShardedCount: ~Copyable, Sendable {
    private let shards = Shards { Atomic<Int>(0) }

    /// Relaxed: no other data depends on the count.
    func add(_ difference: Int, _ thread: ThreadPointer) {
        shards[thread.shard].pointee.wrappingAdd(difference, ordering: .relaxed)
    }

    /// Exact only while no thread calls `add`.
    var sum: Int { (0..<shards.count).reduce(0) { $0 &+ shards[$1].pointee.load(ordering: .relaxed) } }
}
