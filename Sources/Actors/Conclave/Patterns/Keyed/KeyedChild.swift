internal import Synchronization

/// One actor of `KeyedActors`, as its parent sees it.
///
/// An actor closes its bounded mailbox before it calls `actorEnded`, and makes dead letters after that. So each message
/// is received, or taken out of the mailbox by `actorEnded`, or refused by the closed mailbox.
@usableFromInline
class KeyedChild: ReplyHolder, @unchecked Sendable {
    // SAFETY: the actor writes `backlog` and `hasMissedDeadline` when it ends. The parent reads them after the event
    // of that end, or after all its children are gone. The parent sets `baggage` before the actor starts.
    // Only the parent uses the other variables. No access runs other code, so none needs an exclusivity check.

    /// Where the child is in `KeyedSchedule`.
    final var stage = KeyedStage.waitsForPlace
    @exclusivity(unchecked) final var inquiry = KeyedInquiry.none
    /// The child runs beyond the limit: see `KeyedSchedule.recordDemand`.
    final var isGuest = false
    /// The actor was killed after its parent's order to stop.
    private var hasMissedDeadline = false
    /// While the parent ends: how many more actors may start for this key's mail. See `KeyedActors.startSuccessors`.
    final var successorsLeft = UInt32.max
    /// When the child last got a message or declined to stop, in nanoseconds.
    @exclusivity(unchecked) final var lastUse: UInt64 = 0
    /// Nil after the leftovers are gone, which ends the reference cycle with the mailbox.
    @exclusivity(unchecked) final var cell: ActorCell?
    /// Nil until an actor of this key ends with mail.
    private(set) var backlog: KeyedBacklog?
    /// Messages that found the mailbox closed.
    private(set) var refused: [KeyedParcel] = []
    /// The baggage of the first message.
    private var baggage: Baggage?

    init(_ baggage: Baggage?, in system: ActorSystem, isUnderLimit: Bool) {
        self.baggage = baggage
        super.init(in: system, isUnderLimit: isUnderLimit)
    }

    // MARK: Called by the actor

    override func takeBaggage() -> Baggage? { baggage.take() }

    override func startReturned(in cell: ActorCell) {
        super.startReturned(in: cell)
        tell(.started, from: cell)
    }

    override func actorEnded(_ cell: ActorCell) {
        let (left, added) = cell.bounded.takeBacklog(after: cell.exitReason ?? .noProcess)
        if backlog == nil, !added.isEmpty { backlog = KeyedBacklog() }
        backlog?.keep(left, added: added, of: cell)
        if case .killed = cell.exitReason { hasMissedDeadline = cell.life.isEndOrdered }
        tell(.ended, from: cell)
    }

    func tell(_ event: KeyedChildEvent, from cell: ActorCell) { fatalError("KeyedChild.tell is abstract") }

    // MARK: Called by the parent

    @usableFromInline
    final var actor: ActorCell {
        guard let cell else { preconditionFailure("a message for \(name) went to a forgotten actor") }
        return cell
    }

    @usableFromInline
    final func send(_ node: NodePointer, ticket: CapacityTicket?) {
        send(KeyedParcel(node: node, ticket: ticket))
    }

    final func send(_ parcel: KeyedParcel) {
        let cell = actor
        if parcel.node.dropIfInCycle(at: cell) { return }
        let lane = cell.bounded
        guard parcel.ticket != nil || lane.overflow == .suspendSender else {
            if cell.sendUnlessEnded(parcel.node) != nil { refused.append(parcel) }
            return
        }
        let waiter = CapacityWaiter(parcel.node)
        waiter.isSenderRunning = true
        waiter.ticket = parcel.ticket
        switch lane.addOrWait(waiter, for: cell) {
        case .waits: cell.publishOverflow()
        case .decided(.ended): refused.append(parcel)
        case .decided(.displaced(let oldest)):
            cell.refuse(oldest, sender: nil, .mailboxFull(.dropOldest))
            waiter.resume()
        case .decided: waiter.resume()
        case .withdrawn: preconditionFailure("a forwarded message was withdrawn")
        }
    }

    /// Sends a question, which the actor answers after the messages before it.
    ///
    /// - Parameter stops: the actor ends, unless it has or expects more work. If false, it only answers.
    final func question(stops: Bool) {
        guard let cell else { return }
        cell.deliver { [self] _ in
            if !stops {
                tell(.caughtUp, from: cell)
            } else if cell.sideTable?.isBusy == true || !cell.bounded.isQuiet || isAsked {
                tell(.declined, from: cell)
            } else if mayHoldLooseReply {
                tell(.mayHoldReply, from: cell)
            } else {
                cell.orderEnd(isFinal: true)
            }
            return false
        }
    }

    /// Acquiring: see `ActorCell.terminate`.
    var hasEnded: Bool { cell?.hasEnded.load(ordering: .acquiring) == true }

    var hasLeftovers: Bool { leftoverCount > 0 }

    private var leftoverCount: Int { (backlog?.count ?? 0) + refused.count }

    /// Whether the ended actor left messages that it would have received before its parent's order to stop.
    ///
    /// False if it has missed that order's deadline. The order to stop as idle is an earlier one, and does not count.
    var hasEndedEarly: Bool { hasLeftovers && !hasFinishedMail && (!hasMissedDeadline || inquiry == .stopping) }

    /// Passes the leftovers to the actor that `spawn` makes with this delegate. It starts with the order to stop.
    func startSuccessor(_ spawn: () throws -> ActorCell) {
        chargeFailedStart()
        mayStart.store(false, ordering: .relaxed)  // relaxed: no actor has this delegate now
        guard hasLeftovers, let next = try? spawn() else { return }
        successorsLeft = min(successorsLeft, UInt32(clamping: leftoverCount)) - 1
        baggage = leftoverBaggage
        inquiry = .none
        hasMissedDeadline = false
        cell = next
        resendLeftovers()
    }

    /// Takes over the messages that an ended actor did not receive, and their asks. `ended` forgets its actor.
    func succeed(_ ended: KeyedChild) {
        inheritAsks(of: ended)
        backlog = ended.backlog.take()
        refused = exchange(&ended.refused, with: [])
        ended.cell = nil
        resendLeftovers()
    }

    private func resendLeftovers() {
        backlog?.pass(to: actor)
        for parcel in exchange(&refused, with: []) { send(parcel) }
    }

    /// The baggage of the oldest message that the ended actor did not receive.
    var leftoverBaggage: Baggage? {
        guard let node = backlog?.oldest ?? refused.first?.node, node.pointee.hasEnvelope else { return nil }
        return node.envelope.pointee.baggage
    }

    /// Turns the leftovers into dead letters, fails their asks, and forgets the actor. Returns their number.
    @discardableResult
    func discardLeftovers() -> Int {
        guard let cell = cell.take() else { return 0 }
        let count = leftoverCount
        while let parcel = backlog?.takeOldest() { discard(parcel, for: cell) }
        for parcel in exchange(&refused, with: []) { discard(parcel, for: cell) }
        return count
    }

    /// Turns the oldest of those messages into a dead letter, if the actor has received none. Otherwise a start that
    /// always fails would be repeated for ever.
    func chargeFailedStart() {
        guard let cell, hasLeftovers, !cell.bounded.hasDelivered else { return }
        discard(backlog?.takeOldest() ?? refused.removeFirst(), for: cell)
    }

    private func discard(_ parcel: KeyedParcel, for cell: ActorCell) {
        let reason = cell.exitReason ?? .noProcess
        let thread = ThreadState.current
        thread.withAskFailure(.stopped(by: reason)) { cell.discard(parcel.node, nil, .ended(reason)) }
        NodePool.free(parcel.node, thread)
        parcel.ticket?.fail(SendError.ended(reason))
    }

    /// Whether the actor runs or has mail. Relaxed: only a hint, because the actor checks again before it stops.
    var seemsActive: Bool { cell?.tail.load(ordering: .relaxed) != CellHeader.idle }
}

/// A child with its key. Only this part is generic, because code that is not specialised is several times slower.
final class KeyedEntry<Key: Hashable & Sendable, ChildMessage>: KeyedChild, @unchecked Sendable {
    // SAFETY: constant.
    let key: Key

    init(_ key: Key, _ baggage: Baggage?, in system: ActorSystem, isUnderLimit: Bool) {
        self.key = key
        super.init(baggage, in: system, isUnderLimit: isUnderLimit)
    }

    override var name: String { "\(key)" }

    /// Sends a signal, because the parent's mailbox may be full.
    override func tell(_ event: KeyedChildEvent, from cell: ActorCell) {
        cell.parent?.deliver(MessageSignal(KeyedMessage<Key, ChildMessage>(request: .childEvent(event, key, self))))
    }
}
