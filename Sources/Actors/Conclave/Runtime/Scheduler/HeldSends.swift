/// What an action sends to agents, held until it succeeds. Only used by the thread that runs the action.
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

    /// Runs an action. If it throws, `state` is unchanged and nothing is sent.
    func attempt<State>(_ action: (inout State) throws -> Void, on state: inout State) throws {
        var attempted = state
        let thread = ThreadState.current
        let before = thread.pointee.sends.held
        thread.pointee.sends.held = .passUnretained(self)
        defer { thread.pointee.sends.held = before }
        do { try action(&attempted) } catch {
            sends = []
            throw error
        }
        thread.pointee.sends.held = before
        state = attempted
        release()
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
