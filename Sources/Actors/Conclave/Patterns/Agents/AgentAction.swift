@usableFromInline
enum AgentAction<State: Sendable>: Sendable {
    case run(@Sendable (inout State) -> Void)
    /// A function with an argument that is stored in the message.
    case apply(@Sendable (inout State, InlineArgument) -> Void, InlineArgument)
    case attempt(@Sendable (inout State) throws -> Void)
    case block(@Sendable (inout State) throws -> Void)
    /// The blocking action has ended. Like the next case, it ends a hold, so the mailbox does not count it.
    case returned(Result<BlockingResult<State>, any Error>)
    /// A restart of the failed agent was requested.
    case wake
    /// The timer of an agent that changes its state in place.
    case renewCopy
}

/// The bytes of a small value without references.
@usableFromInline
struct InlineArgument: Sendable {
    // SAFETY: the initialiser checks the size. `value` must be called with the type that was stored.
    @usableFromInline var words: (UInt64, UInt64, UInt64)

    /// Returns nil if the value does not fit.
    @inlinable
    init?<Value: BitwiseCopyable>(_ value: Value) {
        guard MemoryLayout<Value>.size <= MemoryLayout<Self>.size else { return nil }
        words = (0, 0, 0)
        withUnsafeMutableBytes(of: &words) { $0.storeBytes(of: value, as: Value.self) }
    }

    @inlinable
    func value<Value: BitwiseCopyable>(as type: Value.Type) -> Value {
        withUnsafeBytes(of: words) { $0.loadUnaligned(as: type) }
    }
}
