import Conclave

/// Decides which queries the applier still answers when they have waited. A pure value. Times are in ticks.
///
/// Queries that are late because of one slow command still run, because their clients may wait. If the late ones take
/// a whole timeout themselves, the queries are the overload. The `StartRule` then applies until one arrives that has
/// hardly waited.
struct LateReads {
    private let timeout: UInt64
    /// The time spent on queries after their deadline, since the last one that was in time.
    private var overdueTicks: UInt64 = 0
    private var rule = StartRule()

    init(timeout: UInt64) { self.timeout = timeout }

    /// - Parameter deadline: `.max` for a local read, which says nothing about the backlog.
    mutating func allows(deadline: UInt64, at now: UInt64) -> Bool {
        guard deadline != .max else { return true }
        let freshDeadline = now.addingWithoutOverflow(timeout)
        if deadline >= due(freshDeadline) { rule.recordEmpty() }
        if !rule.isBehind {
            if now < deadline { overdueTicks = 0 }
            if overdueTicks < timeout { return true }
            rule.fallBehind()
        }
        rule.recordArrival(due: due(freshDeadline))
        return rule.allows(due: due(deadline), at: now)
    }

    mutating func recordEnd(deadline: UInt64, from start: UInt64, to end: UInt64) {
        if start >= deadline { overdueTicks += end - start }
        rule.recordEnd(due: .max, from: start, to: end)
    }

    private func due(_ deadline: UInt64) -> UInt64 { deadline - min(deadline, StartRule.margin(of: timeout)) }
}
