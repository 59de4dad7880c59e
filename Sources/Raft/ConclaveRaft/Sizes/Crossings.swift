/// Decides when to warn of things that near one limit. A pure value.
///
/// A subject is due once when it reaches three quarters of the limit. It can be due again only after it has fallen
/// below five eighths, so a size that wavers causes one warning.
package struct Crossings<Subject: Hashable & Comparable & Sendable>: Sendable {
    package typealias Use = (subject: Subject, amount: Int)

    private static var warningsPerHour: Int { 5 }
    private static var hourNanoseconds: UInt64 { 3_600_000_000_000 }

    /// The latest amount of each subject that has crossed.
    package private(set) var amounts: [Subject: Int] = [:]
    /// Invariant: each has an amount of at least three quarters.
    private var due: Set<Subject> = []
    /// The times of the last warnings, the oldest first.
    private var warnedAt: [UInt64] = []

    package init() {}

    package static func isNear(_ amount: Int, limit: Int) -> Bool { amount >= limit - limit / 4 }

    package var hasDue: Bool { !due.isEmpty }

    package mutating func follow(_ subject: Subject, amount: Int, limit: Int) {
        if Self.isNear(amount, limit: limit) {
            if amounts.updateValue(amount, forKey: subject) == nil { due.insert(subject) }
        } else if amounts[subject] != nil {
            let hasLeft = due.remove(subject) != nil || amount < limit - limit / 8 * 3
            amounts[subject] = hasLeft ? nil : amount
        }
    }

    /// The subjects for one warning, the largest first. After five warnings in an hour, they stay due.
    ///
    /// - Parameter now: in nanoseconds.
    package mutating func takeDue(at now: UInt64) -> [Use] {
        guard hasDue else { return [] }
        warnedAt.removeAll { $0 + Self.hourNanoseconds <= now }
        guard warnedAt.count < Self.warningsPerHour else { return [] }
        warnedAt.append(now)
        defer { due = [] }
        return uses(of: due)
    }

    /// All subjects that have crossed, the largest first.
    package var all: [Use] { uses(of: amounts.keys) }

    private func uses(of subjects: some Sequence<Subject>) -> [Use] {
        let uses: [Use] = subjects.map { ($0, amounts[$0] ?? 0) }
        return uses.sorted { $0.amount == $1.amount ? $0.subject < $1.subject : $0.amount > $1.amount }
    }
}

extension Int {
    /// This number of bytes for people, rounded down: `193 KiB`, `24.1 MiB`.
    package var roundedSize: String {
        for (shift, unit) in [(30, "GiB"), (20, "MiB"), (10, "KiB")] where self >= 1 << shift {
            let whole = self >> shift
            let tenths = ((self - (whole << shift)) * 10) >> shift
            return whole >= 100 || tenths == 0 ? "\(whole) \(unit)" : "\(whole).\(tenths) \(unit)"
        }
        return "\(self) bytes"
    }
}
