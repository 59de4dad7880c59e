internal import Synchronization

/// Waits for the end of an actor. The watching and the watched actor both store it and remove it.
class Watch: @unchecked Sendable {
    // SAFETY: `target` is constant, `active` is atomic, and only the target uses `placeAtTarget`.
    let target: ActorCell
    /// Whether this watch is notified before monitors, so that they see up-to-date lists of actors.
    let comesFirst: Bool
    private let active = Atomic<Bool>(true)
    /// The place among the target's watches. Belongs to the holder of the target's scheduling right.
    @exclusivity(unchecked) var placeAtTarget: WaitingLine<Watch>.Ticket = 0

    init(target: ActorCell, comesFirst: Bool = false) {
        self.target = target
        self.comesFirst = comesFirst
    }

    /// Relaxed: a stale value only costs the target a needless DOWN. The watcher always sees its own cancellation.
    var isActive: Bool { active.load(ordering: .relaxed) }

    /// Registers with the target. A target that has ended answers at once.
    func begin() { target.header.post(.watch(self)) }

    /// No DOWN is received after this, even if it is on its way.
    func cancel() {
        active.store(false, ordering: .relaxed)
        target.header.post(.unwatch(self))
    }

    /// Called by the target, once, when it has ended and its name is free.
    func deliverDown(_ reason: ExitReason) { fatalError("Watch.deliverDown is abstract") }
}

/// An actor's monitor of another. The DOWN arrives after all messages that the other sent.
final class ActorWatch: Watch, @unchecked Sendable {
    // SAFETY: only the watcher uses `placeAtWatcher` and `writer`, until `deinit`.
    let watcher: ActorCell
    /// The place among the watcher's monitors.
    @exclusivity(unchecked) var placeAtWatcher: WaitingLine<ActorWatch>.Ticket = 0
    @exclusivity(unchecked) private var writer: OwnedWriter<ExitReason>

    init(watcher: ActorCell, target: ActorCell, _ write: @escaping MessageWriter<ExitReason>) {
        self.watcher = watcher
        writer = OwnedWriter(write)
        super.init(target: target)
    }

    deinit { releaseMessage() }

    func releaseMessage() { writer.release() }

    override func deliverDown(_ reason: ExitReason) {
        guard isActive else { return }
        watcher.recordArrival(isSend: false)
        watcher.deliver(Down(self, reason))
    }

    /// A `MessageSignal` would cost a second allocation.
    private final class Down: Signal {
        private let watch: ActorWatch
        private let reason: ExitReason

        init(_ watch: ActorWatch, _ reason: ExitReason) {
            self.watch = watch
            self.reason = reason
        }

        override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
            guard watch.isActive, let write = watch.writer.write else { return false }
            watch.watcher.withSideTable { $0.endMonitor(watch) }
            write(reason, destination)
            return true
        }
    }
}

final class CallbackWatch: Watch, @unchecked Sendable {
    // SAFETY: constant.
    private let callback: @Sendable (ExitReason) -> Void

    /// - Parameter callback: called once, on the thread where the actor ends. It must be short and must not block.
    init(target: ActorCell, comesFirst: Bool = false, callback: @escaping @Sendable (ExitReason) -> Void) {
        self.callback = callback
        super.init(target: target, comesFirst: comesFirst)
    }

    override func deliverDown(_ reason: ExitReason) { if isActive { callback(reason) } }
}

extension ActorCell {
    /// Relaxed: the flag is set before any watcher is notified, and the notification makes it visible. Other threads
    /// may miss an end that is in progress. The watch of a registry, group or topic then removes the actor again.
    var isKnownToHaveEnded: Bool { resolved.header.pointee.isTerminated.load(ordering: .relaxed) }

    /// Waits until this actor has ended or the task is cancelled.
    func waitForEnd() async throws(CancellationError) -> ExitReason {
        if Task.isCancelled { throw CancellationError() }
        let sleeper = Sleeper()
        let ending = Guarded<ExitReason?>(nil)
        let watch = CallbackWatch(target: self) { reason in
            ending.withLock { $0 = reason }
            sleeper.fire()
        }
        watch.begin()
        await sleeper.wait()
        if let reason = ending.withLock({ $0 }) { return reason }
        watch.cancel()
        throw CancellationError()
    }
}

extension ActorRef {
    /// Waits until the actor has ended, even if the calling task is cancelled.
    package func terminatedRegardless() async -> ExitReason {
        await withCheckedContinuation { continuation in
            CallbackWatch(target: cell) { continuation.resume(returning: $0) }.begin()
        }
    }
}

/// A monitor that `Context.monitor` made, for `Context.demonitor`.
public struct Monitor: @unchecked Sendable {
    // SAFETY: a watch may be used from any thread.
    let watch: ActorWatch
}
