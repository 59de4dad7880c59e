/// The actors that have failed lately. A plain value: the caller passes the time, in nanoseconds.
///
/// It follows paths, so it also finds an actor that ends with each failure and is spawned again, as a key's actor is.
package struct RecentFailures: Sendable {
    package struct Subject: Hashable, Sendable {
        let path: String
        /// Tell actors with one path apart: those of the ancestors without names, and its own if it is restartable.
        var numbers: [UInt64] = []
    }

    /// Failures without a pause of `keptNanoseconds` between them.
    package struct Streak: Sendable {
        package let path: String
        let name: String?
        package let type: Any.Type
        /// The number of the actor that has failed last.
        var number: UInt64
        package var count = 0
        package var lastAt: UInt64 = 0
        /// One of the errors of the second before `lastAt`.
        package var error = ""
        var descriptions = WarningLimit()

        /// Whether it has failed three times, the last time within a minute.
        package func isRepeating(at now: UInt64) -> Bool { count >= 3 && isRecent(at: now) }

        func isRecent(at now: UInt64) -> Bool { now < lastAt.addingWithoutOverflow(60_000_000_000) }

        func isOver(at now: UInt64) -> Bool { now >= lastAt.addingWithoutOverflow(RecentFailures.keptNanoseconds) }
    }

    static var limit: Int { 128 }
    private static var keptNanoseconds: UInt64 { 600_000_000_000 }

    private var streaks: [Subject: Streak] = [:]

    func streaks(at now: UInt64) -> [Subject: Streak] { streaks.filter { !$0.value.isOver(at: now) } }

    /// Counts a failure. Returns true if the caller must describe its error, which happens at most once a second.
    ///
    /// - Parameter first: the streak that begins if the subject has none.
    mutating func record(_ subject: Subject, _ first: Streak, at now: UInt64) -> Bool {
        if streaks[subject] == nil, streaks.count == Self.limit { makeSpace(at: now) }
        var streak = streaks[subject].flatMap { $0.isOver(at: now) ? nil : $0 } ?? first
        defer { streaks[subject] = streak }
        streak.number = first.number
        streak.count += 1
        streak.lastAt = now
        return streak.descriptions.allows(at: now, every: 1_000_000_000)
    }

    mutating func describe(_ subject: Subject, error: String) { streaks[subject]?.error = error }

    /// Many actors that fail once must not displace one that keeps failing.
    ///
    /// Of the recent streaks with the fewest failures, the middle one leaves. The older half so stays long enough to
    /// repeat if very many actors fail in turn, and a new actor still gets its chance in the newer half.
    private mutating func makeSpace(at now: UInt64) {
        let all = streaks.sorted { $0.value.lastAt < $1.value.lastAt }
        guard let oldest = all.first, let fewest = all.map(\.value.count).min() else { return }
        let least = all.filter { $0.value.count == fewest }
        streaks[oldest.value.isRecent(at: now) ? least[least.count / 2].key : oldest.key] = nil
    }
}

extension RecentFailures.Subject {
    init(_ cell: ActorCell) {
        self.init(path: cell.path)
        for actor in sequence(first: cell, next: { $0.parent }) where actor.name == nil {
            if actor !== cell || cell.restart != .temporary { numbers.append(actor.number.value) }
        }
    }
}
