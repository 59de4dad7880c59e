internal import Synchronization

/// A bounded ring. Its owner adds items, and takes them from either end. Other workers steal the older half.
///
/// The scheme is that of Go's scheduler (runtime/proc.go, runqput and runqgrab). Each removal changes `head`,
/// so a thief fails and retries if the items that it copied were taken or overwritten.
struct RunQueue: ~Copyable {
    static let capacity: UInt32 = 256

    private let head = Atomic<UInt64>(0)
    private let tail = Atomic<UInt32>(0)
    private let slots: UnsafeMutablePointer<Atomic<UInt>>

    init() {
        slots = .allocate(capacity: Int(Self.capacity))
        for slot in 0..<Int(Self.capacity) { (slots + slot).initialize(to: Atomic(0)) }
    }

    deinit { slots.deallocate() }

    private func slot(_ position: UInt32) -> UnsafeMutablePointer<Atomic<UInt>> {
        slots + Int(position % Self.capacity)
    }

    var isEmpty: Bool { count(from: loadHead()) <= 0 }

    /// Only a hint, because the two ends are read at different times.
    var length: Int { Int(min(UInt32(clamping: count(from: loadHead())), Self.capacity)) }

    /// Only the queue's owner may read this. Relaxed: no other thread changes `tail`.
    var hasCapacity: Bool { tail.load(ordering: .relaxed) &- loadHead().position < Self.capacity }

    /// Adds an item. Returns false if the ring is full. Called by the owner only.
    func push(_ item: WorkItem) -> Bool {
        let end = tail.load(ordering: .relaxed)
        guard end &- loadHead().position < Self.capacity else { return false }
        slot(end).pointee.store(item.bits, ordering: .relaxed)
        // Releasing: a thief that sees the new tail also sees the slot and what the item's last holder wrote.
        tail.store(end &+ 1, ordering: .releasing)
        return true
    }

    /// Takes the oldest item. Any thread may call this.
    func pop() -> WorkItem? {
        while true {
            let start = loadHead()
            guard count(from: start) > 0 else { return nil }
            let bits = slot(start.position).pointee.load(ordering: .relaxed)
            if advance(start, by: 1) { return WorkItem(bits: bits) }
        }
    }

    /// Takes the newest item. Called by the owner only.
    func popNewest() -> WorkItem? {
        if isEmpty { return nil }
        let end = tail.load(ordering: .relaxed)
        tail.store(end &- 1, ordering: .releasing)  // see `push`
        // Releasing: a thief that reads the new version sees the new tail. Any other has finished, or will fail.
        let start = Head(bits: head.wrappingAdd(Head.versionStep, ordering: .acquiringAndReleasing).oldValue)
        if start.position != end { return WorkItem(bits: slot(end &- 1).pointee.load(ordering: .relaxed)) }
        tail.store(end, ordering: .releasing)
        return nil
    }

    /// Moves half of `victim`'s items here and returns one. Called by the owner while this queue is empty.
    func steal(from victim: borrowing RunQueue) -> WorkItem? {
        let ownEnd = tail.load(ordering: .relaxed)
        while true {
            let start = victim.loadHead()
            let available = victim.count(from: start)
            guard available > 0 else { return nil }
            let count = UInt32(available - available / 2)
            if count > Self.capacity / 2 { continue }  // head and tail were read at different times
            for position in 0..<count {
                let bits = victim.slot(start.position &+ position).pointee.load(ordering: .relaxed)
                slot(ownEnd &+ position).pointee.store(bits, ordering: .relaxed)
            }
            if victim.advance(start, by: count) {
                let last = slot(ownEnd &+ (count - 1)).pointee.load(ordering: .relaxed)
                tail.store(ownEnd &+ (count - 1), ordering: .releasing)
                return WorkItem(bits: last)
            }
        }
    }

    /// The position of the oldest item in the low half, and a version in the high half.
    private struct Head {
        static var versionStep: UInt64 { 1 << 32 }

        let bits: UInt64

        var position: UInt32 { UInt32(truncatingIfNeeded: bits) }
    }

    /// Acquiring: see `advance` and `popNewest`.
    private func loadHead() -> Head { Head(bits: head.load(ordering: .acquiring)) }

    /// -1 while `popNewest` loses the last item to a thief. Acquiring: see `push`.
    private func count(from start: Head) -> Int32 {
        Int32(bitPattern: tail.load(ordering: .acquiring) &- start.position)
    }

    /// Returns false if the head has changed. Releasing: the slots were read before the owner reuses them.
    private func advance(_ start: Head, by count: UInt32) -> Bool {
        // A position that wraps around only changes the version.
        let advanced = start.bits &+ UInt64(count)
        return head.compareExchange(expected: start.bits, desired: advanced, ordering: .acquiringAndReleasing).exchanged
    }
}
