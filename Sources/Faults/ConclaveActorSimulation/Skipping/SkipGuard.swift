internal import Conclave

/// Decides how far a skip may jump without disturbing the servers. A pure value; times are nanoseconds of the world.
///
/// A *tick* is the period of a server's own timer, 100 ms by default in an actor cluster. Time passes normally:
///
/// - for two ticks after a log has changed
/// - from 1.25 ticks before a durable timer, a retry or an upkeep is due
/// - while an attempt runs, because its time limit follows the steady clock
/// - for 100 ticks after a fault, and before an ask times out, because the servers notice a fault, and retry, by their
///   own timers
/// - while a server lacks a leader, a connection or an overdue turn. That may last for good, so it counts for at most
///   100 ticks after the last change
struct SkipGuard {
    /// How long the servers get to notice a fault, or to settle: five leases of an actor cluster.
    let settleTimeout: UInt64
    private let tick: UInt64
    private var progress: UInt64?
    /// When a log last changed, or when the next change is due.
    private var changedAt: UInt64 = 0

    /// - Parameter tick: see `ServerView.tick`.
    init(tick: UInt64) {
        self.tick = tick
        settleTimeout = 100 * tick
    }

    /// The latest time to which the clock may jump, or nil if time must pass normally.
    ///
    /// - Parameter progress: changes whenever a server's log does.
    mutating func limit(at now: UInt64, progress: UInt64, _ outlooks: () -> [ServerOutlook]) -> UInt64? {
        if exchange(&self.progress, with: progress) != progress { changedAt = max(changedAt, now) }
        // Followers learn of a commit with the next heartbeat, and may act on it at their next tick.
        guard now >= changedAt + 2 * tick else { return nil }
        let outlooks = outlooks()
        let state = outlooks.map(\.state).max() ?? .idle
        guard state == .idle || state == .unsettled && now >= changedAt + settleTimeout else { return nil }
        guard let wait = outlooks.compactMap(\.next).min()?.nanoseconds else { return .max }
        // An owner sets its alarm at the last tick before a timer is due, and its clock may be slow.
        let lead = tick + tick / 4
        if wait > lead { return now.addingWithoutOverflow(wait - lead) }
        changedAt = now + wait
        return nil
    }
}
