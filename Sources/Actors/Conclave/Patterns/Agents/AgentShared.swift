/// The parts of an agent that its incarnations share and that can be read from outside.
@usableFromInline
final class AgentShared<State: Sendable>: Unreflected, @unchecked Sendable {
    // SAFETY: the agent's scheduling right guards `held`, `isEndWatched` and `turn`: see `Context.call`. The others
    // have their own locks.

    let published: Published<State>
    let failure = Published<(any Error)?>(nil)
    /// Actions received during a blocking action or after a failure.
    var held: Ring<AgentAction<State>> = Ring()
    private var isEndWatched = false
    /// The number of the last blocking action, over all incarnations.
    var turn = 0

    init(_ state: State) { published = Published(state) }

    /// Avoids recursive release, because the actions may own other agents.
    deinit { ThreadState.current.release(held) { held = Ring() } }

    /// Keeps an action until the agent can run it. If the agent ends first, the action becomes a dead letter.
    func hold(_ action: consuming AgentAction<State>, for agent: ActorCell) {
        if !isEndWatched {
            isEndWatched = true
            // It comes first, so that monitors are notified after the held actions are gone.
            CallbackWatch(target: agent, comesFirst: true) { self.discardHeld(of: agent, $0) }.begin()
        }
        held.append(action)
    }

    private func discardHeld(of agent: ActorCell, _ reason: ExitReason) {
        ThreadState.current.withAskFailure(.afterEnd(reason)) {
            while held.popFirst() != nil { agent.publishDeadLetter(sender: nil, .ended(reason)) }
        }
    }
}

/// A value that one thread at a time sets and any thread reads.
final class Published<Value: Sendable>: @unchecked Sendable {
    // SAFETY: `current` is only accessed under `lock`.
    private let lock = SpinLock()
    /// Nil in `deinit` only.
    private var current: Value?

    init(_ value: Value) { current = value }

    /// Avoids recursive release, because an agent's state may own other agents.
    deinit { ThreadState.current.release(current as Any) { current = nil } }

    var value: Value { lock.withLock { current.unsafelyUnwrapped } }

    func publish(_ value: Value) {
        var previous: Value? = value
        let thread = ThreadState.current
        lock.lock()
        // Checked under the lock, so that a thread that is cut off cannot overwrite the next incarnation's value.
        if !thread.isDiscarding { swap(&current, &previous) }
        lock.unlock()
        // The previous value is destroyed here, outside the lock: its `deinit` may run any code.
    }
}
