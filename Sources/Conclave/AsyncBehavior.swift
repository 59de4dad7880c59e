/// A closed actor whose `receive` may await.
///
/// It is **not re-entrant**: while a handler awaits, this actor's messages wait. Stops, kills, monitors and the ends of
/// children are handled meanwhile. Handlers and their child tasks run on the system's workers, one at a time.
///
/// - A stop cancels the handler's task and waits until it returns or the actor is killed. See also `OnStop`.
/// - A kill cancels the task and does not wait. A handler that ignores the cancellation continues without effect: what
///   it sends becomes dead letters, and its context starts nothing.
/// - A handler that throws because it was cancelled does not turn a stop into a failure.
public protocol AsyncBehavior: ActorBehavior, SendableMetatype {
    /// The messages that this actor takes.
    associatedtype Message

    /// Handles one message before the next is received, failing the actor with `ExitReason.failed` if it throws.
    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async throws

    /// Runs when the mailbox is empty or the batch limit is reached, so that the actor can flush buffered work.
    mutating func batchEnded(_ context: borrowing Context<Message>) async throws
}

extension AsyncBehavior {
    /// Does nothing.
    @inlinable public mutating func batchEnded(_ context: borrowing Context<Message>) async throws {}
}
