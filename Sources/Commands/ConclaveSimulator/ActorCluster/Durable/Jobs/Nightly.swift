import ConclaveCluster
import ConclaveSimulation
import Foundation

/// The daily schedule of the article "Jobs", at 02:00 in Berlin. It ends after three reports.
///
/// Its calendar skips all of each wait but the last second, because a step of the clocks would disturb the other loads.
struct Nightly: DurableBehavior, Sendable {
    static let kind = "nightly"
    static let report = JobKind("nightly-report", input: Date.self, outcome: Message.reported)
    static let reportCount = 3

    enum Message: Codable, Sendable {
        /// Sets the calendar to this date.
        case begin(Date, Reply<Done>)
        case due
        case reported(JobOutcome<Date>)
        case leave(Reply<Done>)
    }

    /// How far the calendar is ahead of the cluster's time of day. Whole seconds, so that no sum is rounded.
    var skippedSeconds = 0.0
    var next: Date?
    var startedCount = 0
    var reports: [Date] = []

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch consume message {
        case .begin(let date, let reply):
            skippedSeconds = date.timeIntervalSince(turn.now).rounded()
            try schedule(&turn)
            reply()
        case .due:
            try turn.start(Self.report, with: next ?? turn.now)
            startedCount += 1
            if startedCount < Self.reportCount { try schedule(&turn) }
        case .reported(let outcome): if case .done(let date) = outcome { reports.append(date) }
        case .leave(let reply):
            turn.delete()
            reply()
        }
    }

    private mutating func schedule(_ turn: inout Turn<Self>) throws {
        let now = turn.now + skippedSeconds
        guard let time = Self.time(hour: 2, after: now) else { throw Unsettled(description: "Berlin has no time zone") }
        next = time
        skippedSeconds += time.timeIntervalSince(now).rounded(.down)
        try turn.startTimer("next", at: time - skippedSeconds, send: .due)
    }

    /// Searches from the start of each day, so that an hour which daylight saving repeats counts once.
    private static func time(hour: Int, after now: Date) -> Date? {
        guard let zone = TimeZone(identifier: "Europe/Berlin") else { return nil }
        var calendar = Calendar(identifier: .gregorian)
        calendar.timeZone = zone
        guard let today = calendar.dateInterval(of: .day, for: now) else { return nil }
        let times = [today.start, today.end].compactMap {
            calendar.nextDate(after: $0 - 1, matching: DateComponents(hour: hour), matchingPolicy: .nextTime)
        }
        return times.first { $0 > now }
    }
}

extension CalmCluster {
    /// With late timers, a schedule reports once a day, although daylight saving skips or repeats its hour.
    func probeDailySchedule() async throws {
        // Midnight UTC on 27 March and on 23 October 2026, and the hours from then until each report.
        let seasons: [(key: String, start: Date, hours: [Double])] = [
            ("spring", Date(timeIntervalSince1970: 1_774_569_600), [25, 49, 72]),
            ("autumn", Date(timeIntervalSince1970: 1_792_713_600), [24, 48, 73]),
        ]
        let cluster = try await openOffice()
        let schedules = try cluster.host(Nightly.self)
        for season in seasons {
            let noon = season.start + 12 * 3_600
            _ = try await schedules.ask(season.key, timeout: Self.timeout) { .begin(noon, $0) }
        }
        for season in seasons {
            let schedule = try await cluster.wait(for: Nightly.self, key: season.key, timeout: Self.timeout) {
                $0.reports.count >= Nightly.reportCount
            }
            let hours = schedule.reports.map { $0.timeIntervalSince(season.start) / 3_600 }.sorted()
            try Unsettled.unless(hours == season.hours, "in \(season.key), the reports are at the hours \(hours)")
            _ = try await schedules.ask(season.key, timeout: Self.timeout) { .leave($0) }
        }
    }
}
