internal import ConclaveCollections

/// Magazines of free nodes of one size, shared by all threads, and the slabs that all nodes of this size were cut from.
final class NodeDepot: @unchecked Sendable {
    // SAFETY: the variables are only accessed under `lock`.
    private let lock = SpinLock()
    /// Invariant: each has at least one node, and fewer than fill a `FreeList`.
    private var magazines: [[NodePointer]] = []
    /// The address of each slab, which has `NodePool.magazineSize` nodes.
    private var slabs: [UInt] = []

    func pop() -> [NodePointer]? {
        lock.lock()
        defer { lock.unlock() }
        return magazines.popLast()
    }

    func push(_ nodes: some Sequence<NodePointer>) {
        let magazine = Array(nodes)
        lock.withLock { magazines.append(magazine) }
    }

    /// Call it before any node of the slab is freed.
    func addSlab(_ slab: UnsafeMutableRawPointer) { lock.withLock { slabs.append(UInt(bitPattern: slab)) } }

    /// Nodes that are in use or in the free list of a thread.
    var lentCount: Int { lock.withLock { magazines.reduce(slabs.count * NodePool.magazineSize) { $0 - $1.count } } }

    /// Frees the slabs whose nodes are all here. Meanwhile the depot is empty, and other threads make new slabs.
    func freeUnusedSlabs() {
        lock.lock()
        var free = exchange(&magazines, with: [])
        var known = exchange(&slabs, with: [])
        lock.unlock()
        known.sort()
        var bySlab = [[NodePointer]](repeating: [], count: known.count)
        var index = 0
        while let magazine = free.popLast() {
            for node in magazine {
                index = Self.slab(of: node.address, in: known, guess: index)
                bySlab[index].append(node)
            }
        }
        for (address, nodes) in zip(known, bySlab) {
            let slab = UnsafeMutableRawPointer(bitPattern: address).unsafelyUnwrapped
            if nodes.count == NodePool.magazineSize {
                slab.deallocate()
            } else {
                addSlab(slab)
                if !nodes.isEmpty { push(nodes) }
            }
        }
    }

    /// The index of the last slab that begins at or before `address`. Nodes in a magazine mostly share their slab.
    private static func slab(of address: UInt, in sorted: [UInt], guess: Int) -> Int {
        if sorted[guess] <= address, guess + 1 == sorted.count || address < sorted[guess + 1] { return guess }
        return (0..<sorted.count).partitioningIndex { sorted[$0] > address } - 1
    }
}
