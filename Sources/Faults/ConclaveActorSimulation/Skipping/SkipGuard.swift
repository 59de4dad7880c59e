internal import Conclave

/// Decides how far a skip may jump without disturbing the servers. A pure value; times are nanoseconds of the world.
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
