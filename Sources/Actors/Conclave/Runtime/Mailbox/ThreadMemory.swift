/// A thread's free mailbox nodes, and its counts for `MemoryReturn`.
@usableFromInline
struct ThreadMemory {
    /// `SizeClass.count` lists. SAFETY: only the owning thread uses them, until it calls `free`.
    @usableFromInline let freeLists = UnsafeMutablePointer<FreeList>.allocate(capacity: SizeClass.count)
    /// See `MemoryReturn.recordEndedActor`.
    var endedActors = 0
    /// See `MemoryReturn.recordFreedBlock`.
    var freedBlocks = 0

    init() { for sizeClass in 0..<SizeClass.count { (freeLists + sizeClass).initialize(to: FreeList()) } }

    /// Returns the nodes to the pool. Called when the thread ends.
    func free() {
        for sizeClass in 0..<SizeClass.count { NodePool.drain(UInt32(sizeClass), freeLists[sizeClass]) }
        freeLists.deallocate()
    }
}
