internal import Synchronization

/// Waits for the end of an actor. The watching and the watched actor both store it and remove it.
class Watch: @unchecked Sendable {
    // SAFETY: `target` is constant, `active` is atomic, and each `place…` property is used by only one actor.
    let target: ActorCell
    private let active = Atomic<Bool>(true)
    /// The place among the target's watches. Belongs to the holder of the target's scheduling right.
    var placeAtTarget: WaitingLine<Watch>.Ticket = 0
    /// The place among the watcher's monitors. Belongs to the watcher.
    var placeAtWatcher: WaitingLine<Watch>.Ticket = 0

    init(target: ActorCell) { self.target = target }

    /// Relaxed: a stale value only costs the target a needless DOWN. The watcher always sees its own cancellation.
    var isActive: Bool { active.load(ordering: .relaxed) }

    /// Whether this watch is notified before monitors, so that they see up-to-date lists of actors.
    var comesFirst: Bool { false }

    var watcher: ActorCell? { nil }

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
final class ActorWatch<Message>: Watch, @unchecked Sendable {
    // SAFETY: `makeMessage` is only called by the watching actor, and changes only in `deinit`.
    private let watchingCell: ActorCell
    fileprivate private(set) var makeMessage: ((ExitReason) -> Message)?

    init(watcher: ActorCell, target: ActorCell, makeMessage: @escaping (ExitReason) -> Message) {
        watchingCell = watcher
        self.makeMessage = makeMessage
        super.init(target: target)
    }

    /// Avoids recursive release, because the closure may own another monitor.
    deinit { ThreadState.current.release(makeMessage as Any) { makeMessage = nil } }

    override var watcher: ActorCell? { watchingCell }

    override func deliverDown(_ reason: ExitReason) {
        guard isActive else { return }
        watchingCell.deliver(DownSignal(watch: self, reason: reason))
    }

    fileprivate func isReceived() -> Bool {
        guard isActive else { return false }
        watchingCell.relations?.endMonitor(self)
        return true
    }
}

private final class DownSignal<Message>: Signal {
    private let watch: ActorWatch<Message>
    private let reason: ExitReason

    init(watch: ActorWatch<Message>, reason: ExitReason) {
        self.watch = watch
        self.reason = reason
    }

    override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
        guard watch.isReceived(), let makeMessage = watch.makeMessage else { return false }
        destination.bindMemory(to: Message.self, capacity: 1).initialize(to: makeMessage(reason))
        return true
    }
}

final class CallbackWatch: Watch, @unchecked Sendable {
    // SAFETY: constant.
    private let callback: @Sendable (ExitReason) -> Void

    init(target: ActorCell, callback: @escaping @Sendable (ExitReason) -> Void) {
        self.callback = callback
        super.init(target: target)
    }

    override func deliverDown(_ reason: ExitReason) { callback(reason) }
}

extension ActorCell {
    /// Adds a signal to the mailbox, in order with the messages.
    func deliver(_ signal: Signal) {
        let thread = ThreadState.current
        let node = signal.makeNode(thread)
        if !addSignal(node, thread) { refuseAfterEnd(node) }
    }
}

/// A monitor that `Context.monitor` made, for `Context.demonitor`.
public struct Monitor: @unchecked Sendable {
    // SAFETY: a watch may be used from any thread.
    let watch: Watch
}
