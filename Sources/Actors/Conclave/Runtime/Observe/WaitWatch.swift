internal import Synchronization

/// Measures how long a handler or hook awaits or an ask holds the mailbox, and warns if messages wait for it.
///
/// The watchdog does the same for a handler that keeps its thread.
final class WaitWatch: TimerEntry, @unchecked Sendable {
    // SAFETY: the actor's scheduling right guards the variables. `fire` uses none of them.

    /// Nanoseconds until the first check. Later checks come at twice the age of the wait, at most five minutes apart.
    private static var warningDelay: UInt64 { 10_000_000_000 }
    private static var longestInterval: UInt64 { 300_000_000_000 }

    private let cell: ActorCell
    /// The `Incarnation.awaitCount` of the latest wait, and when it began.
    @exclusivity(unchecked) private var number: Int?
    @exclusivity(unchecked) private var start: UInt64 = 0
    @exclusivity(unchecked) private var due: UInt64 = 0
    /// When the last wait began for which `claimYield` returned true.
    @exclusivity(unchecked) private var lastYield: UInt64 = 0
    @exclusivity(unchecked) private var hasTimer = false

    fileprivate init(_ cell: ActorCell) { self.cell = cell }

    /// Nanoseconds since the current handler began to wait.
    var age: UInt64 { number == cell.incarnation.pointee.awaitCount ? cell.now - start : 0 }

    fileprivate func recordWait() {
        let current = cell.incarnation.pointee.awaitCount
        guard number != current else { return }
        number = current
        start = cell.now
        // An actor that is ending receives no more messages.
        guard cell.life.phase == .running else { return }
        // An earlier timer will do, because its check starts another.
        if hasTimer, due <= start + Self.warningDelay { return }
        end()
        startTimer(deadline: start + Self.warningDelay)
    }

    /// Returns true if the actor must queue behind other actors after this wait: once in the time of a batch.
    @inline(__always)
    func claimYield() -> Bool {
        guard start &- lastYield > BatchLimit.nanoseconds else { return false }
        lastYield = start
        return true
    }

    /// In real time, the timer stays while messages wait, because their handlers will probably wait too.
    @inline(__always)
    func recordEndOfWait() {
        guard hasTimer else { return }
        let head = cell.header.pointee.head.unsafelyUnwrapped
        // Relaxed: a hint. A timer without a wait fires once, and has no effect.
        let hasMail = head.pointee.kind != .stub || head.pointee.next.load(ordering: .relaxed) != 0
        if !hasMail || !cell.withTimers({ $0.isReal }) { end() }
    }

    /// Cancels the timer.
    func end() { if exchange(&hasTimer, with: false) { cell.withTimers { $0.cancel(self) } } }

    override func fire() { cell.header.post(.checkWait) }

    func check() {
        end()
        guard cell.life.phase == .running, cell.isWaitingInHandler else { return }
        let age = age
        guard age >= Self.warningDelay else { return startTimer(deadline: cell.now + Self.warningDelay - age) }
        let waiting = cell.countWaitingMail()
        if waiting > 0,
            cell.system.busyWarnings.withLock({ [path = cell.path, now = cell.now] in $0.allows(path, at: now) })
        {
            return warn(seconds: age / 1_000_000_000, waiting)
        }
        // In virtual time, these timers alone must not keep a stalled simulation running.
        let timers = cell.system.timers
        guard timers.isReal || timers.all.contains(where: { !($0 is WaitWatch) }) else { return }
        startTimer(deadline: cell.now + min(age, Self.longestInterval))
    }

    private func startTimer(deadline: UInt64) {
        due = deadline
        hasTimer = true
        cell.withTimers { timers in
            timerShard = timers.shardOfCaller
            timers.addTimeout(self, deadline: deadline)
        }
    }

    private func warn(seconds: UInt64, _ waiting: Int) {
        let path = cell.path
        let wait = cell.awaitsRestart ? "has failed and waited for a restart" : "has been busy with one message"
        let text = "\(path.forLog) \(wait) for \(seconds) s, and has \(waiting) in its mailbox"
        let fields = ["actor": path, "count": "\(waiting)", "milliseconds": "\(seconds * 1000)"]
        cell.system.logLines.publish(LogLine(.warning, text, event: "actorBusy", fields))
    }
}

extension ActorCell {
    /// Called before an actor that `isWaitingInHandler` is parked.
    func watchWait() {
        withSideTable { sideTable in
            if sideTable.waitWatch == nil { sideTable.waitWatch = WaitWatch(self) }
            // SAFETY: `recordWait` does not change `waitWatch`.
            Unmanaged.passUnretained(sideTable.waitWatch.unsafelyUnwrapped)._withUnsafeGuaranteedRef { $0.recordWait() }
        }
    }
}
