public import Conclave

/// A reply without a value that can travel between servers. `Reply<Void>` cannot, because `Void` is not `Codable`.
public struct Done: Codable, Hashable, Sendable {
    /// The only value.
    public init() {}
}

extension Reply where Value == Done {
    /// Replies without a value.
    public func callAsFunction() { callAsFunction(Done()) }
}
