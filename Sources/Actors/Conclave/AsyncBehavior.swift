/// A closed actor whose `receive` and hooks may await.
///
/// ```swift
/// struct Totals: AsyncBehavior {
///     enum Message { case sum([ActorRef<Account.Message>], Reply<Int>) }
///
///     mutating func receive(_ message: Message, _ context: borrowing Context<Message>) async throws {
///         switch message {
///         case .sum(let accounts, let reply):
///             var sum = 0
///             for account in accounts { sum += try await account.ask { .balance($0) } }
///             reply(sum)
///         }
///     }
/// }
/// ```
///
/// It is **not re-entrant**: while a handler awaits, this actor's messages wait. Stops, kills, monitors and the ends of
/// children are handled meanwhile. Handlers and their child tasks run on the system's workers, one at a time.
/// <doc:Blocking> says how a handler runs work in parallel.
///
/// - A stop waits for the handler, and cancels its task after the `shutdown` time. See also `OnStop`.
/// - A kill cancels the task and does not wait. A handler that ignores the cancellation continues without effect: what
///   it sends becomes dead letters, and its context starts nothing.
/// - A handler that throws after it was cancelled does not turn a stop into a failure, whatever its error.
///
/// You may declare `started` and `stopping` as `async throws`:
///
/// - Messages wait until `started` returns, and a stop treats it like a handler. It begins on the thread that spawns or
///   restarts the actor. `spawn` returns when it first suspends, and never throws its error. An error fails the actor
///   as in a handler, except that `stopping` does not run.
/// - The actor ends or restarts only after `stopping` has returned. Its task is cancelled only by a kill or by the
///   `shutdown` timeout. An error is reported as a failure, and becomes the exit reason unless the actor has failed.
/// - Declare each hook once. If a type has both forms, its actor runs only the synchronous one.
/// - Generic code that wraps an `AsyncBehavior` calls its hooks with `try await`. From a synchronous function, it
///   reaches only the synchronous hooks.
public protocol AsyncBehavior: ActorBehavior, SendableMetatype {
    /// The messages that this actor takes.
    associatedtype Message

    /// The form of `started` that may await. Messages wait until it returns.
    mutating func started(_ context: borrowing Context<Message>) async throws

    /// The form of `stopping` that may await. The actor ends or restarts only after it has returned.
    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>) async throws

    /// Handles one message before the next is received, failing the actor with `ExitReason.failed` if it throws.
    ///
    /// ```swift
    /// mutating func receive(_ message: Message, _ context: borrowing Context<Message>) async throws {
    ///     guard case .pay(let amount) = message else { return }
    ///     do {
    ///         try await account.ask { .withdraw(amount, $0) }
    ///         cash.send(amount)
    ///     } catch is Overdrawn {}
    /// }
    /// ```
    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) async throws

    /// Runs when the mailbox is empty or the batch limit is reached, so that the actor can flush buffered work.
    ///
    /// ```swift
    /// mutating func batchEnded(_ context: borrowing Context<String>) async throws {
    ///     try await upload(lines)
    ///     lines = []
    /// }
    /// ```
    ///
    /// It also runs if monitors, links or ends of children keep interrupting the batches.
    mutating func batchEnded(_ context: borrowing Context<Message>) async throws
}

extension AsyncBehavior {
    /// Does nothing.
    @inlinable public mutating func batchEnded(_ context: borrowing Context<Message>) async throws {}
}
