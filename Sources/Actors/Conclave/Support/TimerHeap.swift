@usableFromInline
class TimerEntry: @unchecked Sendable {
    // SAFETY: the variables are only accessed by the collection that holds the entry, under its owner's lock. So they
    // need no exclusivity checks.
    @exclusivity(unchecked) final var deadline: UInt64 = 0
    /// `.max` outside of a heap. Only 32 bits, because each keyed actor has an entry.
    @exclusivity(unchecked) fileprivate final var position = UInt32.max
    /// See `RecentTimers`.
    @exclusivity(unchecked) final var recentSlot: UInt8 = 0
    /// Which part of the `TimerService` holds the entry. It changes only while no other thread uses the entry.
    @exclusivity(unchecked) final var timerShard: UInt8 = 0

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
        precondition(entry.position == .max, "a timer entry was inserted twice")
        entry.deadline = deadline
        entries.append(entry)
        sift(from: entries.count - 1)
    }

    /// Returns false if the entry is not in the heap, because it has fired or was removed.
    @discardableResult
    mutating func remove(_ entry: TimerEntry) -> Bool {
        guard entry.position != .max else { return false }
        let position = Int(exchange(&entry.position, with: .max))
        precondition(position < entries.count && entries[position] === entry, "a timer entry is in another heap")
        let last = entries.removeLast()
        if position < entries.count {
            entries[position] = last
            sift(from: position)
        }
        if entries.capacity > 1024, entries.count < entries.capacity / 8 { entries = entries.map(\.self) }
        return true
    }

    mutating func popDue(at now: UInt64) -> TimerEntry? {
        guard let first = entries.first, first.deadline <= now else { return nil }
        remove(first)
        return first
    }

    /// Moves one entry up or down to its place. Changes no reference count.
    private mutating func sift(from start: Int) {
        entries.withUnsafeMutableBufferPointer { entries in
            // SAFETY: all positions are below `count`. `gap` is the only uninitialised one.
            let base = entries.baseAddress.unsafelyUnwrapped
            let moved = (base + start).move()
            var gap = start
            func fillGap(with entry: consuming TimerEntry) {
                entry.position = UInt32(truncatingIfNeeded: gap)
                (base + gap).initialize(to: entry)
            }
            while gap > 0, case let parent = (gap - 1) / 2, base[parent].deadline > moved.deadline {
                fillGap(with: (base + parent).move())
                gap = parent
            }
            while case var child = 2 * gap + 1, child < entries.count {
                if child + 1 < entries.count, base[child + 1].deadline < base[child].deadline { child += 1 }
                if moved.deadline <= base[child].deadline { break }
                fillGap(with: (base + child).move())
                gap = child
            }
            fillGap(with: moved)
        }
    }
}
