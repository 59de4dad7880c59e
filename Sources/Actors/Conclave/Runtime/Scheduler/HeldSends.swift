/// What an action sends to agents, held until it succeeds. One thread at a time uses it.
@usableFromInline
final class HeldSends {
    private var sends: [() -> Void] = [] { didSet { isEmpty = sends.isEmpty } }
    /// Skips exclusivity checks, because the flag is read after every action and only one thread uses it.
    @exclusivity(unchecked) @usableFromInline private(set) var isEmpty = true

    @usableFromInline
    func hold(_ send: @escaping () -> Void) { sends.append(send) }

    @usableFromInline
    func release() {
        for send in exchange(&sends, with: []) { send() }
    }

    /// Runs an action on a copy of `state`, and returns that copy. If the action throws, its sends are discarded.
    func attempt<State>(on state: State, _ action: (inout State) throws -> Void) throws -> State {
        var attempted = state
        let thread = ThreadState.current
        let before = thread.pointee.sends.held
        thread.pointee.sends.held = .passUnretained(self)
        defer { thread.pointee.sends.held = before }
        do { try action(&attempted) } catch {
            thread.pointee.sends.held = before
            sends = []
            throw error
        }
        return attempted
    }
}

/// What changes the fate of one thread's sends.
@usableFromInline
struct SendHandling {
    /// Holds the messages that the current agent action sends to agents. Not retained: the agent's actor owns it.
    @usableFromInline var held: Unmanaged<HeldSends>?
    /// The thread is delivering an event to its subscribers.
    @usableFromInline var isPublishing = false
}
