/// A stored message: a durable send or a timer.
struct InboxItem: Equatable, Sendable {
    /// From the table's counter. A repeating timer gets a new one each time.
    var id: UInt64
    var message: [UInt8]
    /// Not delivered before this time. 0 for a send that has not failed.
    var due: Microseconds = 0
    /// Nil for a send.
    var timer: ClusterName?
    /// 0 unless the timer repeats.
    var interval: Microseconds = 0
    var failures: UInt64 = 0
    /// How often it was delivered again after its owner had failed.
    var attempts: UInt64 = 0
    /// The table's counter when it was stored, or at the last of these attempts.
    var since: UInt64
    /// Why it was set aside. Empty for other items.
    var reason: [UInt8] = []

    init(id: UInt64, message: [UInt8]) { (self.id, self.message, since) = (id, message, id) }

    static let overheadBytes = 160

    var sizeBytes: Int { Self.overheadBytes + message.count + reason.count + (timer?.count ?? 0) }
}

/// The stored messages of one actor. A pure value.
struct Inbox: Sendable {
    /// In the order of their commits. Only the first can be delivered.
    private(set) var mail: ArraySlice<InboxItem> = []
    /// Invariant: ascending by time and id, with distinct names.
    private(set) var timers: [InboxItem] = []
    private(set) var setAside: [InboxItem] = []
    private(set) var sizeBytes = 0

    var count: Int { mail.count + timers.count + setAside.count }

    /// When the next item can be delivered.
    var nextDue: Microseconds? {
        guard let first = mail.first else { return timers.first?.due }
        return min(first.due, timers.first?.due ?? .max)
    }

    func item(_ id: UInt64) -> InboxItem? { mail.first { $0.id == id } ?? timers.first { $0.id == id } }

    func timer(named name: ClusterName) -> InboxItem? { timers.first { $0.timer == name } }

    mutating func add(_ item: InboxItem) {
        sizeBytes += item.sizeBytes
        guard item.reason.isEmpty else { return setAside.append(item) }
        guard item.timer != nil else { return mail.append(item) }
        let earlier = timers.lastIndex { ($0.due, $0.id) < (item.due, item.id) }
        timers.insert(item, at: earlier.map { $0 + 1 } ?? 0)
    }

    /// Removes an item that is not set aside.
    @discardableResult
    mutating func remove(_ id: UInt64) -> InboxItem? {
        guard let index = mail.firstIndex(where: { $0.id == id }) else {
            return timers.firstIndex { $0.id == id }.map { removed(timers.remove(at: $0)) }
        }
        let item = mail[index]
        // A slice keeps the elements before its start until it grows.
        mail[index].message = []
        if index == mail.startIndex { mail.removeFirst() } else { mail.remove(at: index) }
        if mail.isEmpty { mail = [] }
        return removed(item)
    }

    mutating func removeSetAside(_ id: UInt64) -> InboxItem? {
        setAside.firstIndex { $0.id == id }.map { removed(setAside.remove(at: $0)) }
    }

    mutating func removeTimers() { for timer in exchange(&timers, with: []) { _ = removed(timer) } }

    /// Changes an item. A send keeps its place, unless the change sets it aside.
    mutating func change(_ id: UInt64, _ change: (inout InboxItem) -> Void) {
        guard var item = item(id) else { return }
        change(&item)
        if item.reason.isEmpty, let index = mail.firstIndex(where: { $0.id == id }) { return mail[index] = item }
        remove(id)
        add(item)
    }

    private mutating func removed(_ item: InboxItem) -> InboxItem {
        sizeBytes -= item.sizeBytes
        return item
    }
}
