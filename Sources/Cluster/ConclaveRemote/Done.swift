public import Conclave

/// A reply without a value that can travel between servers. `Reply<Void>` cannot, because `Void` is not `Codable`.
///
/// ```swift
/// try cluster.run(charge) { cents, attempt in
///     try await pay(attempt.key, cents)
///     return Done()
/// }
/// ```
public struct Done: Codable, Hashable, Sendable {
    /// The only value.
    public init() {}
}

extension Reply where Value == Done {
    /// Replies without a value.
    ///
    /// ```swift
    /// func confirm(_ reply: Reply<Done>) { reply() }
    /// ```
    public func callAsFunction() { callAsFunction(Done()) }
}
