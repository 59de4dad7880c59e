internal import Synchronization

/// Full magazines of one size, shared by all threads, and the slabs that all nodes of this size were cut from.
final class NodeDepot: @unchecked Sendable {
    // SAFETY: the variables are only accessed under `lock`. The links of free nodes are relaxed, because a list belongs
    // to one thread at a time and changes hands under the lock.
    private let lock = SpinLock()
    private var magazines: [UInt] = []
    /// Nodes that do not fill a magazine yet.
    private var loose = FreeList()
    /// The address of each slab, which has one magazine's worth of nodes.
    private var slabs: [UInt] = []

    func pop() -> UInt? { lock.withLock { magazines.popLast() } }

    func push(_ first: UInt) { lock.withLock { magazines.append(first) } }

    /// Call it before any node of the slab is freed.
    func addSlab(_ slab: UnsafeMutableRawPointer) { lock.withLock { slabs.append(UInt(bitPattern: slab)) } }

    /// Nodes that are in use or in the free list of a thread.
    var lentCount: Int { lock.withLock { (slabs.count - magazines.count) * NodePool.magazineSize - loose.count } }

    func pushLoose(_ list: FreeList) { lock.withLock { Self.forEachNode(from: list.first, addLoose) } }

    /// Frees the slabs whose nodes are all here. Meanwhile the depot is empty, and other threads make new slabs.
    func freeUnusedSlabs() {
        lock.lock()
        var (lists, known) = (magazines, slabs)
        let firstLoose = loose.first
        (magazines, slabs, loose) = ([], [], FreeList())
        lock.unlock()
        lists.append(firstLoose)
        known.sort()
        var bySlab = Array(repeating: FreeList(), count: known.count)
        var index = 0
        for first in lists {
            Self.forEachNode(from: first) { node in
                index = Self.slab(of: node.address, in: known, guess: index)
                bySlab[index].push(node)
            }
        }
        for (address, free) in zip(known, bySlab) {
            let slab = UnsafeMutableRawPointer(bitPattern: address).unsafelyUnwrapped
            if free.count == NodePool.magazineSize {
                slab.deallocate()
            } else {
                addSlab(slab)
                pushLoose(free)
            }
        }
    }

    /// The caller holds the lock.
    private func addLoose(_ node: NodePointer) {
        loose.push(node)
        guard loose.count == NodePool.magazineSize else { return }
        magazines.append(loose.first)
        loose = FreeList()
    }

    /// `body` may link the node elsewhere.
    private static func forEachNode(from first: UInt, _ body: (NodePointer) -> Void) {
        var next = first
        while let node = NodePointer(bitPattern: next) {
            next = node.pointee.next.load(ordering: .relaxed)
            body(node)
        }
    }

    /// The index of the last slab that begins at or before `address`. Neighbours in a list mostly share their slab.
    private static func slab(of address: UInt, in sorted: [UInt], guess: Int) -> Int {
        if sorted[guess] <= address, guess + 1 == sorted.count || address < sorted[guess + 1] { return guess }
        return partitionPoint(below: sorted.count) { sorted[$0] > address } - 1
    }
}
