/// A behaviour defined by a function that returns the handler for the next message.
///
/// Useful for states that have little in common. If the states share data, an enum in a `Behavior` is simpler. A
/// restart begins with the first function.
///
/// ```swift
/// @Sendable func closed(_ message: Door, _ context: borrowing Context<Door>) -> Becoming<Door>.Next {
///     if case .open = message { .become(opened) } else { .same }
/// }
/// let door = try system.spawn { Becoming(closed) }
/// door.send(.open)
/// ```
public struct Becoming<Message>: Behavior {
    /// Handles one message, failing the actor if it throws.
    public typealias Handler = (consuming Message, borrowing Context<Message>) throws -> Next

    /// What handles the next message.
    public enum Next {
        /// This function.
        case same
        /// This other function.
        case become(Handler)
        /// Nothing: the actor ends with the reason `normal`.
        case stop
    }

    @usableFromInline var handler: Handler

    /// Begins each incarnation with `first`.
    @inlinable public init(_ first: @escaping Handler) { handler = first }

    /// Calls the current function.
    @inlinable
    public mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
        switch try handler(message, context) {
        case .same: break
        case .become(let next): handler = next
        case .stop: context.stop()
        }
    }
}
