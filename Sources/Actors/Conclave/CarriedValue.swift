/// A task-local value that follows messages, such as the context of a trace. See `ActorInstrument.carriedValues`.
///
/// ```swift
/// struct Traces: ActorInstrument {
///     let carriedValues = [CarriedValue(ServiceContext.$current)]
/// }
/// ```
///
/// ```swift
/// let traced = ActorSystem("bank", instrument: Traces())
/// ```
///
/// The value is read when a message is sent, and bound while its handler runs. <doc:Observability> has the details.
public struct CarriedValue: Sendable {
    /// Adds the caller's value to the baggage, unless the value is nil.
    let pack: @Sendable (Baggage?) -> Baggage?

    /// Lets the value of a task-local variable follow messages.
    ///
    /// - Parameter local: the projection of a task-local variable, such as `ServiceContext.$current`.
    public init<Value>(_ local: TaskLocal<Value?>) {
        pack = { rest in
            guard let value = local.get() else { return rest }
            return PackedValue(local, value, rest: rest)
        }
    }
}
