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
    /// Those with stored state.
    package var keys = 0
    package var waiting = 0
    package var timers = 0
    package var setAside = 0
    package var failingJobs = 0
    package var shares: [Share] = []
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
    /// Nil in the reports of release 0.3.0.
    package let state: State?
}
