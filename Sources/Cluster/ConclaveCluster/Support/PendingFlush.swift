import Conclave

/// Keeps at most one flush message in an actor's own mailbox. The messages that wait before it share one flush.
struct PendingFlush {
    private var isRequested = false

    /// Sends `flush` to the actor itself, unless an earlier one still waits.
    mutating func request<Message: Sendable>(_ flush: Message, _ context: borrowing Context<Message>) {
        guard !isRequested else { return }
        isRequested = true
        context.myself.send(flush)
    }

    /// Call this when the flush message arrives.
    mutating func arrived() { isRequested = false }
}
