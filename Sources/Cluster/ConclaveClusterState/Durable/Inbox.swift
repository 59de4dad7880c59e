/// The stored messages of one actor. A pure value.
///
/// Sends and timers are delivered in one order: that of the sends' commits and the timers' due times.
@usableFromInline
package struct Inbox: Sendable {
    private struct Rare: RareFields {
        var delayedThrough: UInt64 = 0
        var waitsFor: ActorKey?
        var stuckAt: Microseconds = 0
        var excess = 0
    }

    /// `mail`, behind `handledCount` empty items.
    ///
    /// It is no `ArraySlice`, because other threads hold copies. Optimized code may release a shared slice before it
    /// has copied the elements for a change, and another thread can then free them.
    private var sends: [InboxItem] = []
    private var handledCount = 0
    /// Invariant: ascending by time and id, with distinct names.
    package private(set) var timers: [InboxItem] = []
    package private(set) var setAside: [InboxItem] = []
    private var itemBytes = 0
    private var rare = Boxed<Rare>()

    package init() {}

    /// In the order of their commits. Only the first can be delivered.
    package var mail: ArraySlice<InboxItem> { sends[handledCount...] }

    /// The sends up to this id have waited closely behind one that was set aside.
    var delayedThrough: UInt64 {
        get { rare.fields.delayedThrough }
        set { rare.fields.delayedThrough = newValue }
    }

    /// The actor whose full inbox has refused the turn of this one's next item.
    var waitsFor: ActorKey? {
        get { rare.fields.waitsFor }
        set { if newValue != waitsFor { rare.fields.waitsFor = newValue } }
    }

    /// From this time on, the inbox is stuck. Each send that is handled or discarded resets it to 0, which means never.
    var stuckAt: Microseconds {
        get { rare.fields.stuckAt }
        set { if newValue != stuckAt { rare.fields.stuckAt = newValue } }
    }

    /// The sends that it took beyond its limit while it was stuck. They do not count toward the limit, so that its
    /// senders need not wait for the whole backlog. Invariant: at most the count of `mail`.
    var excess: Int {
        get { rare.fields.excess }
        set { if newValue != excess { rare.fields.excess = newValue } }
    }

    /// The items that operators may retry or discard: those that are set aside, and those that are flagged.
    package var unresolved: [InboxItem] { setAside + mail.prefix(1).filter(\.isFlagged) + timers.filter(\.isFlagged) }

    /// The inbox's memory, including its places in the table and in its owner's `DueQueue`.
    func memoryBytes(of key: ClusterName) -> Int {
        guard count > 0 else { return 0 }
        return MemoryCost.slot(Self.self, for: key) + DueQueue.memoryBytes(of: key) + rare.memoryBytes + itemBytes
    }

    /// What a change copies if another value shares this inbox.
    var arrayBytes: Int { count * MemoryCost.element(InboxItem.self) }

    var messageBytes: Int { itemBytes - arrayBytes }

    package var count: Int { sends.count - handledCount + timers.count + setAside.count }

    var brokenInvariant: String? {
        guard count > 0 else { return "an inbox is empty" }
        guard excess <= mail.count else { return "an inbox's excess is more than its sends" }
        guard zip(timers, timers.dropFirst()).allSatisfy({ ($0.due, $0.id) < ($1.due, $1.id) }) else {
            return "an inbox's timers are out of order"
        }
        let bytes = [mail, timers[...], setAside[...]].joined().reduce(0) { $0 + $1.memoryBytes }
        return countMismatch(of: "an inbox's itemBytes", itemBytes, bytes)
    }

    /// When the next item can be delivered.
    package var nextDue: Microseconds? {
        guard let send = mail.first else { return timers.first?.due }
        guard let timer = timers.first, timer.mayFire(before: send, at: .max) else { return send.due }
        return min(send.due, timer.due)
    }

    /// The first items that can be delivered, in order.
    package func due(at now: Microseconds, limit: Int) -> [InboxItem] {
        var items = [InboxItem]()
        var mail = mail
        var timers = timers[...]
        while items.count < limit {
            if timers.first?.mayFire(before: mail.first, at: now) == true {
                items.append(timers.removeFirst())
            } else if let send = mail.popFirst(), send.due <= now {
                items.append(send)
            } else {
                break
            }
        }
        return items
    }

    /// Whether the steps deliver no timer early, and none before an earlier send.
    func isInOrder(_ steps: [CommitStep], at now: Microseconds) -> Bool {
        var mail = mail
        for step in steps {
            guard let id = step.deliveredItem else { continue }
            if mail.first?.id == id {
                mail.removeFirst()
            } else if timers.first(where: { $0.id == id })?.mayFire(before: mail.first, at: now) == false {
                return false
            }
        }
        return true
    }

    func item(_ id: UInt64) -> InboxItem? { mail.first { $0.id == id } ?? timers.first { $0.id == id } }

    package func timer(named name: ClusterName) -> InboxItem? { timers.first { $0.timer == name } }

    mutating func add(_ item: InboxItem) {
        itemBytes += item.memoryBytes
        guard !item.isSetAside else { return setAside.append(item) }
        guard item.timer != nil else { return sends.append(item) }
        let earlier = timers.lastIndex { ($0.due, $0.id) < (item.due, item.id) }
        timers.insert(item, at: earlier.map { $0 + 1 } ?? 0)
    }

    /// Removes an item that is not set aside.
    @discardableResult
    mutating func remove(_ id: UInt64) -> InboxItem? {
        waitsFor = nil
        guard let index = index(ofSend: id) else {
            return timers.firstIndex { $0.id == id }.map { removed(timers.removeAndShrink(at: $0)) }
        }
        let item = sends[index]
        if index == handledCount {
            sends[index] = InboxItem(id: id, message: [])
            handledCount += 1
        } else {
            sends.remove(at: index)
        }
        if 2 * handledCount > sends.count {
            sends = mail.map { $0 }
            handledCount = 0
        }
        excess = min(excess, mail.count)
        return removed(item)
    }

    /// Removes an item that is handled or discarded, and not set aside.
    @discardableResult
    mutating func finish(_ id: UInt64) -> InboxItem? {
        let item = remove(id)
        if let item, item.timer == nil { stuckAt = 0 }
        return item
    }

    /// Removes and returns the outcomes that no deletion has kept.
    mutating func removeAttachedOutcomes() -> [InboxItem] {
        let outcomes: [InboxItem] = mail.filter(\.isAttachedOutcome) + setAside.filter(\.isAttachedOutcome)
        if mail.first?.isAttachedOutcome == true {
            waitsFor = nil
            stuckAt = 0
        }
        sends = mail.filter { !$0.isAttachedOutcome }
        handledCount = 0
        setAside.removeAll(where: \.isAttachedOutcome)
        excess = min(excess, mail.count)
        return outcomes.map { removed($0) }
    }

    /// The flag takes no memory, because an outcome has rare fields anyway.
    mutating func keepOutcomes() {
        for index in mail.indices where sends[index].isAttachedOutcome { sends[index].isKept = true }
        for index in setAside.indices where setAside[index].isAttachedOutcome { setAside[index].isKept = true }
    }

    var hasAttachedOutcomes: Bool {
        mail.contains(where: \.isAttachedOutcome) || setAside.contains(where: \.isAttachedOutcome)
    }

    mutating func removeSetAside(_ id: UInt64) -> InboxItem? {
        setAside.firstIndex { $0.id == id }.map { removed(setAside.removeAndShrink(at: $0)) }
    }

    /// Removes the timers with this name that are set aside, or all of them.
    mutating func removeSetAsideTimers(named name: ClusterName?) {
        func matches(_ item: InboxItem) -> Bool { item.timer != nil && (name == nil || item.timer == name) }
        for item in setAside where matches(item) { _ = removed(item) }
        setAside.removeAll(where: matches)
    }

    mutating func removeTimers() {
        if !timers.isEmpty { waitsFor = nil }
        for timer in exchange(&timers, with: []) { _ = removed(timer) }
    }

    /// Changes an item. A send keeps its place, unless the change sets it aside.
    mutating func change(_ id: UInt64, _ change: (inout InboxItem) -> Void) {
        guard var item = item(id) else { return }
        change(&item)
        waitsFor = nil
        if !item.isSetAside, let index = index(ofSend: id) {
            itemBytes += item.memoryBytes - sends[index].memoryBytes
            return sends[index] = item
        }
        remove(id)
        add(item)
    }

    /// Moves the timers that wait for a date, after a step of the time of day. None overtakes a committed send.
    mutating func followDates(_ time: LogTime) {
        for index in timers.indices {
            guard let date = time.date(of: timers[index]) else { continue }
            timers[index].date = date
            let due = max(time.time(of: date), time.now)
            if due != max(timers[index].due, time.now) { timers[index].due = due }
        }
        timers.sort { ($0.due, $0.id) < ($1.due, $1.id) }
    }

    private func index(ofSend id: UInt64) -> Int? { mail.firstIndex { $0.id == id } }

    private mutating func removed(_ item: InboxItem) -> InboxItem {
        itemBytes -= item.memoryBytes
        return item
    }
}

extension [InboxItem] {
    fileprivate mutating func removeAndShrink(at index: Int) -> InboxItem {
        let item = remove(at: index)
        if count < capacity / 3 { self = map { $0 } }
        return item
    }
}
