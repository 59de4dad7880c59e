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
        guard let record = mapping?.keyed?.record else { return resolved }
        if let actor = record.runningActor { return actor }
        system.keyWatches.end(record.key)
        return nil
    }
}

/// What the subscriptions and memberships of one key share.
final class KeyRecord: Sendable {
    /// Travels with an event that goes through the parent.
    final class Transit: Sendable {
        private let record: KeyRecord

        init(_ record: KeyRecord) {
            self.record = record
            record.state.withLock { $0.transitCount += 1 }
        }

        deinit { record.state.withLock { $0.transitCount -= 1 } }
    }

    let key: KeyID
    /// `actor` is the latest one that has started.
    fileprivate let state: Guarded<(actor: ActorCell, transitCount: Int)>

    fileprivate init(_ key: KeyID, actor: ActorCell) {
        self.key = key
        state = Guarded((actor, 0))
    }

    var runningActor: ActorCell? {
        let actor = state.withLock { $0.actor }
        return actor.isKnownToHaveEnded ? nil : actor
    }

    /// The actor that may get an event directly. Nil while that would overtake one that is on its way by key.
    var directActor: ActorCell? {
        let (actor, transitCount) = state.withLock { $0 }
        return transitCount > 0 || actor.isKnownToHaveEnded ? nil : actor
    }
}

/// Waits until a key's parent ends, or until the program stops an actor of that key.
final class KeyWatch: Watch, @unchecked Sendable {
    // SAFETY: constant or atomic.
    let key: KeyID
    private let ended: @Sendable () -> Void
    /// Relaxed: the lock that `ended` takes orders it with the insertion before `begin`.
    private let hasFired = Atomic(false)

    init(_ key: KeyID, under parent: ActorCell, _ ended: @escaping @Sendable () -> Void) {
        self.key = key
        self.ended = ended
        super.init(target: parent, comesFirst: true)
    }

    override func begin() { if hasFired.load(ordering: .relaxed) { ended() } else { super.begin() } }

    override func cancel() {
        super.cancel()
        target.system.keyWatches.remove(self)
    }

    override func deliverDown(_ reason: ExitReason) {
        guard isActive else { return }
        hasFired.store(true, ordering: .relaxed)
        ended()
        cancel()
    }
}

/// The keys of a system that have a subscription or a membership.
final class KeyWatches: Sendable {
    private struct Entry {
        let record: KeyRecord
        var watches = OrderedEntries<KeyWatch>()
    }

    private let entries = Guarded<[KeyID: Entry]>([:])
    /// Spares other programs the lock. Relaxed: the key's actor sets it, and its parent starts the next one after its
    /// end. If another thread subscribes an actor that is ending, the subscription may outlast it.
    private let isUsed = Atomic(false)

    /// Called when a new actor of a key starts. It has got the mail of its predecessor by then.
    func recordStart(of cell: ActorCell) {
        guard isUsed.load(ordering: .relaxed), let key = cell.keyID else { return }
        // The earlier actor is released outside of the lock.
        _ = entries.withLock { $0[key]?.record }?.state.withLock { exchange(&$0.actor, with: cell) }
    }

    /// Called when the actor of a key ends. Only its own or the program's stop ends the key's watches.
    func recordEnd(of cell: ActorCell, _ reason: ExitReason) {
        guard isUsed.load(ordering: .relaxed), reason.isNormal, !cell.life.isEndOrdered, let key = cell.keyID else {
            return
        }
        end(key)
    }

    /// Call it before the watch that this one replaces is cancelled, so that the key keeps its record.
    func add(_ watch: KeyWatch, of actor: ActorCell) -> KeyRecord {
        isUsed.store(true, ordering: .relaxed)
        let first = Entry(record: KeyRecord(watch.key, actor: actor))
        return entries.withLock { entries in
            _ = entries[watch.key, default: first].watches.set(watch, for: ObjectIdentifier(watch))
            return entries[watch.key, default: first].record
        }
    }

    fileprivate func remove(_ watch: KeyWatch) {
        _ = entries.withLock { entries -> Entry? in
            _ = entries[watch.key]?.watches.remove(ObjectIdentifier(watch))
            return entries[watch.key]?.watches.count == 0 ? entries.removeValue(forKey: watch.key) : nil
        }
    }

    fileprivate func end(_ key: KeyID) {
        guard let entry = entries.withLock({ $0.removeValue(forKey: key) }) else { return }
        for watch in entry.watches.all { watch.deliverDown(.normal) }
    }
}
