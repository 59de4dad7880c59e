/// A stored message: a durable send or a timer. Its times are log times.
@usableFromInline
package struct InboxItem: Equatable, Sendable {
    private struct Rare: RareFields {
        var failures: UInt64 = 0
        var attempts: UInt64 = 0
        var failedOwners: [ServerProcess] = []
        var since: UInt64?
        var reason: [UInt8] = []
        var job: ClusterName?
        var trace: [UInt8] = []
        var isFlagged = false
        var isKept = false
    }

    /// A number from the table's counter. A repeating timer gets a new one each time.
    package let id: UInt64
    package var message: [UInt8]
    /// Not delivered before this time. 0 for a send that has not failed.
    package var due: Microseconds = 0
    /// For a send, the time of its commit; 0 if that came before the upgrade. For a timer, the due time that a failure
    /// has postponed, or 0.
    var time: Microseconds = 0
    /// Nil for a send.
    package var timer: ClusterName?
    /// 0 unless the timer repeats.
    package var interval: Microseconds = 0
    /// The time of day for which the timer was started, or 0.
    package var date: Microseconds = 0
    private var rare = Boxed<Rare>()

    init(id: UInt64, message: [UInt8]) {
        self.id = id
        self.message = message
    }

    package var failures: UInt64 {
        get { rare.fields.failures }
        set { rare.fields.failures = newValue }
    }

    /// How often it was delivered again after its owner had failed, before the upgrade.
    package var attempts: UInt64 {
        get { rare.fields.attempts }
        set { rare.fields.attempts = newValue }
    }

    /// The owners that failed while they held it, since the upgrade. See `TurnPlan`.
    var failedOwners: [ServerProcess] {
        get { rare.fields.failedOwners }
        set { rare.fields.failedOwners = newValue }
    }

    /// The table's counter when it was stored, or at its last attempt.
    package var since: UInt64 {
        get { rare.fields.since ?? id }
        set { rare.fields.since = newValue == id ? nil : newValue }
    }

    /// Why it was set aside or flagged. Empty for other items.
    package var reason: [UInt8] {
        get { rare.fields.reason }
        set { rare.fields.reason = newValue }
    }

    /// Whether it waits for an operator or for another build, and keeps its place meanwhile.
    package var isFlagged: Bool {
        get { rare.fields.isFlagged }
        set { rare.fields.isFlagged = newValue }
    }

    /// When it could first be delivered.
    package var firstDue: Microseconds { timer == nil || time > 0 ? time : due }

    package var isSetAside: Bool { !rare.isEmpty && !reason.isEmpty && !isFlagged }

    mutating func removeFlag() {
        guard isFlagged else { return }
        isFlagged = false
        reason = []
    }

    /// Whether it is the outcome of a job that a deletion has kept. No later deletion discards it.
    var isKept: Bool {
        get { rare.fields.isKept }
        set { rare.fields.isKept = newValue }
    }

    /// Whether it is an outcome that the next deletion discards or keeps.
    var isAttachedOutcome: Bool { !rare.isEmpty && job != nil && !isKept }

    /// The kind of the job whose outcome it is.
    package var job: ClusterName? {
        get { rare.fields.job }
        set { rare.fields.job = newValue }
    }

    /// See `DurableWork.trace`. Empty for nil.
    package var trace: [UInt8] {
        get { rare.fields.trace }
        set { rare.fields.trace = newValue }
    }

    static let failedOwnerLimit = 16

    var memoryBytes: Int {
        let bytes = MemoryCost.element(Self.self) + MemoryCost.array(message.count) + (timer?.heapBytes ?? 0)
        guard !rare.isEmpty else { return bytes }
        let arrays = [reason.count, trace.count, failedOwners.count * MemoryLayout<ServerProcess>.stride]
        return arrays.reduce(bytes + rare.memoryBytes + (job?.heapBytes ?? 0)) { $0 + MemoryCost.array($1) }
    }

    /// The failures of owners that it may have caused.
    package var suspectedCrashes: Int { Int(attempts) + failedOwners.count }

    /// Parts of `reason`, and of the stored format: no other field says why an item was set aside.
    package static let trapText = "the handler did not return"
    package static let failedServerText = "its server failed three times while it was delivered"

    /// Whether it has trapped, or may have ended a server.
    package var mayTrap: Bool {
        let text = String(decoding: reason, as: UTF8.self)
        return suspectedCrashes > 0 || text.contains(Self.trapText) || text.contains(Self.failedServerText)
    }

    /// `failedOwners` and `latest`, without the processes that have rejoined: those were only cut off or paused.
    package func suspectedOwners(after latest: ServerProcess?, _ ownership: Ownership) -> [ServerProcess] {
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
