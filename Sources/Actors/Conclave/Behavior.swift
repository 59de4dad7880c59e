/// The requirements shared by `Behavior` and `AsyncBehavior`, the two protocols that your types conform to.
///
/// ```swift
/// static func start(_ make: @escaping @Sendable () -> some ActorBehavior, in system: ActorSystem) throws {
///     try system.spawn(options: .permanent, make)
/// }
/// ```
///
/// A behaviour runs on the system's threads. `SendableMetatype` keeps it `nonisolated` in a module whose default
/// isolation is the main actor.
public protocol ActorBehavior: BehaviorRuntime, SendableMetatype {
    /// The messages that this actor takes.
    associatedtype Message

    /// Runs before the first message, on the thread that spawns or restarts the actor.
    ///
    /// ```swift
    /// mutating func started(_ context: borrowing Context<Message>) {
    ///     context.myself.send(.audit)
    ///     context.every(.seconds(3600)) { .audit }
    /// }
    /// ```
    ///
    /// Messages that it sends to `context.myself` are received before all others, even those that waited for a restart
    /// (OTP's `handle_continue`). So a slow start can return early and continue in a handler.
    ///
    /// If it throws, so does `spawn`. If it calls `stop`, the actor ends with `normal` (OTP's `ignore`): before `spawn`
    /// returns, unless it has children. Then even a permanent actor is not restarted, unless its whole group is.
    ///
    /// An `AsyncBehavior` may declare this hook and `stopping` as `async`.
    mutating func started(_ context: borrowing Context<Message>) throws

    /// Runs once at the end of an incarnation, after its children have stopped, unless the actor was killed.
    ///
    /// A kill that ends the actor through a link skips it too.
    ///
    /// ```swift
    /// mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<String>) async throws {
    ///     try await save(entries)
    /// }
    /// ```
    ///
    /// Your method may be declared `throws`. Its error is reported as a failure, and becomes the exit reason unless the
    /// actor has already failed.
    @_nonoverride  // otherwise a call without `try` would reach a method that throws
    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<Message>)
}

// The default hooks are generic: see `HookForms`.
extension ActorBehavior {
    /// Does nothing.
    @inlinable public mutating func started<Received>(_ context: borrowing Context<Received>) throws {
        if context.header.pointee.runtime == Self.self { context.incarnation.pointee.defaultHook = .started }
    }
    /// Does nothing.
    @inlinable public mutating func stopping<Received>(_ reason: ExitReason, _ context: borrowing Context<Received>) {
        runDefaultStopping(reason, context.incarnation)
    }
}

/// A closed actor: it takes its `Message` and nothing else.
///
/// ```swift
/// struct Account: Behavior {
///     enum Message { case deposit(Int), balance(Reply<Int>) }
///     var total = 0
///
///     mutating func receive(_ message: Message, _ context: borrowing Context<Message>) throws {
///         switch message {
///         case .deposit(let amount): total += amount
///         case .balance(let reply): reply(total)
///         }
///     }
/// }
/// ```
///
/// A behaviour is a plain value inside an actor. The closure given to `spawn` makes one for each incarnation. Only one
/// thread at a time uses it, so it needs no lock and need not be `Sendable`.
///
/// Each handler runs to completion before the next message is received. A thrown error fails the actor. Its supervisor
/// decides whether a new behaviour takes over the reference and the mailbox.
///
/// Its hooks cannot await: `spawn` throws if one is declared `async`. Use `AsyncBehavior` for such hooks.
public protocol Behavior: ActorBehavior, HookForms {
    /// The messages that this actor takes.
    associatedtype Message

    /// Handles one message to completion, failing the actor with `ExitReason.failed` if it throws.
    ///
    /// ```swift
    /// mutating func receive(_ message: Message, _ context: borrowing Context<Message>) throws {
    ///     switch message {
    ///     case .deposit(let amount): total += amount
    ///     case .balance(let reply): reply(total)
    ///     }
    /// }
    /// ```
    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws

    /// Runs when the mailbox is empty or the batch limit is reached, so that the actor can flush buffered work.
    ///
    /// ```swift
    /// mutating func receive(_ line: String, _ context: borrowing Context<String>) { lines.append(line) }
    ///
    /// mutating func batchEnded(_ context: borrowing Context<String>) {
    ///     if !lines.isEmpty { print(lines.joined(separator: "\n")) }
    ///     lines = []
    /// }
    /// ```
    ///
    /// It also runs if monitors, links or ends of children keep interrupting the batches.
    mutating func batchEnded(_ context: borrowing Context<Message>) throws
}

extension Behavior {
    /// Does nothing.
    @inlinable public mutating func batchEnded<Received>(_ context: borrowing Context<Received>) throws {}
}
