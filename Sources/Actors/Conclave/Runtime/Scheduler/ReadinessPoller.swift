/// Waits for events from outside, such as bytes on a socket.
///
/// A system with a poller has no thread that only waits: a worker without work waits in the poller, and the actors that
/// an event wakes run on that worker. The scheduler lets one thread at a time call `wait`, `look`, `deliver` and
/// `notifyOnce`, and each call sees what the previous ones wrote.
package protocol ReadinessPoller: AnyObject, Sendable {
    /// Waits at most this long for events or for `interrupt`. Returns whether there are events, which the caller then
    /// delivers.
    func wait(milliseconds: Int) -> Bool
    /// Like `wait`, but returns at once.
    func look() -> Bool
    /// Notifies the owners of the events that the last call of `wait` or `look` found.
    func deliver()
    /// Calls `handler` on a thread of Dispatch as soon as `look` may find events. No thread waits meanwhile.
    ///
    /// Each call passes the same handler, which tolerates extra calls. The caller holds a lock that the handler needs.
    func notifyOnce(_ handler: @escaping @Sendable () -> Void)
    /// Ends the `wait` in progress, or else the next one. May be called from any thread.
    func interrupt()

    /// An alarm whose handler `deliver` calls, so that a timer wakes only one thread. It also fires if no worker polls.
    var timerAlarm: (any Alarm)? { get }
    /// An alarm that has its own thread, and that wakes no thread when it is set or cancelled.
    var watchdogAlarm: (any Alarm)? { get }
}

extension ActorSystem {
    /// The system's poller. The first call makes it. Nil if the system is simulated or has stopped.
    package func poller<Poller: ReadinessPoller, Failure: Error>(
        _ make: () throws(Failure) -> Poller
    ) throws(Failure) -> Poller? {
        guard let scheduler = scheduler as? DispatchScheduler else { return nil }
        var attached = scheduler.attachedPoller
        if attached == nil {
            attached = scheduler.attach(try make())
            if let alarm = attached?.timerAlarm { (timers.source as? DispatchTimeSource)?.use(alarm) }
        }
        guard let attached else { return nil }
        guard let poller = attached as? Poller else { preconditionFailure("a system has only one kind of poller") }
        return poller
    }
}
