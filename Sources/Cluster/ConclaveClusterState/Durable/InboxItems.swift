/// The items of one inbox, in their order and with an index. A pure value.
///
/// No lookup and no change visits more than a few items, and a change after a copy copies only one leaf.
@usableFromInline
package struct InboxItems: Sendable {
    enum Section: Comparable { case sends, timers, setAside }

    /// Timers are ordered by their time and id, and other items by their id.
    struct Place: Comparable {
        let section: Section
        var due: Microseconds = 0
        let id: UInt64

        static func < (a: Self, b: Self) -> Bool {
            a.section != b.section ? a.section < b.section : a.due != b.due ? a.due < b.due : a.id < b.id
        }
    }

    /// A property by which items are found.
    enum Label: Comparable {
        case timerID(UInt64)
        case timer(ClusterName)
        /// Such a timer has this label with its name, and `setAsideTimer`.
        case setAsideTimerNamed(ClusterName)
        case setAsideTimer
        case outcome
        /// An outcome has this label too, until a deletion keeps it.
        case attachedOutcome
    }

    /// Equal to another with the same place.
    package struct Entry: Comparable, Sendable {
        let item: InboxItem

        package static func == (a: Self, b: Self) -> Bool { a.item.id == b.item.id }

        package static func < (a: Self, b: Self) -> Bool { a.item.place < b.item.place }
    }

    private struct Mark: Comparable {
        let label: Label
        let place: Place

        static func < (a: Self, b: Self) -> Bool { a.label == b.label ? a.place < b.place : a.label < b.label }
    }

    package typealias Run = LazyMapCollection<SortedSet<Entry>.Run, InboxItem>

    /// So few items are scanned. Most inboxes have one, and an index would double their memory.
    private static let scannedCount = 16

    private var entries = SortedSet<Entry>()
    /// Invariant: empty with at most `scannedCount` items, and otherwise complete.
    private var marks = SortedSet<Mark>()
    private var sendCount: Int32 = 0
    private var timerCount: Int32 = 0
    /// The sum of the items' `memoryBytes`.
    private(set) var itemBytes = 0

    var count: Int { entries.count }

    /// The memory that the items need besides their own.
    var overheadBytes: Int { MemoryCost.array(8) + marks.count * MemoryCost.element(Mark.self) }

    var all: Run { entries.run(after: { _ in false }, count: count).lazy.map(\.item) }

    func count(in section: Section) -> Int {
        switch section {
        case .sends: Int(sendCount)
        case .timers: Int(timerCount)
        case .setAside: count - Int(sendCount) - Int(timerCount)
        }
    }

    func all(in section: Section) -> Run {
        entries.run(after: { section != .sends && $0.item.section < section }, count: count(in: section)).lazy.map {
            $0.item
        }
    }

    /// The first item at this place or behind it, in the same section.
    func first(from place: Place) -> InboxItem? {
        guard count(in: place.section) > 0, let item = entries.first(after: { $0.item.place < place })?.item else {
            return nil
        }
        return item.section == place.section ? item : nil
    }

    subscript(place: Place) -> InboxItem? { first(from: place).flatMap { $0.id == place.id ? $0 : nil } }

    /// In their order.
    func labelled(_ label: Label, limit: Int = .max) -> [InboxItem] {
        var items = [InboxItem]()
        guard count > Self.scannedCount else {
            for item in all where items.count < limit && item.has(label) { items.append(item) }
            return items
        }
        var mark = marks.first { $0.label < label }
        while items.count < limit, let found = mark, found.label == label, let item = self[found.place] {
            items.append(item)
            mark = marks.first { $0 <= found }
        }
        return items
    }

    /// Does nothing if the item is there, which only a damaged snapshot can cause.
    mutating func insert(_ item: InboxItem) {
        let oldCount = count
        entries.insert(Entry(item: item))
        guard count > oldCount else { return }
        add(1, item)
        if oldCount == Self.scannedCount {
            for item in all { mark(item) }
        } else if oldCount > Self.scannedCount {
            mark(item)
        }
    }

    /// - Parameter item: as it is stored.
    mutating func remove(_ item: InboxItem) {
        entries.remove(Entry(item: item))
        add(-1, item)
        guard !marks.isEmpty else { return }
        guard count > Self.scannedCount else { return marks = SortedSet() }
        for label in item.labels { marks.remove(Mark(label: label, place: item.place)) }
    }

    var brokenInvariant: String? {
        guard zip(all, all.dropFirst()).allSatisfy({ $0.place < $1.place }) else { return "an inbox is out of order" }
        let labelCount = count > Self.scannedCount ? all.reduce(0) { $0 + $1.labels.count } : 0
        let recounts = [all.count { $0.section == .sends }, all.count { $0.section == .timers }, labelCount]
        let counts = [count(in: .sends), count(in: .timers), marks.count]
        return countMismatch(of: "an inbox's count of sends, timers and labels", counts, recounts)
            ?? countMismatch(of: "an inbox's itemBytes", itemBytes, all.reduce(0) { $0 + $1.memoryBytes })
    }

    private mutating func mark(_ item: InboxItem) {
        for label in item.labels { marks.insert(Mark(label: label, place: item.place)) }
    }

    private mutating func add(_ count: Int32, _ item: InboxItem) {
        itemBytes += Int(count) * item.memoryBytes
        switch item.section {
        case .sends: sendCount += count
        case .timers: timerCount += count
        case .setAside: break
        }
    }
}

extension InboxItem {
    var section: InboxItems.Section { isSetAside ? .setAside : timer == nil ? .sends : .timers }

    fileprivate var place: InboxItems.Place {
        let section = section
        return InboxItems.Place(section: section, due: section == .timers ? due : 0, id: id)
    }

    fileprivate var labels: [InboxItems.Label] {
        guard let timer else { return job == nil ? [] : isKept ? [.outcome] : [.outcome, .attachedOutcome] }
        return isSetAside ? [.setAsideTimerNamed(timer), .setAsideTimer] : [.timerID(id), .timer(timer)]
    }

    /// Like `labels.contains`, without the array.
    fileprivate func has(_ label: InboxItems.Label) -> Bool {
        switch label {
        case .timerID(let id): id == self.id && section == .timers
        case .timer(let name): timer == name && !isSetAside
        case .setAsideTimerNamed(let name): timer == name && isSetAside
        case .setAsideTimer: timer != nil && isSetAside
        case .outcome: timer == nil && job != nil
        case .attachedOutcome: timer == nil && isAttachedOutcome
        }
    }
}
