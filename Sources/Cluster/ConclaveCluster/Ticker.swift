import Conclave

/// Sends an actor its ticks. On a server that runs alone, they pause while the actor has nothing to do.
///
/// The actor falls asleep only at a tick. Any message, any change of the replica and its next deadline wake it.
struct Ticker<Message: Sendable> {
    private let parts: ClusterParts
    private let tick: Message
    private var timer: ActorTimer?
    private(set) var isAsleep = false
    /// The time and the replica's revision at the last tick.
    private var last: (at: Nanoseconds, revision: Int)
    /// Whether this batch has a tick, and the replica has not changed since the tick before it.
    private(set) var maySleep = false

    init(_ parts: ClusterParts, sending tick: Message) {
        self.parts = parts
        self.tick = tick
        last = (parts.now, 0)
    }

    mutating func start(_ context: borrowing Context<Message>) {
        timer = context.every(.nanoseconds(parts.times.tick)) { [tick] in tick }
    }

    /// Call this at each tick, before reading the replica. Returns how many ticks it stands for.
    @discardableResult
    mutating func ticked() -> Int {
        guard parts.runsAlone else { return 1 }
        let before = exchange(&last, with: (parts.now, parts.replicaView.content.revision))
        maySleep = before.revision == last.revision
        return max(1, Int((last.at - before.at).count / parts.times.tick.count))
    }

    /// - Parameter idleTime: for how many nanoseconds the actor needs no tick; `.max` without a deadline, and 0 unless
    ///   `maySleep`.
    mutating func batchEnded(idleTime: Nanoseconds, _ context: borrowing Context<Message>) {
        maySleep = false
        let sleeps = idleTime > 2 * parts.times.tick
        guard sleeps || isAsleep else { return }
        let myself = context.myself
        if let timer = timer.take() { context.cancel(timer) }
        if exchange(&isAsleep, with: sleeps) { stop(context) }
        guard sleeps else { return start(context) }
        if idleTime < .max { timer = context.after(.nanoseconds(idleTime), send: tick) }
        parts.replicaView.addSleeper(ActorHandle(myself)) { [tick] in myself.send(tick) }
        if parts.replicaView.content.revision != last.revision { myself.send(tick) }
    }

    /// Call this when the actor stops.
    func stop(_ context: borrowing Context<Message>) { parts.replicaView.removeSleeper(ActorHandle(context.myself)) }
}

extension ClusterParts {
    /// A step of the time of day and a sleep of the machine ring no timer. So a stored deadline is checked this often.
    private static let clockCheckInterval: Microseconds = 5_000_000

    /// The nanoseconds until a value of `now`.
    func idleTime(until time: Nanoseconds) -> Nanoseconds { time.since(now) }

    /// For how many nanoseconds an actor may sleep that waits for this `LogTime`.
    func idleTime(untilLogTime time: Microseconds?) -> Nanoseconds {
        guard let time else { return .max }
        return min(time.since(replicaView.logTime), Self.clockCheckInterval).nanoseconds
    }
}
