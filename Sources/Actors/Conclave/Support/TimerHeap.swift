@usableFromInline
class TimerEntry: @unchecked Sendable {
    // SAFETY: the variables are only accessed by the collection that holds the entry, under its owner's lock. So they
    // need no exclusivity checks.
    @exclusivity(unchecked) final var deadline: UInt64 = 0
    /// Only 32 bits, because each keyed actor has an entry.
    @exclusivity(unchecked) fileprivate final var position: UInt32?
    /// See `RecentTimers`.
    @exclusivity(unchecked) final var recentSlot: UInt8 = 0

    /// Called at the deadline on the time source's thread. It must be short and must not block.
    func fire() { fatalError("TimerEntry.fire is abstract") }
}

final class TimerCallback: TimerEntry, @unchecked Sendable {
    // SAFETY: constant.
    private let action: @Sendable (TimerEntry) -> Void

    init(_ action: @escaping @Sendable (TimerEntry) -> Void) { self.action = action }

    override func fire() { action(self) }
}

/// A binary min-heap of timer entries by deadline. Entries know their position, so a cancelled one is removed at once.
struct TimerHeap {
    private(set) var entries: [TimerEntry] = []

    var count: Int { entries.count }
    var nextDeadline: UInt64? { entries.first?.deadline }

    mutating func insert(_ entry: TimerEntry, deadline: UInt64) {
        precondition(entry.position == nil, "a timer entry was inserted twice")
        entry.deadline = deadline
        entry.position = UInt32(entries.count)
        entries.append(entry)
        siftUp(entries.count - 1)
    }

    /// Returns false if the entry is not in the heap, because it has fired or was removed.
    @discardableResult
    mutating func remove(_ entry: TimerEntry) -> Bool {
        guard let position = entry.position.map({ Int($0) }) else { return false }
        precondition(position < entries.count, "a timer entry is in another heap")
        swap(position, entries.count - 1)
        entries.removeLast()
        entry.position = nil
        if position < entries.count { siftDown(siftUp(position)) }
        if entries.capacity > 1024, entries.count < entries.capacity / 8 { entries = entries.map(\.self) }
        return true
    }

    mutating func popDue(at now: UInt64) -> TimerEntry? {
        guard let first = entries.first, first.deadline <= now else { return nil }
        remove(first)
        return first
    }

    /// Unlike an assignment, this changes no reference count.
    @inline(__always)
    private mutating func swap(_ first: Int, _ second: Int) {
        entries.withUnsafeMutableBufferPointer { entries in
            // SAFETY: the callers pass positions of entries.
            entries.swapAt(first, second)
            entries[first].position = UInt32(first)
            entries[second].position = UInt32(second)
        }
    }

    /// Returns the entry's new position.
    @discardableResult
    private mutating func siftUp(_ start: Int) -> Int {
        var position = start
        while position > 0 {
            let parent = (position - 1) / 2
            if entries[parent].deadline <= entries[position].deadline { break }
            swap(parent, position)
            position = parent
        }
        return position
    }

    private mutating func siftDown(_ start: Int) {
        var position = start
        while true {
            var child = 2 * position + 1
            if child >= entries.count { break }
            if child + 1 < entries.count, entries[child + 1].deadline < entries[child].deadline { child += 1 }
            if entries[position].deadline <= entries[child].deadline { break }
            swap(child, position)
            position = child
        }
    }
}
