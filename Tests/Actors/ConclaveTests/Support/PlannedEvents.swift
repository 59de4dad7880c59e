import Conclave
import Dispatch

/// A poller whose events are added by tests. The thread sanitizer checks that one thread at a time polls.
final class PlannedEvents: ReadinessPoller, @unchecked Sendable {
    // SAFETY: `found` is only accessed by the thread that may poll, see `ReadinessPoller`. The rest is constant.

    typealias Event = @Sendable () -> Void

    let timerAlarm: (any Alarm)? = nil
    let watchdogAlarm: (any Alarm)? = nil
    private let waiting = Guarded<[Event]>([])
    private let signal = DispatchSemaphore(value: 0)
    private let looking: @Sendable () -> Void
    private var found: [Event] = []

    /// - Parameter looking: called by each worker that looks for events between two batches.
    init(looking: @escaping @Sendable () -> Void = {}) { self.looking = looking }

    /// Makes a poller for `system`.
    static func make(for system: ActorSystem, looking: @escaping @Sendable () -> Void = {}) -> PlannedEvents {
        guard let events = system.poller({ PlannedEvents(looking: looking) }) else {
            preconditionFailure("the system has no threads that could wait")
        }
        return events
    }

    /// Adds an event, whose owner is notified by `notify`.
    func add(_ notify: @escaping Event) {
        waiting.withLock { $0.append(notify) }
        signal.signal()
    }

    func wait() -> Bool {
        signal.wait()
        return find()
    }

    func look() -> Bool {
        looking()
        return find()
    }

    private func find() -> Bool {
        found += waiting.withLock { waiting in
            defer { waiting = [] }
            return waiting
        }
        return !found.isEmpty
    }

    func deliver() {
        for notify in found { notify() }
        found = []
    }

    func interrupt() { signal.signal() }
}
