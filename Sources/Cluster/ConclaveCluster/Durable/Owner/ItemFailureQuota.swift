import Conclave
import ConclaveClusterState

/// Limits the lines about each key's failed stored messages, so that they hide no other key's. A pure value.
struct ItemFailureQuota {
    private struct Subject: Hashable {
        let actor: ActorKey
        let level: LogLine.Level
    }

    /// In each interval, a key gets this many warnings and this many errors.
    private static let lineLimit = 10
    /// Further keys are not counted, and all their lines pass.
    private static let keyLimit = 10_000

    private let interval: Nanoseconds
    private var intervals = WarningLimit()
    private var counts: [Subject: Int] = [:]

    init(interval: Nanoseconds) { self.interval = interval }

    /// The level of the next line, and what to append to it.
    mutating func level(_ level: LogLine.Level, of actor: ActorKey, at now: Nanoseconds) -> (LogLine.Level, String) {
        if intervals.allows(at: now, every: interval) { counts = [:] }
        let subject = Subject(actor: actor, level: level)
        let count = counts[subject, default: 0] + 1
        if count > 1 || counts.count < Self.keyLimit { counts[subject] = count }
        guard count == Self.lineLimit else { return (count < Self.lineLimit ? level : .debug, "") }
        return (level, ". For now, further such lines of this key have the level debug")
    }
}
