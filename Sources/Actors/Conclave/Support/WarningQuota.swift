/// Limits warnings that name their subjects: in each interval, at most `limit` subjects get one warning each.
package struct WarningQuota<Subject: Hashable & Sendable>: Sendable {
    private let limit: Int
    private let interval: UInt64
    private var intervals = WarningLimit()
    private var named: Set<Subject> = []

    /// - Parameter interval: in nanoseconds.
    package init(limit: Int, interval: UInt64) {
        self.limit = limit
        self.interval = interval
    }

    /// Whether to warn of `subject` now.
    package mutating func allows(_ subject: Subject, at now: UInt64) -> Bool {
        if intervals.allows(at: now, every: interval) { named = [] }
        return named.count < limit && named.insert(subject).inserted
    }
}
