/// A first-in first-out queue of bytes in one block of memory.
///
/// Removing bytes only moves the head, so the cost per byte is constant, however small the chunks are. An empty queue
/// keeps its memory for the next bytes, but frees what a rare large frame needed.
package struct ByteQueue: ~Copyable {
    /// Larger storage (in bytes) is freed once the queue has emptied `idleRounds` times without needing it.
    static let idleCapacity = 64 * 1024
    /// Larger storage (in bytes) is freed whenever the queue empties.
    static let busyCapacity = 1024 * 1024
    static let idleRounds = 16
    /// The size of the first allocation, in bytes.
    @usableFromInline static let initialCapacity = 4 * 1024

    // SAFETY: `base` points to `capacity` bytes that only this value owns, or is nil if `capacity` is zero. The bytes
    // from `head` to `tail` are initialised. Invariant: 0 <= head <= tail <= capacity.
    @usableFromInline var base: UnsafeMutableRawPointer?
    @usableFromInline var capacity = 0
    @usableFromInline var head = 0
    @usableFromInline var tail = 0
    /// How many times in a row the queue became empty without having filled `idleCapacity`.
    private var smallRounds = 0

    package init() {}

    deinit { base?.deallocate() }

    @inlinable package var count: Int { tail - head }
    @inlinable package var isEmpty: Bool { tail == head }
    package var allocatedBytes: Int { capacity }

    /// The bytes in the queue, oldest first. Valid until the queue changes.
    @inlinable package var bytes: UnsafeRawBufferPointer {
        // SAFETY: within the invariant of `base`. Callers do not use the pointer after a mutation, as documented.
        UnsafeRawBufferPointer(rebasing: UnsafeRawBufferPointer(start: base, count: tail)[head...])
    }

    /// The free memory after the bytes in the queue, at least `minimum` bytes. Write to its front, then call `commit`.
    @inlinable package mutating func reserve(_ minimum: Int) -> UnsafeMutableRawBufferPointer {
        if capacity - tail < minimum { makeSpace(minimum) }
        // SAFETY: within the invariant of `base`. The pointer is used before the next mutation.
        return UnsafeMutableRawBufferPointer(
            rebasing: UnsafeMutableRawBufferPointer(start: base, count: capacity)[tail...]
        )
    }

    /// Adds the first `count` bytes of the memory from `reserve` to the queue.
    @inlinable package mutating func commit(_ count: Int) {
        assert(count >= 0 && tail + count <= capacity, "committed more than there was space for")
        tail += count
    }

    @inlinable package mutating func removeFirst(_ count: Int) {
        precondition(count >= 0 && count <= tail - head, "more bytes taken than there are")
        head += count
        if head == tail { becameEmpty() }
    }

    @inlinable package mutating func append(_ bytes: UnsafeRawBufferPointer) {
        guard !bytes.isEmpty else { return }
        reserve(bytes.count).copyMemory(from: bytes)
        tail += bytes.count
    }

    @inlinable package mutating func append(_ bytes: [UInt8]) {
        bytes.withUnsafeBytes { append($0) }
    }

    @inlinable package mutating func append(_ byte: UInt8) {
        reserve(1)[0] = byte
        tail += 1
    }

    @inlinable package mutating func append(_ text: StaticString) {
        // SAFETY: a static string's bytes live as long as the program.
        append(UnsafeRawBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount))
    }

    package mutating func removeAll() {
        head = tail
        becameEmpty()
    }

    @usableFromInline mutating func becameEmpty() {
        smallRounds = tail <= Self.idleCapacity ? smallRounds + 1 : 0
        head = 0
        tail = 0
        guard capacity > Self.idleCapacity else { return }
        if capacity > Self.busyCapacity || smallRounds >= Self.idleRounds { freeIfEmpty() }
    }

    package mutating func freeIfEmpty() {
        guard tail == 0 else { return }
        base?.deallocate()
        base = nil
        capacity = 0
    }

    /// Makes space for `minimum` more bytes by moving the contents to the front or into a larger allocation.
    @usableFromInline mutating func makeSpace(_ minimum: Int) {
        let waiting = tail - head
        // Reuse the storage only if it is at most half full. This keeps the cost per byte constant.
        if let base, capacity - waiting >= minimum, waiting <= capacity / 2 {
            base.copyMemory(from: base + head, byteCount: waiting)
        } else {
            var larger = max(capacity * 2, Self.initialCapacity)
            while larger - waiting < minimum { larger *= 2 }
            let memory = UnsafeMutableRawPointer.allocate(byteCount: larger, alignment: 16)
            if let base {
                memory.copyMemory(from: base + head, byteCount: waiting)
                base.deallocate()
            }
            base = memory
            capacity = larger
        }
        head = 0
        tail = waiting
    }
}
