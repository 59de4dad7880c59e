// What the module for remote references needs to know about actors, links and mailboxes.

internal import Synchronization

/// An actor or a proxy, whatever its message type.
package struct ActorHandle: Hashable, Sendable {
    private(set) var cell: ActorCell

    init(_ cell: ActorCell) { self.cell = cell }
    package init<Message>(_ actor: ActorRef<Message>) { self.init(actor.cell) }
    package init(rootOf system: ActorSystem) throws(SpawnError) { self.init(try system.rootForSpawn()) }

    package static func == (a: Self, b: Self) -> Bool { a.cell === b.cell }
    package func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(cell)) }

    package var identity: ObjectIdentifier { ObjectIdentifier(cell) }

    /// The actor whose handler or hook is calling.
    package static var current: ActorHandle? { ActorCell.caller.map { ActorHandle($0) } }

    /// A reference for stopping the actor. No message can be sent through it.
    package var untyped: ActorRef<Never> { ActorRef(cell) }

    /// Whether this stands for a result of `ActorRef.mapping`.
    package var isMapped: Bool { cell.header.pointee.isMapped }

    /// The actor or proxy behind a mapped reference, or else this one.
    package var resolved: ActorHandle { ActorHandle(cell.resolved) }

    /// Whether no other handle, reference, monitor or link refers to this proxy.
    package mutating func isOnlyReference() -> Bool { isKnownUniquelyReferenced(&cell) }

    package var path: String { cell.path }
    package var messageType: Any.Type { cell.header.pointee.runtime.messageType }
    package var mailbox: Mailbox {
        cell.resolved.lane.map { .bounded($0.capacity, overflow: $0.overflow) } ?? .unbounded
    }

    /// Nil if the actor takes other messages.
    package func reference<Message>(of type: Message.Type) -> ActorRef<Message>? {
        messageType == type ? ActorRef(cell) : nil
    }

    /// May still be false shortly after the end.
    package var isKnownToHaveEnded: Bool { cell.isKnownToHaveEnded }

    /// Whether a stop restarts it.
    package var isPermanent: Bool { cell.resolved.restart == .permanent }

    /// Whether a stop lets the actor receive its waiting messages.
    package var finishesMail: Bool { cell.resolved.finishesMail && cell.resolved.shutdown != .brutalKill }

    /// Kills a local actor. Unlike after `ActorRef.kill`, what it loses counts, so `ActorSystem.run` may throw.
    package func kill() { cell.resolved.kill() }

    /// Kills a local actor, and ends its reference. If its parent would restart it, a new actor takes its place.
    package func killAndReplace() {
        let cell = cell.resolved
        cell.header.post(.call { cell.prepareReplacement() })
        cell.kill()
    }

    /// Stops a local actor as its parent would, so that even a permanent one does not restart.
    package func stopForGood() { cell.resolved.orderEnd(isFinal: true) }

    /// Like `ActorRef.stop` with the option `OnStop.cancelHandler`.
    package func stopAtOnce() { cell.header.post(.stop) }

    /// Ends a local actor for good, without its waiting mail. Its handler and open asks may continue until `cutoff`.
    package func hurry(until cutoff: UInt64) { cell.resolved.hurry(until: cutoff) }

    package func hurry(within time: Duration) { hurry(until: cell.system.timers.deadline(after: time)) }

    /// While an actor with a bounded mailbox is paused, it receives no further message or signal, so the mailbox fills.
    /// It can still be stopped at once.
    package func setPaused(_ pauses: Bool) { cell.lane?.setPaused(pauses, for: cell) }

    /// Makes `sendWhenRoom` to this actor wait for a ticket, as for `KeyedActors`. The actor has a bounded mailbox and
    /// takes a `KeyedMessage`. `offer` then also refuses a message if the actor has ended or is finishing its mail.
    package func issueCapacityTickets() { cell.lane?.issuesTickets.store(true, ordering: .relaxed) }

    /// The messages and signals in a bounded mailbox.
    package var waitingCount: Int { cell.lane?.counts.waiting ?? 0 }

    /// Changes how many messages a bounded mailbox takes from now on. `mailbox` still reports the original number.
    ///
    /// - Returns: resumes the senders that have found free space. Call it once, outside any lock.
    package func setCapacity(_ capacity: Int) -> @Sendable () -> Void {
        guard let served = cell.lane?.setCapacity(capacity), !served.isEmpty else { return {} }
        return { for waiter in served { waiter.resume() } }
    }

    /// Keeps `marker` until a local actor has received the messages that are waiting now, or has ended.
    ///
    /// - Parameter isLast: the marker also follows the senders that wait, and `sendWhenRoom` throws from now on.
    package func keepBehindMail(_ marker: MailMarker, isLast: Bool = false) {
        let signal = MessageSignal(receive: { _ in withExtendedLifetime(marker) { false } })
        cell.resolved.deliver(signal, isLast: isLast && cell.resolved.countEndOfMail())
    }

    /// Calls `body` when a local actor has received the messages that are waiting now, or has ended. It gets the actors
    /// whose answers the actor then expects, and whether work of `Context.run` is open.
    package func afterMail(_ body: @escaping @Sendable (_ asked: [ActorHandle], _ hasWork: Bool) -> Void) {
        let open = Guarded<(asked: [ActorHandle], hasWork: Bool)>(([], false))
        let marker = MailMarker {
            let (asked, hasWork) = open.withLock { $0 }
            body(asked, hasWork)
        }
        cell.resolved.deliver { [cell = cell.resolved] _ in
            let asked = cell.sideTable?.asks.all.map { ActorHandle($0.asked.resolved) } ?? []
            let hasWork = cell.sideTable?.activities.work.all.contains { !$0.isEndless } == true
            open.withLock { $0 = (asked, hasWork) }
            return withExtendedLifetime(marker) { false }
        }
    }

    /// Calls `body` when a local actor reads its system mail.
    package func postSystemMail(_ body: @escaping @Sendable () -> Void) { cell.header.post(.call(body)) }

    /// Calls `ended` on the thread where the actor ends, after the actor's last send. Returns a closure that cancels.
    @discardableResult
    package func watch(_ ended: @escaping @Sendable (ExitReason) -> Void) -> @Sendable () -> Void {
        let watch = CallbackWatch(target: cell, callback: ended)
        watch.begin()
        return { watch.cancel() }
    }

    /// Reports a message for this actor that its caller has destroyed.
    ///
    /// - Parameter isReported: the sender gets an error, or another line of the log counts the message.
    package func recordDeadLetter(_ reason: DeadLetter.Reason, isReported: Bool = false) {
        cell.publishDeadLetter(sender: ThreadState.current.sendingIncarnation, reason, isReported: isReported)
    }

    /// The same for an actor of this system that is no longer known.
    package func recordDeadLetter(
        for recipient: @autoclosure () -> String,
        of type: Any.Type,
        _ why: ExitReason,
        isReported: Bool = false
    ) {
        cell.system.publishDeadLetter(for: recipient(), of: type, .ended(why), isReported: isReported)
    }

    package func recordLateReply() { cell.system.recordLateReply() }
}

/// Calls a closure when it is released. See `ActorHandle.keepBehindMail`.
package final class MailMarker: Sendable {
    private let released: @Sendable () -> Void

    package init(_ released: @escaping @Sendable () -> Void) { self.released = released }

    deinit { released() }
}

/// A link between a local actor and a proxy.
package struct LinkHandle: Hashable, Sendable {
    private let link: Link
    /// The end that is not the proxy. It is another proxy if a mapped reference to a remote actor was linked.
    private let local: ActorCell

    init(_ link: Link, at proxy: ActorCell) {
        self.link = link
        local = link.other(than: proxy)
    }

    /// A link that the original of `proxy` has made. It takes effect with `begin`.
    package init(from proxy: ActorHandle, to actor: ActorHandle) {
        self.init(Link(from: proxy.cell, to: actor.cell), at: proxy.cell)
    }

    package static func == (a: Self, b: Self) -> Bool { a.link === b.link && a.local === b.local }
    package func hash(into hasher: inout Hasher) { hasher.combine(ObjectIdentifier(link)) }

    package func begin() { local.header.post(.link(link)) }

    /// The remote end has unlinked.
    package func remove() { if link.end() { local.header.post(.unlink(link)) } }

    /// The remote ends have ended. All links end before the first exit, so that two links of one pair count as one.
    package static func exit(_ links: [LinkHandle], _ reason: ExitReason) {
        for ended in links.filter({ $0.link.end() }) { ended.link.deliverExit(reason, to: ended.local) }
    }
}

/// A message from another server that waits in line if it finds a bounded mailbox full.
package struct WaitingMessage: Sendable {
    private let cell: ActorCell
    private let waiter = CapacityWaiter(nil)

    /// Nil unless the mailbox is bounded.
    /// - Parameter done: called when the message is in the mailbox or is a dead letter, but not if it was withdrawn.
    package init?(for actor: ActorHandle, done: (@Sendable () -> Void)?) {
        cell = actor.cell.resolved
        if cell.lane == nil { return nil }
        waiter.onResume = done
    }

    /// Call this once, from a handler. Replies and DOWNs that the handler delivers later wait behind the message.
    package func send<Message>(_ message: consuming sending Message, to actor: ActorRef<Message>) {
        precondition(actor.cell.resolved === cell, "a waiting message was sent to another actor")
        waiter.message = actor.makeNode(message)
        cell.addOrWait(waiter)
    }

    package var receiver: ActorHandle { ActorHandle(cell) }

    /// Destroys the message and returns true, unless it has entered the mailbox.
    @discardableResult
    package func withdraw() -> Bool { cell.withdraw(waiter) }
}
