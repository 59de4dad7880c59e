public import Conclave

/// Lets `spawn` refuse a ``ConnectionBehavior`` that declares a hook as `async`. Do not use it yourself.
///
/// It works like `HookForms`.
public protocol ConnectionHookForms {
    /// `NoHook`, unless the type has a synchronous `connectionOpened`.
    associatedtype SynchronousConnectionOpened = NoHook
    /// `NoHook`, unless the type has any `connectionOpened`.
    associatedtype AnyConnectionOpened = NoHook
    /// `NoHook`, unless the type has a synchronous `inputEnded`.
    associatedtype SynchronousInputEnded = NoHook
    /// `NoHook`, unless the type has any `inputEnded`.
    associatedtype AnyInputEnded = NoHook
    /// `NoHook`, unless the type has a synchronous `outputDrained`.
    associatedtype SynchronousOutputDrained = NoHook
    /// `NoHook`, unless the type has any `outputDrained`.
    associatedtype AnyOutputDrained = NoHook
    /// `NoHook`, unless the type has a synchronous `outputFailed`.
    associatedtype SynchronousOutputFailed = NoHook
    /// `NoHook`, unless the type has any `outputFailed`.
    associatedtype AnyOutputFailed = NoHook

    /// Never called.
    mutating func connectionOpened(_ context: borrowing Context<SynchronousConnectionOpened>) throws
    /// Never called.
    mutating func connectionOpened(_ context: borrowing Context<AnyConnectionOpened>) async throws
    /// Never called.
    mutating func inputEnded(_ failure: SocketError?, _ context: borrowing Context<SynchronousInputEnded>) throws
    /// Never called.
    mutating func inputEnded(_ failure: SocketError?, _ context: borrowing Context<AnyInputEnded>) async throws
    /// Never called.
    mutating func outputDrained(_ context: borrowing Context<SynchronousOutputDrained>) throws
    /// Never called.
    mutating func outputDrained(_ context: borrowing Context<AnyOutputDrained>) async throws
    /// Never called.
    mutating func outputFailed(_ failure: SocketError, _ context: borrowing Context<SynchronousOutputFailed>) throws
    /// Never called.
    mutating func outputFailed(_ failure: SocketError, _ context: borrowing Context<AnyOutputFailed>) async throws
}

extension ConnectionBehavior {
    /// Throws if a hook is declared only as `async`.
    public static func checkHooks() throws {
        try checkHooks(ofForm: "ConnectionBehavior")
        if SynchronousConnectionOpened.self != AnyConnectionOpened.self { throw refusal(of: "connectionOpened") }
        if SynchronousInputEnded.self != AnyInputEnded.self { throw refusal(of: "inputEnded") }
        if SynchronousOutputDrained.self != AnyOutputDrained.self { throw refusal(of: "outputDrained") }
        if SynchronousOutputFailed.self != AnyOutputFailed.self { throw refusal(of: "outputFailed") }
    }

    private static func refusal(of hook: String) -> AwaitingHook {
        AwaitingHook(hook, of: Self.self, form: "ConnectionBehavior")
    }
}
