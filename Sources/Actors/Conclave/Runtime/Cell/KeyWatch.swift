// The subscriptions and memberships of a key of `KeyedActors`, which outlast the actors that run for it.

internal import Synchronization

/// A key, whichever actor runs for it.
struct KeyID: Hashable, @unchecked Sendable {
    // SAFETY: the key's own type is `Sendable`.

    /// The users of this value retain that actor, so its identifier is not reused.
    let parent: ObjectIdentifier
    let key: AnyHashable
}

extension ActorCell {
    /// Nil unless this is the actor of a key. Any thread may read it.
    var keyID: KeyID? {
        guard header.pointee.keyedRole == .key, let parent, let key = lane?.delegate?.anyKey else { return nil }
        return KeyID(parent: ObjectIdentifier(parent), key: key)
    }

    /// The actor of one of this actor's keys, if its code is calling.
    var callingKey: ActorCell? { ActorCell.caller.flatMap { $0.parent === self && $0.keyID != nil ? $0 : nil } }

    /// The key that a message to this actor is for, if any.
    func addressee(of message: some Any) -> KeyID? {
        (message as? any ForwardedMessage)?.addressedKey.map { KeyID(parent: ObjectIdentifier(self), key: $0) }
    }

    /// The actor that a stop or a kill of this reference concerns. For a key without an actor, it returns nil, and
    /// ends the key's subscriptions and memberships.
    func resolveForStop() -> ActorCell? {
        guard let key = mapping?.keyed?.key else { return resolved }
        if let actor = system.keyWatches.runningActor(of: key) { return actor }
        system.keyWatches.end(key)
        return nil
    }
}

/// How a topic or a group reaches a reference, and learns of its end.
struct Membership<Message>: Sendable {
    let actor: ActorRef<Message>
    /// Where messages go: to `actor`, or else by key.
    let route: ActorRef<Message>

    /// If `actor` is the actor of a key, or a mapping that it has made of itself, the membership belongs to that key.
    init(_ actor: ActorRef<Message>) {
        self.actor = actor
        let cell = actor.cell.resolved
        guard let key = cell.keyID, let parent = cell.parent, let delegate = cell.lane?.delegate,
            actor.cell === cell || actor.cell.mapping?.maker?.cell === cell
        else {
            route = actor
            return
        }
        let mapping = Mapping(to: parent, keyed: (key, actor.cell)) { message, wait, _ in
            actor.cell.convert(message, wait) { delegate.makeNodeByKey($0, for: parent, awaitedBy: $1) }
        }
        route = ActorRef(parent.makeStandIn(for: Message.self, cell.label, mapping: mapping))
    }

    var key: KeyID? { route == actor ? nil : route.cell.mapping?.keyed?.key }

    /// The reference to show to the program: that of a running actor if possible, because programs compare them.
    var reference: ActorRef<Message> {
        guard let key, actor.cell.isKnownToHaveEnded else { return actor }
        guard actor.cell.mapping == nil, let running = actor.cell.system.keyWatches.runningActor(of: key) else {
            return route
        }
        return ActorRef(running)
    }

    /// Makes a watch that calls `ended` when the membership is over. The caller begins it.
    func makeWatch(ended: @escaping @Sendable () -> Void) -> Watch {
        guard let key else { return CallbackWatch(target: actor.cell, comesFirst: true) { _ in ended() } }
        return KeyWatch(key, of: actor.cell.resolved, under: route.cell.resolved, ended)
    }
}

/// Waits until a key's parent ends, or until the program stops an actor of that key.
private final class KeyWatch: Watch, @unchecked Sendable {
    // SAFETY: constant.
    let key: KeyID
    let actor: ActorCell
    private let ended: @Sendable () -> Void

    init(_ key: KeyID, of actor: ActorCell, under parent: ActorCell, _ ended: @escaping @Sendable () -> Void) {
        self.key = key
        self.actor = actor
        self.ended = ended
        super.init(target: parent, comesFirst: true)
    }

    override func begin() {
        target.system.keyWatches.add(self)
        // A `cancel` that found no entry has taken the table's lock before, so its flag is visible.
        if isActive { super.begin() } else { target.system.keyWatches.remove(self) }
    }

    override func cancel() {
        super.cancel()
        target.system.keyWatches.remove(self)
    }

    override func deliverDown(_ reason: ExitReason) {
        if isActive { ended() }
        cancel()
    }
}

/// The keys of a system that have a subscription or a membership.
final class KeyWatches: Sendable {
    private struct Record {
        /// The key's latest actor.
        var actor: ActorCell
        var watches = OrderedEntries<KeyWatch>()
    }

    private let records = Guarded<[KeyID: Record]>([:])
    /// Spares other programs the lock. Relaxed: the key's actor sets it, and its parent starts the next one after its
    /// end. If another thread subscribes an actor that is ending, the subscription may outlast it.
    private let isUsed = Atomic(false)

    /// Called before a new actor of a key starts.
    func recordActor(_ cell: ActorCell) {
        guard isUsed.load(ordering: .relaxed), let key = cell.keyID else { return }
        // The earlier actor is released outside of the lock.
        _ = records.withLock { records in
            records.index(forKey: key).map { exchange(&records.values[$0].actor, with: cell) }
        }
    }

    /// Called when the actor of a key ends. Only its own or the program's stop ends the key's watches.
    func recordEnd(of cell: ActorCell, _ reason: ExitReason) {
        guard isUsed.load(ordering: .relaxed), reason.isNormal, !cell.life.isEndOrdered, let key = cell.keyID else {
            return
        }
        end(key)
    }

    fileprivate func runningActor(of key: KeyID) -> ActorCell? {
        records.withLock { $0[key]?.actor }.flatMap { $0.isKnownToHaveEnded ? nil : $0 }
    }

    fileprivate func end(_ key: KeyID) {
        guard let record = records.withLock({ $0.removeValue(forKey: key) }) else { return }
        for watch in record.watches.all { watch.deliverDown(.normal) }
    }

    fileprivate func add(_ watch: KeyWatch) {
        isUsed.store(true, ordering: .relaxed)
        _ = records.withLock {
            $0[watch.key, default: Record(actor: watch.actor)].watches.set(watch, for: .init(watch))
        }
    }

    fileprivate func remove(_ watch: KeyWatch) {
        _ = records.withLock { records -> Record? in
            _ = records[watch.key]?.watches.remove(ObjectIdentifier(watch))
            return records[watch.key]?.watches.count == 0 ? records.removeValue(forKey: watch.key) : nil
        }
    }
}
