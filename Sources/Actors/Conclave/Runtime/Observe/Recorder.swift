internal import Synchronization

/// Keeps a system's recent failures and activity for its inspector. It has no timer, and is off without an inspector.
///
/// It records failures by the actor's path, and sums up durable turns and failures in the steps of `ActivityHistory`.
/// A timer would wake an idle system, so the next writer or reader adds the steps that have passed. The owner of
/// durable actors adds its turns once for each batch.
package final class Recorder: Sendable {
    private static var errorLimitScalars: Int { 500 }

    private let timers: TimerService
    /// Whether `records` is not nil. Relaxed: only a hint, which saves the lock.
    private let isOn = Atomic(false)
    private let records = Guarded<(failures: RecentFailures, history: ActivityHistory)?>(nil)

    init(_ timers: TimerService) { self.timers = timers }

    package func start() {
        records.withLock { [now = timers.now] in $0 = (RecentFailures(), ActivityHistory(at: now)) }
        isOn.store(true, ordering: .relaxed)
    }

    package func stop() {
        isOn.store(false, ordering: .relaxed)
        records.withLock { $0 = nil }
    }

    package func add(_ step: @autoclosure () -> ActivityHistory.Step) {
        guard isOn.load(ordering: .relaxed) else { return }
        records.withLock { [step = step(), now = timers.now] in $0?.history.add(step, at: now) }
    }

    package func addFailure() {
        var step = ActivityHistory.Step()
        step.failures = 1
        add(step)
    }

    /// Up to now. Nil while the recorder is off.
    package var history: ActivityHistory? {
        add(ActivityHistory.Step())
        return records.withLock { $0?.history }
    }

    var failures: [RecentFailures.Subject: RecentFailures.Streak] {
        records.withLock { $0?.failures }?.streaks(at: timers.now) ?? [:]
    }

    /// Records a failure, or a kill that causes a restart.
    func recordEnd(of cell: ActorCell, _ cause: @autoclosure () -> String) {
        guard isOn.load(ordering: .relaxed) else { return }
        let subject = RecentFailures.Subject(cell)
        let first = RecentFailures.Streak(
            path: subject.path,
            name: cell.name,
            type: cell.header.pointee.runtime,
            number: cell.number.value
        )
        let now = timers.now
        guard records.withLock({ $0?.failures.record(subject, first, at: now) }) == true else { return }
        // Keeps the text, because the error may own resources.
        let text = String(cause().unicodeScalars.prefix(Self.errorLimitScalars))
        records.withLock { $0?.failures.describe(subject, error: text) }
    }
}
