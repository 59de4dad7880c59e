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
    private let timesOut: Bool
    /// See `notifyOnce`.
    private let handler = Guarded<[Event]>([])
    private var found: [Event] = []

    /// - Parameters:
    ///   - timesOut: false keeps a worker that may wait at all until there is an event or an interrupt.
    ///   - looking: called by each worker that looks for events between two batches.
    init(timesOut: Bool = true, looking: @escaping @Sendable () -> Void = {}) {
        self.timesOut = timesOut
        self.looking = looking
    }

    /// Makes a poller for `system`.
    static func make(
        for system: ActorSystem,
        timesOut: Bool = true,
        looking: @escaping @Sendable () -> Void = {}
    ) -> PlannedEvents {
        guard let events = system.poller({ PlannedEvents(timesOut: timesOut, looking: looking) }) else {
            preconditionFailure("the system has stopped")
        }
        return events
    }

    /// Adds an event, whose owner is notified by `notify`.
    func add(_ notify: @escaping Event) {
        waiting.withLock { $0.append(notify) }
        signal.signal()
        callHandler()
    }

    func notifyOnce(_ handler: @escaping Event) {
        self.handler.withLock { $0 = [handler] }
        if waiting.withLock({ !$0.isEmpty }) { callHandler() }
    }

    private func callHandler() {
        if let handler = handler.withLock({ $0.popLast() }) { DispatchQueue(label: "events").async(execute: handler) }
    }

    func wait(milliseconds: Int) -> Bool {
        _ = signal.wait(timeout: timesOut || milliseconds == 0 ? .now() + .milliseconds(milliseconds) : .distantFuture)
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
