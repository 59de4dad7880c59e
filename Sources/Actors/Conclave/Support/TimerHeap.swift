@usableFromInline
class TimerEntry: @unchecked Sendable {
    // SAFETY: the variables are only accessed by the collection that holds the entry, under its owner's lock. So they
    // need no exclusivity checks.
    @exclusivity(unchecked) final var deadline: UInt64 = 0
    @exclusivity(unchecked) fileprivate final var position: Int?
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
        entries.append(entry)
        siftUp(entries.count - 1)
    }

    /// Returns false if the entry is not in the heap, because it has fired or was removed.
    @discardableResult
    mutating func remove(_ entry: TimerEntry) -> Bool {
        guard let position = entry.position else { return false }
        entry.position = nil
        let last = entries.removeLast()
        if last !== entry {
            place(last, at: position)
            siftUp(position)
            siftDown(last.position.unsafelyUnwrapped)
        }
        if entries.capacity > 1024, entries.count < entries.capacity / 8 { entries = entries.map(\.self) }
        return true
    }

    mutating func popDue(at now: UInt64) -> TimerEntry? {
        guard let first = entries.first, first.deadline <= now else { return nil }
        remove(first)
        return first
    }

    private mutating func place(_ entry: TimerEntry, at position: Int) {
        entries[position] = entry
        entry.position = position
    }

    private mutating func siftUp(_ start: Int) {
        var position = start
        let entry = entries[position]
        while position > 0 {
            let parent = (position - 1) / 2
            if entries[parent].deadline <= entry.deadline { break }
            place(entries[parent], at: position)
            position = parent
        }
        place(entry, at: position)
    }

    private mutating func siftDown(_ start: Int) {
        var position = start
        let entry = entries[position]
        while true {
            var child = 2 * position + 1
            if child >= entries.count { break }
            if child + 1 < entries.count, entries[child + 1].deadline < entries[child].deadline { child += 1 }
            if entry.deadline <= entries[child].deadline { break }
            place(entries[child], at: position)
            position = child
        }
        place(entry, at: position)
    }
}
