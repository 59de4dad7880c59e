/// The state of one incarnation of an agent, and the copy of it that readers get.
///
/// A copy shares the state's storage, so the next action must duplicate that storage. Without `copiesEachBatch`, the
/// store therefore makes a copy only when the state is read, or when the agent's timer asks for one. An action that
/// hangs keeps its store, and the next incarnation has another.
@usableFromInline
final class AgentStore<State: Sendable>: @unchecked Sendable {
    // SAFETY: `lock` guards the private variables. Only the agent changes `live`. Others read it under the lock, and
    // only in the phase `changed`, in which the agent changes it only under the lock. The rest belongs to the agent.

    private enum Phase {
        /// Readers take `copy`.
        case copied
        /// `live` is newer than `copy`, and no action runs.
        case changed
        /// `live` is newer than `copy`, and an action is changing it.
        case changing
    }

    /// Holds the running action's sends to agents.
    @usableFromInline let sends = HeldSends()
    /// The phase then stays `copied`, so actions need no lock.
    @usableFromInline let copiesEachBatch: Bool
    private let lock = SpinLock()
    @exclusivity(unchecked) private var phase = Phase.copied
    /// A reader has got an outdated copy during the running action.
    @exclusivity(unchecked) private var isCopyWanted = false
    /// Both are nil in `deinit` only.
    @exclusivity(unchecked) @usableFromInline var live: State?
    @exclusivity(unchecked) private var copy: State?

    init(_ state: State, copiesEachBatch: Bool) {
        live = state
        copy = state
        // A state without references has no storage to duplicate.
        self.copiesEachBatch = copiesEachBatch || _isPOD(State.self)
    }

    /// Avoids recursive release, because an agent's state may own other agents.
    deinit {
        ThreadState.current.release((live, copy)) {
            live = nil
            copy = nil
        }
    }

    // MARK: The agent

    var state: State { live.unsafelyUnwrapped }

    var isCopyOutdated: Bool { lock.withLock { phase != .copied } }

    /// Runs an action on the state itself, and then releases its sends. The action may throw only by its type.
    @inlinable @inline(__always)
    func change(_ action: (inout State) throws -> Void) rethrows {
        if !copiesEachBatch { beginChange() }
        let thread = ThreadState.current
        let before = thread.pointee.sends.held
        thread.pointee.sends.held = .passUnretained(sends)
        try action(&live!)
        thread.pointee.sends.held = before
        if !copiesEachBatch { endChange() }
        if !sends.isEmpty { releaseSends() }
    }

    @usableFromInline
    func beginChange() {
        lock.lock()
        if case .changed = phase { phase = .changing }
        lock.unlock()
    }

    @usableFromInline
    func endChange() {
        let thread = ThreadState.current
        lock.lock()
        // No reader must see what an abandoned action has done.
        if !thread.isDiscarding { phase = .changed }
        let mustPublish = isCopyWanted
        lock.unlock()
        if mustPublish { publish() }
    }

    @usableFromInline
    func releaseSends() {
        if copiesEachBatch { publish() }
        sends.release()
    }

    /// Copies the state for readers, after replacing it with `new`.
    func publish(_ new: State? = nil) {
        let thread = ThreadState.current
        var replaced = new
        lock.lock()
        guard !thread.isDiscarding else { return lock.unlock() }
        if replaced != nil { swap(&live, &replaced) }
        let old = renewCopy()
        lock.unlock()
        withExtendedLifetime((replaced, old)) {}
    }

    /// The caller holds the lock, and releases the old copy after it: its `deinit` may run any code.
    private func renewCopy() -> State? {
        phase = .copied
        isCopyWanted = false
        return exchange(&copy, with: live)
    }

    // MARK: Readers

    var lastCopy: State { lock.withLock { copy.unsafelyUnwrapped } }

    var snapshot: State {
        lock.lock()
        if case .changing = phase { isCopyWanted = true }
        let old = phase == .changed ? renewCopy() : nil
        let state = copy.unsafelyUnwrapped
        lock.unlock()
        withExtendedLifetime(old) {}
        return state
    }
}
