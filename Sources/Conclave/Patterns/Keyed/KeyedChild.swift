internal import Synchronization

/// One actor of `KeyedActors`, as its parent sees it.
///
/// An actor closes its bounded mailbox before it calls `actorEnded`, and makes dead letters after that. So each message
/// is received, or taken out of the mailbox by `actorEnded`, or refused by the closed mailbox.
final class KeyedChild<Key: Hashable & Sendable, ChildMessage>: MailboxKeeper, @unchecked Sendable {
    // SAFETY: `key` is constant. The actor writes `unreceived` once, and the parent reads it after the news of the
    // actor's end or after all its children are gone. Only the actor uses `baggage`, and only the parent the
    // other variables.

    /// Where the child is in `KeyedSchedule`.
    var stage = KeyedStage.waitsForPlace
    var inquiry = KeyedInquiry.none
    let key: Key
    /// When the child last got a message or declined to stop, in nanoseconds.
    var lastUse: UInt64 = 0
    /// Nil after `takeLeftovers`, which so ends the reference cycle with the mailbox.
    var cell: ActorCell?
    private var unreceived: [KeyedParcel] = []
    /// Messages that found the mailbox closed.
    private var refused: [KeyedParcel] = []
    /// That of the first message.
    private var baggage: Baggage?

    init(_ key: Key, _ baggage: Baggage?) {
        self.key = key
        self.baggage = baggage
    }

    // MARK: Called by the actor

    override var name: String { "\(key)" }

    override func takeBaggage() -> Baggage? { baggage.take() }

    override func startReturned(in cell: ActorCell) { tell(.started, from: cell) }

    override func actorEnded(_ cell: ActorCell) {
        var waiting = cell.bounded.takeMessages()
        while let node = waiting {
            // Relaxed: the nodes were linked under the lane's lock.
            waiting = NodePointer(bitPattern: node.pointee.next.exchange(0, ordering: .relaxed))
            unreceived.append(KeyedParcel(node: node, mustNotBeDropped: true))
        }
        tell(.ended, from: cell)
    }

    /// Sends a signal, because the parent's mailbox may be full.
    func tell(_ news: KeyedNews, from cell: ActorCell) {
        cell.parent?.deliver(MessageSignal(KeyedMessage<Key, ChildMessage>(request: .news(news, self))))
    }

    // MARK: Called by the parent

    func send(_ parcel: KeyedParcel) {
        guard let cell else { preconditionFailure("a message for \(key) went to a forgotten actor") }
        if parcel.node.dropIfInCycle(at: cell) { return }
        let lane = cell.bounded
        guard parcel.mustNotBeDropped || lane.overflow == .suspendSender else {
            if cell.sendUnlessEnded(parcel.node) != nil { refused.append(parcel) }
            return
        }
        let waiter = RoomWaiter(parcel.node)
        waiter.isSenderRunning = true
        waiter.ticket = parcel.ticket
        switch lane.addOrWait(waiter, for: cell) {
        case .waits: cell.publishOverflow()
        case .decided(.ended): refused.append(parcel)
        case .decided(.displaced(let oldest)): cell.refuse(oldest, sender: nil, .mailboxFull(.dropOldest))
        case .decided, .withdrawn: break
        }
    }

    /// Acquiring: see `ActorCell.terminate`.
    var hasEnded: Bool { cell?.hasEnded.load(ordering: .acquiring) == true }

    var hasLeftovers: Bool { !unreceived.isEmpty || !refused.isEmpty }

    /// The baggage of the oldest message that the ended actor did not receive.
    var leftoverBaggage: Baggage? {
        guard let node = (unreceived.first ?? refused.first)?.node, node.pointee.hasEnvelope else { return nil }
        return node.envelope.pointee.baggage
    }

    /// Returns the messages that the ended actor did not receive, oldest first, and forgets the actor.
    func takeLeftovers() -> [KeyedParcel] {
        defer { (unreceived, refused, cell) = ([], [], nil) }
        return unreceived + refused
    }

    /// Turns those messages into dead letters, fails their asks, and forgets the actor. Returns their number.
    @discardableResult
    func discardLeftovers() -> Int {
        guard let cell else { return 0 }
        let parcels = takeLeftovers()
        for parcel in parcels { discard(parcel, for: cell) }
        return parcels.count
    }

    /// Turns the oldest of those messages into a dead letter, and fails its ask.
    func discardOldestLeftover() {
        guard let cell, hasLeftovers else { return }
        discard(unreceived.isEmpty ? refused.removeFirst() : unreceived.removeFirst(), for: cell)
    }

    private func discard(_ parcel: KeyedParcel, for cell: ActorCell) {
        let (reason, thread) = (cell.exitReason ?? .noProcess, ThreadState.current)
        thread.withAskFailure(.stopped(by: reason)) { cell.discard(parcel.node, nil, .ended(reason)) }
        NodePool.free(parcel.node, thread)
    }

    /// Whether the actor runs or has mail. Relaxed: only a hint, because the actor checks again before it stops.
    var seemsActive: Bool { cell?.tail.load(ordering: .relaxed) != CellHeader.idle }
}

/// A message on its way to a keyed actor.
struct KeyedParcel {
    let node: NodePointer
    /// The message waits for room in a full mailbox, whatever the overflow rule.
    var mustNotBeDropped = false
    var ticket: RoomTicket?
}

/// A question of the parent, which the actor answers after the messages before it.
final class KeyedQuestion<Key: Hashable & Sendable, Child: ActorBehavior>: Signal {
    private let child: KeyedChild<Key, Child.Message>
    private let cell: ActorCell
    private let stops: Bool

    /// - Parameter stops: the actor ends, unless it has or expects more work. If false, it only answers.
    init(_ child: KeyedChild<Key, Child.Message>, _ cell: ActorCell, stops: Bool) {
        self.child = child
        self.cell = cell
        self.stops = stops
    }

    override func makeMessage(at destination: UnsafeMutableRawPointer) -> Bool {
        if !stops {
            child.tell(.caughtUp, from: cell)
        } else if isBusy {
            child.tell(.declined, from: cell)
        } else {
            cell.orderEnd(isFinal: true)
        }
        return false
    }

    private var isBusy: Bool {
        // SAFETY: the behaviour exists and no handler runs while its actor receives a signal.
        cell.relations?.isBusy == true || !cell.bounded.isQuiet
            || holdsAwaitedReply(cell.incarnation.behavior(Child.self).pointee)
    }
}
