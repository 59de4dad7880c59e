// What the inspector shows of durable actors. The names of the properties are those of its JSON, and must stay.

/// A part of a list. `next` is the value of `after` for the next part, and nil in the last.
package struct ReportPage<Row: Codable & Equatable & Sendable>: Codable, Equatable, Sendable {
    package var rows: [Row]
    /// The length of the whole list, if it is known.
    package var total: Int?
    package var next: String?
    /// The time since the list was read, if viewers share it.
    package var ageSeconds: Double?

    package init(rows: [Row], total: Int? = nil, next: String? = nil, ageSeconds: Double? = nil) {
        self.rows = rows
        self.total = total
        self.next = next
        self.ageSeconds = ageSeconds
    }
}

package struct KindReport: Codable, Equatable, Sendable {
    package struct Share: Codable, Equatable, Sendable {
        package let server: UInt64
        package var shards = 0
        package var keys = 0
    }

    package let name: String
    package let isJob: Bool
    /// The number of keys with stored state.
    package var keys = 0
    package var waiting = 0
    package var timers = 0
    package var setAside = 0
    package var failingJobs = 0
    package var shares: [Share] = []
    /// The indexes of the server that answers. Nil if it has none.
    package var indexes: [IndexReport]?
    /// How the type of the server that answers differs from the stored data. Nil if no difference is known.
    package var typeFindings: [TypeFindingReport]?

    /// The same report with `notice` in place of each text that may have a key or a value.
    package func hidingData(_ notice: String) -> Self {
        var report = self
        report.indexes = indexes?.map { index in
            var index = index
            if index.problem != nil { index.problem = "it is not ready. \(notice)" }
            return index
        }
        report.typeFindings = typeFindings?.map { finding in
            var finding = finding
            finding.key = ""
            finding.fields = []
            finding.text = "the type of '\(name)' differs from the stored data. \(notice)"
            return finding
        }
        return report
    }
}

/// See `TypeReport.Finding`.
package struct TypeFindingReport: Codable, Equatable, Sendable {
    package fileprivate(set) var key: String
    package let subject: String
    package let effect: String
    package fileprivate(set) var fields: [String]
    package let isProblem: Bool
    package fileprivate(set) var text: String

    init(_ finding: TypeReport.Finding) {
        key = finding.key
        subject = finding.subject.description
        effect = finding.effect.description
        fields = finding.fields
        isProblem = finding.isProblem
        text = finding.description
    }
}

/// A send or a timer in an inbox.
package struct MessageReport: Codable, Equatable, Sendable {
    package enum Place: String, Codable, Sendable { case waiting, timer, setAside }

    package let id: UInt64
    package let kind: String
    package let isJob: Bool
    package let key: String
    package let place: Place
    /// Nil if the message has more than `DurableInspection.shownMessageBytes`.
    package let messageJSON: String?
    package let bytes: Int
    package let timer: String?
    /// Negative if it is overdue. Nil for a send that has not failed.
    package let dueInSeconds: Double?
    package let intervalSeconds: Double?
    /// Nil once it is set aside.
    package let failures: UInt64?
    package let reason: String?
}

package struct KeyReport: Codable, Equatable, Sendable {
    package let kind: String
    package let isJob: Bool
    package let key: String
    package let owner: UInt64?
    package let stateJSON: String?
    /// Whether `stateJSON` comes from this server's type, and not from the stored form.
    package let isTyped: Bool
    /// A digest of the stored state.
    package let revision: String?
    /// Messages that were set aside, then timers, then sends.
    package let inbox: ReportPage<MessageReport>
    package var lastTurn: MomentReport?
    /// In place of `lastTurn`, for a state from before the cluster stored such times: when it began to do so.
    package var lastTurnBefore: MomentReport?
    package var lastError: ErrorReport?
    /// The jobs that the actor has started, the oldest first. Nil for a job.
    package var jobs: ReportPage<PendingJobReport>?
    /// Nil for a durable actor.
    package var job: PendingJobReport?
}

/// A time in the past.
package struct MomentReport: Codable, Equatable, Sendable {
    /// In ISO 8601.
    package let date: String
    package let secondsAgo: Double
}

package struct ErrorReport: Codable, Equatable, Sendable {
    package let text: String
    /// Nil if only a message that was set aside has the error.
    package let at: MomentReport?
}

/// A job whose outcome has not left.
package struct PendingJobReport: Codable, Equatable, Sendable {
    package let kind: String
    package let key: String
    package let starterKind: String
    package let starterKey: String
    package let state: JobFailureReport.State
    /// Nil for a job that is still stored in table version 1.
    package let started: MomentReport?
    package let attempts: Int
    package let failures: Int
    package let error: String?
    /// The server with the current attempt.
    package let runsOn: UInt64?
    /// The server of the latest attempt that has ended.
    package let lastServer: UInt64?
    /// The time until the next attempt, after a failed one.
    package let dueInSeconds: Double?
    package let isCancelled: Bool
    /// The latest checkpoint. Nil if it has more than `DurableInspection.shownMessageBytes`.
    package let progressJSON: String?
}

/// The keys that match a filter, or a part of them.
package struct FoundKeysReport: Codable, Equatable, Sendable {
    /// Sorted within each part.
    package var rows: [String] = []
    /// The keys that would match, if their last turns were known to be old enough.
    package var unknownAge = 0
    package var next: String?

    package init() {}

    /// Adds the part that follows.
    package mutating func add(_ part: Self) {
        rows += part.rows
        unknownAge &+= part.unknownAge
        next = part.next
    }
}

/// How many keys have each value of a field. If it has `next`, it covers only a part of the keys.
package struct CountReport: Codable, Equatable, Sendable {
    package struct Row: Codable, Equatable, Sendable {
        /// The value as a filter names it.
        package let value: String
        package let keys: Int
    }

    package static let valueLimit = 1000

    /// The most frequent first.
    package var rows: [Row] = []
    /// All keys that match the filter.
    package var keys = 0
    /// See `FoundKeysReport`.
    package var unknownAge = 0
    package var next: String?

    package init() {}

    /// Adds the part that follows.
    package mutating func add(_ part: Self) throws(ClusterError) {
        try setRows(Dictionary((rows + part.rows).map { (Array($0.value.utf8), $0.keys) }, uniquingKeysWith: &+))
        keys &+= part.keys
        unknownAge &+= part.unknownAge
        next = part.next
    }

    mutating func setRows(_ counts: [[UInt8]: Int]) throws(ClusterError) {
        guard counts.count <= Self.valueLimit else { throw .tooManyValues }
        rows = counts.sorted { $0.value == $1.value ? $0.key.lexicographicallyPrecedes($1.key) : $0.value > $1.value }
            .map { Row(value: String(decoding: $0.key, as: UTF8.self), keys: $0.value) }
    }
}

extension ClusterError {
    static let tooManyValues = ClusterError(
        .invalid,
        "the field has more than \(CountReport.valueLimit) different values. Count by another one, or add a filter"
    )
}

/// A job that keeps failing, is paused, or that no server can read.
package struct JobFailureReport: Codable, Equatable, Sendable {
    package enum State: String, Codable, Sendable { case waiting, delayed, running, paused, unreadable, finished }

    package let kind: String
    package let key: String
    package let starterKind: String
    package let starterKey: String
    package let attempts: Int
    package let failures: Int
    package let error: String
    /// The server with the current attempt.
    package let runsOn: UInt64?
    package let dueInSeconds: Double?
    package let isCancelled: Bool
    package let state: State
}
