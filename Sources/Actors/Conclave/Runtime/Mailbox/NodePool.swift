internal import ConclavePlatform
public import Synchronization

/// The node sizes that are pooled. Larger nodes are allocated and freed one at a time.
@usableFromInline
enum SizeClass {
    @inlinable static var count: Int { 5 }
    /// A whole `NodeBlock`.
    @inlinable static var block: UInt32 { 4 }
    /// A larger node, or one behind an `Envelope`.
    @inlinable static var unpooled: UInt32 { 5 }
    /// A part of a `NodeBlock`.
    @inlinable static var inBlock: UInt32 { 6 }

    /// The smallest class that holds `payloadBytes` after the header. Nodes have 32, 64, 128 or 256 bytes in all.
    @inlinable
    static func of(payloadBytes: Int) -> UInt32 {
        let total = payloadBytes + NodeHeader.payloadOffset
        if total <= 32 { return 0 }
        if total <= 64 { return 1 }
        if total <= 128 { return 2 }
        if total <= 256 { return 3 }
        return unpooled
    }

    @inlinable static func nodeSizeBytes(_ sizeClass: UInt32) -> Int { 32 << Int(sizeClass) }
}

/// A thread's free nodes of one size.
///
/// An array, because to follow a list of nodes that another processor has used would miss the cache at each step.
@usableFromInline
struct FreeList {
    /// Space for two magazines. The node that was freed last is used next.
    @usableFromInline let nodes = UnsafeMutablePointer<NodePointer>.allocate(capacity: 2 * NodePool.magazineSize)
    @usableFromInline var count = 0
}

/// Allocates mailbox nodes from a free list for each thread and size. A shared depot balances the lists.
@usableFromInline
enum NodePool {
    /// The number of nodes moved between a thread and the depot at a time. A thread keeps fewer than two such magazines
    /// per size class.
    @inlinable static var magazineSize: Int { 128 }

    @inlinable @inline(__always)
    static func allocate(_ sizeClass: UInt32, _ thread: ThreadPointer) -> NodePointer {
        let list = thread.pointee.memory.freeLists + Int(sizeClass)
        if list.pointee.count == 0 { refill(sizeClass, thread) }
        list.pointee.count &-= 1
        let node = list.pointee.nodes[list.pointee.count]
        node.pointee.next.store(0, ordering: .relaxed)
        return node
    }

    @inlinable @inline(__always)
    static func free(_ node: NodePointer, _ thread: ThreadPointer) {
        let sizeClass = node.pointee.sizeClass
        if sizeClass < SizeClass.unpooled {
            let list = thread.pointee.memory.freeLists + Int(sizeClass)
            (list.pointee.nodes + list.pointee.count).initialize(to: node)
            list.pointee.count &+= 1
            if list.pointee.count == 2 * magazineSize { flush(sizeClass, thread) }
        } else if sizeClass == SizeClass.unpooled {
            deallocateUnpooled(node)
        } else if !NodeBlock.holds(node.address, and: node.pointee.next.load(ordering: .relaxed)) {
            // A mailbox frees its nodes in order, after it has read their links.
            NodeBlock.free(endingAt: node, thread)
        }
    }

    @usableFromInline
    static func allocateUnpooled(payloadBytes: Int) -> NodePointer {
        unpooled.add(1, ThreadState.current)
        let memory = UnsafeMutableRawPointer.allocate(
            byteCount: NodeHeader.payloadOffset + payloadBytes,
            alignment: NodeHeader.payloadOffset
        )
        return initializeNode(memory, SizeClass.unpooled)
    }

    /// Makes a node behind an envelope. Both are the payload of an outer node, so they usually need no `malloc`.
    @usableFromInline
    static func allocate(payloadBytes: Int, in envelope: consuming Envelope, _ thread: ThreadPointer) -> NodePointer {
        let outer = allocate(payloadBytes: Envelope.prefixBytes + NodeHeader.payloadOffset + payloadBytes, thread)
        outer.payload.bindMemory(to: Envelope.self, capacity: 1).initialize(to: envelope)
        let node = initializeNode(outer.payload + Envelope.prefixBytes, SizeClass.unpooled)
        node.pointee.hasEnvelope = true
        return node
    }

    @usableFromInline
    static func deallocateUnpooled(_ node: NodePointer) {
        let thread = ThreadState.current
        if node.pointee.hasEnvelope {
            let outerPayload = node.envelope.deinitialize(count: 1)
            return free((outerPayload - NodeHeader.payloadOffset).assumingMemoryBound(to: NodeHeader.self), thread)
        }
        unpooled.add(-1, thread)
        // The node does not know its size, so it counts as much as the largest pooled node.
        MemoryReturn.recordFreed(bytes: SizeClass.nodeSizeBytes(SizeClass.block - 1), thread)
        node.deallocate()
    }

    /// Allocates memory for an actor's header or incarnation from the same pools. It holds no node header while in use.
    @inline(__always)
    static func allocateMemory(_ byteCount: Int, alignment: Int, _ thread: ThreadPointer) -> UnsafeMutableRawPointer {
        let sizeClass = classOfMemory(byteCount, alignment)
        guard sizeClass != SizeClass.unpooled else { return .allocate(byteCount: byteCount, alignment: alignment) }
        return UnsafeMutableRawPointer(allocate(sizeClass, thread))
    }

    /// Frees memory from `allocateMemory`. Size and alignment must match the allocation.
    @inline(__always)
    static func freeMemory(
        _ memory: UnsafeMutableRawPointer,
        _ byteCount: Int,
        alignment: Int,
        _ thread: ThreadPointer
    ) {
        let sizeClass = classOfMemory(byteCount, alignment)
        guard sizeClass != SizeClass.unpooled else { return memory.deallocate() }
        free(initializeNode(memory, sizeClass), thread)
    }

    @inline(__always)
    private static func classOfMemory(_ byteCount: Int, _ alignment: Int) -> UInt32 {
        // The sanitizer cannot see that releasing an actor's last reference comes before the reuse of its memory.
        if alignment > NodeHeader.payloadOffset || conclave_has_thread_sanitizer != 0 { return SizeClass.unpooled }
        // The largest class would waste up to half of its memory, for as long as the actor lives.
        if byteCount > 128 { return SizeClass.unpooled }
        return SizeClass.of(payloadBytes: byteCount - NodeHeader.payloadOffset)
    }

    static func initializeNode(_ memory: UnsafeMutableRawPointer, _ sizeClass: UInt32) -> NodePointer {
        let node = memory.bindMemory(to: NodeHeader.self, capacity: 1)
        node.initialize(to: NodeHeader(next: Atomic(0), kind: .stub, sizeClass: sizeClass))
        return node
    }

    /// Fills an empty list with a magazine from the depot, or with a newly allocated slab.
    @usableFromInline @inline(never)
    static func refill(_ sizeClass: UInt32, _ thread: ThreadPointer) {
        let list = thread.pointee.memory.freeLists + Int(sizeClass)
        let magazine = depot(sizeClass).pop() ?? makeSlab(sizeClass)
        for node in magazine.reversed() { conclave_prefetch_for_write(node) }
        list.pointee.nodes.initialize(from: magazine, count: magazine.count)
        list.pointee.count = magazine.count
    }

    private static func makeSlab(_ sizeClass: UInt32) -> [NodePointer] {
        let size = SizeClass.nodeSizeBytes(sizeClass)
        let slab = UnsafeMutableRawPointer.allocate(byteCount: size * magazineSize, alignment: max(size, 64))
        depot(sizeClass).addSlab(slab)
        return (1...magazineSize).map { initializeNode(slab + (magazineSize - $0) * size, sizeClass) }
    }

    /// Moves one magazine of a full list to the depot.
    @usableFromInline @inline(never)
    static func flush(_ sizeClass: UInt32, _ thread: ThreadPointer) {
        let list = thread.pointee.memory.freeLists + Int(sizeClass)
        list.pointee.count = magazineSize
        depot(sizeClass).push(UnsafeBufferPointer(start: list.pointee.nodes + magazineSize, count: magazineSize))
        if sizeClass == SizeClass.block { return }  // `NodeBlock.free` has counted them
        MemoryReturn.recordFreed(bytes: magazineSize * SizeClass.nodeSizeBytes(sizeClass), thread)
    }

    /// Moves all free nodes of the calling thread to the depot.
    static func flushAll(_ thread: ThreadPointer) {
        for (sizeClass, depot) in depots.enumerated() {
            let list = thread.pointee.memory.freeLists + sizeClass
            let count = exchange(&list.pointee.count, with: 0)
            if count > 0 { depot.push(UnsafeBufferPointer(start: list.pointee.nodes, count: count)) }
        }
    }

    /// Moves the nodes of a thread that ends to the depot, and frees its list.
    static func drain(_ sizeClass: UInt32, _ list: FreeList) {
        if list.count > 0 { depot(sizeClass).push(UnsafeBufferPointer(start: list.nodes, count: list.count)) }
        list.nodes.deallocate()
    }

    /// Frees the slabs of which no node is in use or in the free list of a thread.
    static func freeUnusedSlabs() { trimming.withLock { _ in for depot in depots { depot.freeUnusedSlabs() } } }

    /// Held while the depots' counts are incomplete.
    static let trimming = Mutex(())
    /// Live larger nodes. For tests.
    static let unpooled = ShardedCount()

    private static func depot(_ sizeClass: UInt32) -> NodeDepot { depots[Int(sizeClass)] }
    static let depots = (0..<SizeClass.count).map { _ in NodeDepot() }
}
