/// Lets `spawn` refuse a `Behavior` that declares a hook as `async`, which would never run. Do not use it yourself.
///
/// Swift takes such a hook for an unrelated method. But it infers the associated types below from the methods that a
/// type declares. A synchronous hook matches both of its requirements, and an asynchronous one only the second. The
/// default hooks are generic, so they match both and infer nothing.
public protocol HookForms {
    /// `NoHook`, unless the type has a synchronous `started`.
    associatedtype SynchronousStarted = NoHook
    /// `NoHook`, unless the type has any `started`.
    associatedtype AnyStarted = NoHook
    /// `NoHook`, unless the type has a synchronous `stopping`.
    associatedtype SynchronousStopping = NoHook
    /// `NoHook`, unless the type has any `stopping`.
    associatedtype AnyStopping = NoHook
    /// `NoHook`, unless the type has a synchronous `batchEnded`.
    associatedtype SynchronousBatchEnded = NoHook
    /// `NoHook`, unless the type has any `batchEnded`.
    associatedtype AnyBatchEnded = NoHook

    /// Never called.
    mutating func started(_ context: borrowing Context<SynchronousStarted>) throws
    /// Never called.
    mutating func started(_ context: borrowing Context<AnyStarted>) async throws
    /// Never called.
    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<SynchronousStopping>) throws
    /// Never called.
    mutating func stopping(_ reason: ExitReason, _ context: borrowing Context<AnyStopping>) async throws
    /// Never called.
    mutating func batchEnded(_ context: borrowing Context<SynchronousBatchEnded>) throws
    /// Never called.
    mutating func batchEnded(_ context: borrowing Context<AnyBatchEnded>) async throws
}

/// Stands for a hook that a type does not declare: see `HookForms`.
public enum NoHook {}

extension Behavior {
    /// Throws if a hook is declared only as `async`. In specialised code, the check costs nothing.
    @inlinable @inline(__always)
    public static func checkHooks() throws { try checkHooks(ofForm: "Behavior") }

    /// For the `checkHooks` of a protocol that has more hooks.
    @inlinable @inline(__always)
    package static func checkHooks(ofForm form: StaticString) throws {
        if SynchronousStarted.self != AnyStarted.self { throw AwaitingHook("started", of: Self.self, form: form) }
        if SynchronousStopping.self != AnyStopping.self { throw AwaitingHook("stopping", of: Self.self, form: form) }
        if SynchronousBatchEnded.self != AnyBatchEnded.self {
            throw AwaitingHook("batchEnded", of: Self.self, form: form)
        }
    }
}

/// Not a case of `SpawnError`, because programs switch over all of those.
@usableFromInline
package struct AwaitingHook: Error, CustomStringConvertible {
    @usableFromInline package let description: String

    @usableFromInline
    package init(_ hook: String, of behavior: Any.Type, form: StaticString) {
        description =
            "\(behavior) declares \(hook) as async, but the hooks of a \(form) cannot await, so it would never run. "
            + "Make the type an Async\(form), or remove async"
    }
}
