import Conclave
import ConclaveClusterState

/// Sends an actor its ticks. They pause while the actor has nothing to do.
///
/// The actor falls asleep only at a tick. Any message, any change of the replica and its next deadline wake it. In a
/// cluster, a lease can also end and a clock can step. The membership actor never sleeps there, and looks for both at
/// its own ticks: see `wakeSleepers`.
///
/// A tick comes every 100 ms. On a server that runs alone, all ticks pause. In a cluster, those of the durable owner,
/// the durable router and the job runners pause. They resume when a stored deadline is at most two ticks away.
struct Ticker<Message: Sendable> {
    private let local: LocalServer
    private let localStatus: LocalStatus
    private let replica: LocalReplica
    private let tick: Message
    private var timer: ActorTimer?
    private(set) var isAsleep = false
    /// The end of the ticks that `ticked` has reported.
    private var countedUntil: Nanoseconds
    /// The replica's revision at the last tick.
    private var revision = 0
    /// Whether this batch has a tick, the replica has not changed since the tick before it, and the server is steady.
    private(set) var maySleep = false

    init(_ local: LocalServer, _ localStatus: LocalStatus, _ replica: LocalReplica, sending tick: Message) {
        self.local = local
        self.localStatus = localStatus
        self.replica = replica
        self.tick = tick
        countedUntil = local.now
    }

    mutating func start(_ context: borrowing Context<Message>) {
        timer = context.every(.nanoseconds(local.times.tick)) { [tick] in tick }
    }

    /// Call this at each tick, before reading the replica. Returns how many ticks it stands for.
    @discardableResult
    mutating func ticked() -> Int {
        let before = exchange(&revision, with: replica.view.revision)
        maySleep = before == revision && (local.runsAlone || isSteady)
        let now = local.now
        let count = max(1, now.since(countedUntil).count / local.times.tick.count)
        countedUntil = min(now, countedUntil + count * local.times.tick)
        return Int(count)
    }

    /// - Parameter rest: for how long the actor needs no tick. Nil if it needs every tick, or if `maySleep` is
    ///   false.
    mutating func batchEnded(rest: Rest?, _ context: borrowing Context<Message>) {
        maySleep = false
        let idleTime = rest.map(self.idleTime) ?? 0
        let sleeps = idleTime > local.times.shortestSleep
        guard sleeps || isAsleep else { return }
        let myself = context.myself
        if let timer = timer.take() { context.cancel(timer) }
        if exchange(&isAsleep, with: sleeps) { stop(context) }
        guard sleeps, let rest else { return start(context) }
        let time = local.runsAlone ? idleTime : rest.time
        if time < .max { timer = context.after(.nanoseconds(time), send: tick) }
        replica.view.addSleeper(ActorHandle(myself), until: rest.logTime) { [tick] in myself.send(tick) }
        if replica.view.revision != revision { myself.send(tick) }
    }

    /// Call this when the actor stops.
    func stop(_ context: borrowing Context<Message>) { replica.view.removeSleeper(ActorHandle(context.myself)) }

    /// A step of the time of day and a sleep of the machine ring no timer. So a server that runs alone checks a stored
    /// deadline this often.
    private static var clockCheckInterval: Microseconds { 5_000_000 }

    /// Whether the server has a lease, and knows of no step of the clocks that the log lacks.
    private var isSteady: Bool { localStatus.epoch != nil && replica.view.steadyClock.isSettled }

    /// In a cluster, one actor calls this at each tick. It wakes the actors that need their own ticks again.
    func wakeSleepers() {
        replica.view.wakeSleepers(
            dueBy: isSteady ? replica.view.logTime + local.times.shortestSleep.microseconds : .max
        )
    }

    private func idleTime(_ rest: Rest) -> Nanoseconds {
        guard let due = rest.logTime else { return rest.time }
        let limit = local.runsAlone ? Self.clockCheckInterval : Nanoseconds.max.microseconds
        return min(rest.time, min(due.since(replica.view.logTime), limit).nanoseconds)
    }
}

/// An actor needs no tick until the first of these two deadlines.
struct Rest {
    /// The time from now until the next work.
    var time = Nanoseconds.max
    /// See `LogTime`.
    var logTime: Microseconds?
}
