/// A closed actor whose `receive` and hooks may await.
///
/// It is **not re-entrant**: while a handler awaits, this actor's messages wait. Stops, kills, monitors and the ends of
/// children are handled meanwhile. Handlers and their child tasks run on the system's workers, one at a time.
///
/// - A stop cancels the handler's task and waits until it returns or the actor is killed. See also `OnStop`.
/// - A kill cancels the task and does not wait. A handler that ignores the cancellation continues without effect: what
///   it sends becomes dead letters, and its context starts nothing.
/// - A handler that throws because it was cancelled does not turn a stop into a failure.
///
/// Declare each hook once, with or without `async`. If a type has both forms, only the synchronous one runs.
public protocol AsyncBehavior: ActorBehavior, SendableMetatype {
    /// The messages that this actor takes.
    associatedtype Message

    /// The form of `started` that may await. Messages wait until it returns, and a stop treats it like a handler.
    ///
    /// It begins on the thread that spawns or restarts the actor. `spawn` returns when it first suspends, and never
    /// throws its error. An error fails the actor as in a handler, except that `stopping` does not run.
    mutating func started(_ context: borrowing Context<Message>) async throws

    /// The form of `stopping` that may await and throw. The actor ends or restarts only after it has returned.
    ///
    /// Its task is cancelled only by a kill or by the `shutdown` timeout. An error is reported as a failure, and
    /// becomes the exit reason unless the actor has already failed.
    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) async throws

    /// Handles one message before the next is received, failing the actor with `ExitReason.failed` if it throws.
    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async throws

    /// Runs when the mailbox is empty or the batch limit is reached, so that the actor can flush buffered work.
    mutating func batchEnded(_ context: borrowing Context<Message>) async throws
}

extension AsyncBehavior {
    /// Does nothing.
    @inlinable public mutating func batchEnded(_ context: borrowing Context<Message>) async throws {}
}
