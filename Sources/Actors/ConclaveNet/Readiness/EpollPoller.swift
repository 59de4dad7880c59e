import Conclave
import ConclaveSystem

/// Lets the workers of an actor system wait for its sockets.
///
/// Thousands of sockets may become ready at once, for example when all clients disconnect. Their owners are woken
/// in groups, with other actors in between. Urgent sockets do not wait for the others.
final class EpollPoller: ReadinessPoller, @unchecked Sendable {
    // SAFETY: the variables are only accessed by the thread that may poll, see `ReadinessPoller`. Polling is never
    // re-entered, so they need no exclusivity checks. The rest is constant.

    /// Tokens for events that do not come from a socket.
    private enum Token {
        static let interruption: UInt64 = 0
        static let ordinary: UInt64 = 1
        static let alarm: UInt64 = 2
    }
    static var lastOwnToken: UInt64 { Token.alarm }

    /// The most events that a busy worker takes per poll. The worker runs many more batches than this between two
    /// polls, so the queue of ready actors shrinks.
    private static let eventsPerLook = 32

    let urgent: EpollSocketEvents
    let ordinary: EpollSocketEvents
    let watchdogAlarm: (any Alarm)?
    var timerAlarm: (any Alarm)? { alarm }
    private let alarm: PolledAlarm
    @exclusivity(unchecked) private var isAlarmDue = false
    private let wakeUp: EventCounter
    @exclusivity(unchecked) private var events = Epoll.Events()
    @exclusivity(unchecked) private var found: [(EpollWatch, Readiness)] = []
    /// Dispatch's watch of the urgent set, which contains everything else. Made when it is first needed.
    private var idleWatch: (any SocketWatch)?

    init() throws(Errno) {
        urgent = try EpollSocketEvents()
        ordinary = try EpollSocketEvents()
        watchdogAlarm = try KernelAlarm()
        alarm = try PolledAlarm()
        wakeUp = try EventCounter()
        try urgent.epoll.add(wakeUp.descriptor, token: Token.interruption)
        try urgent.epoll.add(alarm.timer.descriptor, token: Token.alarm)
        try urgent.epoll.nest(ordinary.epoll, token: Token.ordinary)
    }

    deinit {
        idleWatch?.cancel()
        wakeUp.descriptor.close()
    }

    func wait(milliseconds: Int) -> Bool { read(Epoll.Events.capacity, timeout: Int32(milliseconds)) }

    func look() -> Bool { read(Self.eventsPerLook, timeout: 0) }

    private func read(_ limit: Int, timeout: Int32) -> Bool {
        if read(urgent, limit, timeout: timeout) { _ = read(ordinary, limit, timeout: 0) }
        return !found.isEmpty || isAlarmDue
    }

    /// Returns whether the ordinary set has events.
    private func read(_ set: EpollSocketEvents, _ limit: Int, timeout: Int32) -> Bool {
        do { try set.epoll.wait(for: &events, limit: limit, timeoutMilliseconds: timeout) } catch {
            preconditionFailure("epoll_wait failed: \(error)")
        }
        var hasSockets = false
        var hasOrdinary = false
        for index in events.indices {
            switch events[index].token {
            case Token.interruption: break
            case Token.ordinary: hasOrdinary = true
            case Token.alarm: isAlarmDue = true
            default: hasSockets = true
            }
        }
        if hasSockets { set.find(events, &found) }
        return hasOrdinary
    }

    func deliver() {
        for (watch, readiness) in found { watch.deliver(readiness) }
        found.removeAll(keepingCapacity: true)
        if exchange(&isAlarmDue, with: false) { alarm.fire() }
    }

    func notifyOnce(_ handler: @escaping @Sendable () -> Void) {
        let watch = idleWatch ?? DispatchSocketEvents.shared.watch(set: urgent.set, notify: handler)
        idleWatch = watch
        _ = watch.take()
        watch.rearm(for: .readable)
    }

    /// The epoll set reports each signal only once, so the eventfd never needs to be read.
    func interrupt() { wakeUp.signal() }
}
