internal import Synchronization

/// A timer that `Context.after` or `Context.every` started, for `Context.cancel`.
public struct ActorTimer: @unchecked Sendable {
    // SAFETY: the timer is only acted on by its own actor's context.
    let timer: MessageTimer
}

final class MessageTimer: TimerEntry, @unchecked Sendable {
    // SAFETY: the flags are atomic. Only the owning actor uses `place` and `writer`, until `deinit`. So these
    // need no exclusivity checks.
    let target: ActorCell
    private let name: String?
    /// Nanoseconds between two messages; nil for a single message.
    private let interval: UInt64?
    @exclusivity(unchecked) private var writer: OwnedWriter<Void>
    private let isCancelled = Atomic<Bool>(false)
    /// A message is in the mailbox and has not been received.
    private let isWaiting = Atomic<Bool>(false)
    @exclusivity(unchecked) private var place: WaitingLine<MessageTimer>.Ticket = 0

    init(_ name: String?, target: ActorCell, interval: Duration?, _ write: @escaping MessageWriter<Void>) {
        self.name = name
        self.target = target
        self.interval = interval.map { max(1, $0.nanoseconds) }
        writer = OwnedWriter(write)
    }

    deinit { releaseMessage() }

    func releaseMessage() { writer.release() }

    func start(after delay: Duration) {
        let replaced = target.withSideTable { sideTable in
            place = sideTable.activities.timers.join(self)
            return name.flatMap { sideTable.activities.namedTimers.updateValue(self, forKey: $0) }
        }
        replaced?.cancel(freesName: false)
        target.withTimers { timers in
            timerShard = timers.shardOfCaller
            timers.add(self, deadline: timers.deadline(after: delay))
        }
    }

    /// No message is received after this. Called by the owning actor.
    func cancel(freesName: Bool = true) {
        isCancelled.store(true, ordering: .sequentiallyConsistent)
        target.withTimers { $0.cancel(self) }
        unlist(freesName: freesName)
    }

    private func unlist(freesName: Bool = true) {
        target.withSideTable { sideTable in
            _ = sideTable.activities.timers.leave(place)
            if freesName, let name { sideTable.activities.namedTimers[name] = nil }
        }
    }

    override func fire() {
        // Sequentially consistent: see below. A cancelled timer must not return to the heap.
        if isCancelled.load(ordering: .sequentiallyConsistent) { return }
        // Relaxed: if a stale value skips this tick, the message that is already waiting stands in for it.
        if !isWaiting.exchange(true, ordering: .relaxed) { target.deliver(receive) }
        guard let interval else { return }
        target.withTimers { timers in
            // The timer may fire early: a system that ends fires all remaining timers.
            let late = max(timers.now, deadline) - deadline
            timers.add(self, deadline: deadline + interval * (1 + late / interval))
            // Sequentially consistent: a `cancel` that did not find the entry in the heap has already set the flag.
            if isCancelled.load(ordering: .sequentiallyConsistent) { timers.cancel(self) }
        }
    }

    private func receive(at destination: UnsafeMutableRawPointer) -> Bool {
        isWaiting.store(false, ordering: .relaxed)
        guard !isCancelled.load(ordering: .relaxed), let write = writer.write else { return false }
        if interval == nil {
            unlist()
            // The handler must get the only copy of the message, which may have a reply token.
            writer.write = nil
        }
        write((), destination)
        return true
    }
}
