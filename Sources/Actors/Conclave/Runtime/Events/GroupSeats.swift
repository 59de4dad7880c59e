internal import Synchronization

/// The groups of one actor. It *rests* in them while it takes no mail, which looks as if it had left.
///
/// It does not really leave, because it may restart after all, and because some senders may still reach it: its keys,
/// or the others in a `FailedTree`. Any thread may use this.
final class GroupSeats: Sendable {
    private struct State {
        var observers = OrderedEntries<@Sendable () -> Void>()
        var isEnding = false
        var isResting = false
    }

    private let state = Guarded(State())
    /// SAFETY: only callers that retain the actor call `update`.
    private let actor: Unmanaged<ActorCell>

    private init(of actor: ActorCell) { self.actor = .passUnretained(actor) }

    static func of(_ actor: ActorCell) -> GroupSeats {
        let sideTable = actor.ensureSideTable()
        return sideTable.groupSeats.load() ?? sideTable.groupSeats.storeIfNil(GroupSeats(of: actor))
    }

    var isResting: Bool { state.withLock { $0.isResting } }

    /// False if no resting actor admits the calling code. That spares a group the search.
    static var mayAdmitCaller: Bool {
        if FailedTree.owner.get() != 0 { return true }
        guard let caller = ActorCell.caller else { return HandlerTask.mark.get() != nil }
        return caller.lineage.contains {
            $0.keepsKeys && $0.isMailEnding || $0.childTable?.takeUnretainedValue().failedTree != nil
        }
    }

    /// Whether the actor would receive a message from the calling code.
    var admitsCaller: Bool { !state.withLock { $0.isEnding } && !actor.takeUnretainedValue().refusesCaller }

    /// Calls `changed` after each change of `isResting`, on any thread.
    func add(_ id: ObjectIdentifier, changed: @escaping @Sendable () -> Void) {
        _ = state.withLock { $0.observers.set(changed, for: id) }
        update()
    }

    func remove(_ id: ObjectIdentifier) { _ = state.withLock { $0.observers.remove(id) } }

    /// - Parameter isEnding: only the actor itself knows this.
    func update(isEnding: Bool? = nil) {
        let observers = state.withLock { state -> OrderedEntries<@Sendable () -> Void>.All? in
            state.isEnding = isEnding ?? state.isEnding
            // Relaxed: each change of the count is followed by a call, and the lock orders those.
            let isResting = state.isEnding || actor.takeUnretainedValue().endsOfMail.load(ordering: .relaxed) != 0
            return exchange(&state.isResting, with: isResting) == isResting ? nil : state.observers.all
        }
        observers?.forEach { $0() }
    }
}

extension ActorCell {
    /// Called when the actor may have stopped taking mail, or takes it again. The caller has the scheduling right.
    @inline(__always)
    func updateGroups() {
        guard let seats = sideTable?.groupSeats.load() else { return }
        let isClosed = life.endReason != nil || incarnation.pointee.isClosed && life.phase == .running
        seats.update(isEnding: isClosed && !passesMailOn)
    }
}
