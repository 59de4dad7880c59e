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

    private var items = InboxItems()
    /// The id of the last send that is not the outcome of a job, or 0.
    private(set) var lastPlainSend: UInt64 = 0
    private var rare = Boxed<Rare>()

    package init() {}

    /// In the order of their commits. Only the first can be delivered.
    package var mail: InboxItems.Run { items.all(in: .sends) }
    /// Ascending by time and id. Invariant: their names are distinct.
    package var timers: InboxItems.Run { items.all(in: .timers) }
    /// Ascending by id.
    package var setAside: InboxItems.Run { items.all(in: .setAside) }
    /// The sends, then the timers, then the set-aside items.
    package var allItems: InboxItems.Run { items.all }

    package var mailCount: Int { items.count(in: .sends) }
    package var timerCount: Int { items.count(in: .timers) }
    package var setAsideCount: Int { items.count(in: .setAside) }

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

    func isStuck(at now: Microseconds) -> Bool { !rare.isEmpty && stuckAt > 0 && stuckAt <= now }

    /// The sends that it took beyond its limit while it was stuck. They do not count toward the limit, so that its
    /// senders need not wait for the whole backlog. Invariant: at most the count of `mail`.
    var excess: Int {
        get { rare.fields.excess }
        set { if newValue != excess { rare.fields.excess = newValue } }
    }

    /// The items that operators may retry or discard: those that are set aside, and those that are flagged.
    package var unresolved: [InboxItem] {
        Array(setAside) + (Array(mail.prefix(1)) + timers).filter(\.isFlagged)
    }

    /// The inbox's memory, including its places in the table and in its owner's `DueQueue`.
    func memoryBytes(of key: ClusterName) -> Int {
        guard count > 0 else { return 0 }
        let places = MemoryCost.slot(Self.self, for: key) + DueQueue.memoryBytes(of: key)
        return places + rare.memoryBytes + items.overheadBytes + items.itemBytes
    }

    /// The most that changes copy if another value shares this inbox.
    var arrayBytes: Int { count * MemoryCost.element(InboxItem.self) }

    var messageBytes: Int { items.itemBytes - arrayBytes }

    package var count: Int { items.count }

    var brokenInvariant: String? {
        guard count > 0 else { return "an inbox is empty" }
        guard excess <= mailCount else { return "an inbox's excess is more than its sends" }
        return items.brokenInvariant
            ?? countMismatch(of: "an inbox's lastPlainSend", lastPlainSend, plainSend(before: .max))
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
        var mail = mail[...]
        var timers = timers[...]
        while items.count < limit {
            if let timer = timers.first, timer.mayFire(before: mail.first, at: now) {
                items.append(timer)
                _ = timers.popFirst()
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
        var mail = mail[...]
        for step in steps {
            guard let id = step.deliveredItem else { continue }
            if mail.first?.id == id {
                _ = mail.popFirst()
            } else if timer(id: id)?.mayFire(before: mail.first, at: now) == false {
                return false
            }
        }
        return true
    }

    /// Nil for an item that is set aside.
    func item(_ id: UInt64) -> InboxItem? { send(id: id) ?? timer(id: id) }

    func send(id: UInt64) -> InboxItem? { items[.init(section: .sends, id: id)] }

    package func timer(named name: ClusterName) -> InboxItem? {
        timerCount == 0 ? nil : items.labelled(.timer(name), limit: 1).first
    }

    /// The oldest send with a higher id, whether it waits or is set aside.
    package func message(after id: UInt64) -> InboxItem? {
        let waiting = items.first(from: .init(section: .sends, id: id + 1))
        var failed = items.first(from: .init(section: .setAside, id: id + 1))
        while let timer = failed, timer.timer != nil, timer.id < waiting?.id ?? .max {
            failed = items.first(from: .init(section: .setAside, id: timer.id + 1))
        }
        return failed?.id ?? .max < waiting?.id ?? .max ? failed : waiting
    }

    var setAsideTimers: [InboxItem] { items.labelled(.setAsideTimer) }

    /// The messages with the outcomes of jobs.
    var outcomes: [InboxItem] { items.labelled(.outcome) }

    /// The outcomes that no deletion has kept.
    private var attachedOutcomes: [InboxItem] { items.labelled(.attachedOutcome) }

    var hasAttachedOutcomes: Bool { !items.labelled(.attachedOutcome, limit: 1).isEmpty }

    // MARK: Changes

    mutating func add(_ item: InboxItem) {
        items.insert(item)
        if item.section == .sends, item.job == nil { lastPlainSend = max(lastPlainSend, item.id) }
    }

    /// Removes an item that is not set aside.
    @discardableResult
    mutating func remove(_ id: UInt64) -> InboxItem? {
        waitsFor = nil
        guard let item = item(id) else { return nil }
        take(item)
        return item
    }

    /// Removes an item that is handled or discarded, and not set aside.
    @discardableResult
    mutating func finish(_ id: UInt64) -> InboxItem? {
        let item = remove(id)
        if let item, item.timer == nil { stuckAt = 0 }
        return item
    }

    mutating func removeAttachedOutcomes() -> [InboxItem] {
        let outcomes = attachedOutcomes
        if mail.first?.isAttachedOutcome == true {
            waitsFor = nil
            stuckAt = 0
        }
        for outcome in outcomes { take(outcome) }
        return outcomes
    }

    mutating func keepOutcomes() { for outcome in attachedOutcomes { replace(outcome) { $0.isKept = true } } }

    mutating func removeSetAside(_ id: UInt64) -> InboxItem? {
        guard let item = items[.init(section: .setAside, id: id)] else { return nil }
        take(item)
        return item
    }

    /// Removes the timers with this name that are set aside, or all of them.
    mutating func removeSetAsideTimers(named name: ClusterName?) {
        guard setAsideCount > 0 else { return }
        for timer in items.labelled(name.map { .setAsideTimerNamed($0) } ?? .setAsideTimer) { take(timer) }
    }

    mutating func removeTimers() {
        if timerCount > 0 { waitsFor = nil }
        for timer in Array(timers) { take(timer) }
    }

    /// Changes an item. A send keeps its place, unless the change sets it aside.
    mutating func change(_ id: UInt64, _ change: (inout InboxItem) -> Void) {
        guard let old = item(id) else { return }
        waitsFor = nil
        replace(old, change)
        followRemoval(of: id)
    }

    /// Moves the timers that wait for a date, after a step of the time of day. None overtakes a committed send.
    mutating func followDates(_ time: LogTime) {
        for timer in Array(timers) {
            guard let date = time.date(of: timer) else { continue }
            let due = max(time.time(of: date), time.now)
            replace(timer) {
                $0.date = date
                if due != max($0.due, time.now) { $0.due = due }
            }
        }
    }

    private func timer(id: UInt64) -> InboxItem? {
        timerCount == 0 ? nil : items.labelled(.timerID(id), limit: 1).first
    }

    /// Only sends near the first are removed, so this visits few.
    private func plainSend(before id: UInt64) -> UInt64 {
        mail.prefix { $0.id < id }.reduce(0) { $1.job == nil ? $1.id : $0 }
    }

    private mutating func replace(_ old: InboxItem, _ change: (inout InboxItem) -> Void) {
        var item = old
        change(&item)
        items.remove(old)
        items.insert(item)
    }

    private mutating func take(_ item: InboxItem) {
        items.remove(item)
        followRemoval(of: item.id)
    }

    private mutating func followRemoval(of id: UInt64) {
        if !rare.isEmpty { excess = min(excess, mailCount) }
        if id == lastPlainSend, send(id: id) == nil { lastPlainSend = plainSend(before: id) }
    }
}
