/// Identifies a server in a cluster.
///
/// ```swift
/// let peers = [NodeID(1): "127.0.0.1:7101", NodeID(2): "127.0.0.1:7102", NodeID(3): "127.0.0.1:7103"]
/// ```
public struct NodeID: RawRepresentable, Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The number on disk and in messages.
    public let rawValue: UInt64
    /// Creates a value from its number.
    public init(rawValue: UInt64) { self.rawValue = rawValue }
    /// Creates a value from its number.
    @inlinable public init(_ value: UInt64) { self.init(rawValue: value) }
    /// Ordered by number.
    @inlinable public static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
    /// The number with the prefix `n`.
    public var description: String { "n\(rawValue)" }
}

/// A Raft term, which has at most one leader (Raft §5.1).
public struct Term: RawRepresentable, Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The number on disk and in messages.
    public let rawValue: UInt64
    /// Creates a value from its number.
    public init(rawValue: UInt64) { self.rawValue = rawValue }
    /// Creates a value from its number.
    @inlinable public init(_ value: UInt64) { self.init(rawValue: value) }
    /// Ordered by number.
    @inlinable public static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
    /// The term before the first election.
    public static let zero = Term(0)
    /// The highest term allowed in a message. Leaves headroom so that `next` never overflows.
    package static let latest = Term(UInt64.max - (1 << 40))
    /// The term after this one.
    @inlinable public var next: Term { Term(rawValue + 1) }
    /// The number with the prefix `t`.
    public var description: String { "t\(rawValue)" }
}

/// A position in the replicated log. The first entry has index 1.
public struct LogIndex: RawRepresentable, Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The number on disk and in messages.
    public let rawValue: UInt64
    /// Creates a value from its number.
    public init(rawValue: UInt64) { self.rawValue = rawValue }
    /// Creates a value from its number.
    @inlinable public init(_ value: UInt64) { self.init(rawValue: value) }
    /// Ordered by number.
    @inlinable public static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
    /// The position before the first entry.
    public static let zero = LogIndex(0)
    /// The position `distance` entries later.
    @inlinable public static func + (a: Self, distance: Int) -> Self {
        Self(UInt64(Int64(a.rawValue) + Int64(distance)))
    }
    /// The position `distance` entries earlier. It must not be before zero.
    @inlinable public static func - (a: Self, distance: Int) -> Self {
        Self(UInt64(Int64(a.rawValue) - Int64(distance)))
    }
    /// The number of entries from `b` to `a`. Negative if `b` is later.
    @inlinable public static func - (a: Self, b: Self) -> Int { Int(Int64(a.rawValue) - Int64(b.rawValue)) }
    /// The position after this one.
    @inlinable public var next: LogIndex { self + 1 }
    /// The number with the prefix `i`.
    public var description: String { "i\(rawValue)" }
}
