/// A stored message: a durable send or a timer.
struct InboxItem: Equatable, Sendable {
    /// From the table's counter. A repeating timer gets a new one each time.
    var id: UInt64
    var message: [UInt8]
    /// Not delivered before this time. 0 for a send that has not failed.
    var due: Microseconds = 0
    /// For a send, the time of its commit; 0 if that came before the upgrade. For a timer, the due time that a failure
    /// has postponed, or 0.
    var time: Microseconds = 0
    /// Nil for a send.
    var timer: ClusterName?
    /// 0 unless the timer repeats.
    var interval: Microseconds = 0
    var failures: UInt64 = 0
    /// How often it was delivered again after its owner had failed, before the upgrade.
    var attempts: UInt64 = 0
    /// The owners that failed while they held it, since the upgrade. See `TurnPlan`.
    var failedOwners: [ServerProcess] = []
    /// The table's counter when it was stored, or at its last attempt.
    var since: UInt64
    /// Why it was set aside. Empty for other items.
    var reason: [UInt8] = []
    /// The kind of the job whose outcome it is.
    var job: ClusterName?

    init(id: UInt64, message: [UInt8]) {
        self.id = id
        self.message = message
        since = id
    }

    static let overheadBytes = 160
    static let failedOwnerLimit = 16

    var sizeBytes: Int { Self.overheadBytes + message.count + reason.count + (timer?.count ?? 0) }

    /// The failures of owners that it may have caused.
    var suspectedCrashes: Int { Int(attempts) + failedOwners.count }

    /// Parts of `reason`.
    static let trapText = "the handler did not return"
    static let failedServerText = "its server failed three times while it was delivered"

    /// Whether it has trapped, or may have ended a server.
    var mayTrap: Bool {
        let text = String(decoding: reason, as: UTF8.self)
        return suspectedCrashes > 0 || text.contains(Self.trapText) || text.contains(Self.failedServerText)
    }

    /// `failedOwners` and `latest`, without the processes that have rejoined: those were only cut off or paused.
    func suspectedOwners(after latest: ServerProcess?, _ ownership: Ownership) -> [ServerProcess] {
        let all = failedOwners.filter { $0 != latest } + (latest.map { [$0] } ?? [])
        let absent = all.filter { owner in
            !ownership.memberships.contains { $0.holder == owner && $0.phase != .suspended }
        }
        return absent.suffix(Self.failedOwnerLimit)
    }

    /// Whether this timer can be delivered, if `send` is the first one that is not handled.
    func mayFire(before send: InboxItem?, at now: Microseconds) -> Bool {
        guard let send, send.time > 0 else { return due <= now }
        // If the timer existed when the send was committed, the send's time proves that the timer is due.
        return (due, id) < (send.time, send.id) && (due <= now || id < send.id)
    }
}

/// The stored messages of one actor. A pure value.
///
/// Sends and timers are delivered in one order: that of the sends' commits and the timers' due times.
struct Inbox: Sendable {
    /// In the order of their commits. Only the first can be delivered.
    private(set) var mail: ArraySlice<InboxItem> = []
    /// Invariant: ascending by time and id, with distinct names.
    private(set) var timers: [InboxItem] = []
    private(set) var setAside: [InboxItem] = []
    private(set) var sizeBytes = 0
    /// The sends up to this id have waited closely behind one that was set aside.
    var delayedThrough: UInt64 = 0
    /// The actor whose full inbox has refused the turn of this one's next item.
    var waitsFor: ActorKey?

    var count: Int { mail.count + timers.count + setAside.count }

    /// When the next item can be delivered.
    var nextDue: Microseconds? {
        guard let send = mail.first else { return timers.first?.due }
        guard let timer = timers.first, timer.mayFire(before: send, at: .max) else { return send.due }
        return min(send.due, timer.due)
    }

    /// The first items that can be delivered, in order.
    func due(at now: Microseconds, limit: Int) -> [InboxItem] {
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
        waitsFor = nil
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

    /// Removes the timers with this name that are set aside, or all of them.
    mutating func removeSetAsideTimers(named name: ClusterName?) {
        func matches(_ item: InboxItem) -> Bool { item.timer != nil && item.timer == name ?? item.timer }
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
        if item.reason.isEmpty, let index = mail.firstIndex(where: { $0.id == id }) { return mail[index] = item }
        remove(id)
        add(item)
    }

    private mutating func removed(_ item: InboxItem) -> InboxItem {
        sizeBytes -= item.sizeBytes
        return item
    }
}
