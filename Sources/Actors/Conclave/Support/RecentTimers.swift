/// Holds the newest of those timers that are nearly always cancelled, such as the timeouts of asks.
///
/// Adding and removing touch no other entry, whereas a heap moves entries that other processors are using.
struct RecentTimers: ~Copyable {
    private static var capacity: Int { 256 }

    private let slots = UnsafeMutablePointer<TimerEntry?>.allocate(capacity: capacity)
    private var next: UInt8 = 0
    private(set) var count = 0
    /// Keeps the values of different threads in different cache lines.
    private let gap = (0, 0, 0, 0, 0, 0, 0, 0)

    init() { slots.initialize(repeating: nil, count: Self.capacity) }

    deinit { slots.deinitialize(count: Self.capacity).deallocate() }

    /// Passes the entry that had the same slot, if any, to `overflow`.
    mutating func insert(_ entry: TimerEntry, deadline: UInt64, overflow: (TimerEntry) -> Void) {
        move(slot: Int(next), to: overflow)
        entry.deadline = deadline
        entry.recentSlot = next
        slots[Int(next)] = entry
        next &+= 1
        count += 1
    }

    /// Returns false if the entry is not here.
    mutating func remove(_ entry: TimerEntry) -> Bool {
        guard slots[Int(entry.recentSlot)] === entry else { return false }
        slots[Int(entry.recentSlot)] = nil
        count -= 1
        return true
    }

    /// Oldest first.
    mutating func moveAll(to body: (TimerEntry) -> Void) {
        for age in 0..<Self.capacity where count > 0 { move(slot: (Int(next) + age) % Self.capacity, to: body) }
    }

    private mutating func move(slot: Int, to body: (TimerEntry) -> Void) {
        guard let entry = slots[slot].take() else { return }
        count -= 1
        body(entry)
    }
}
