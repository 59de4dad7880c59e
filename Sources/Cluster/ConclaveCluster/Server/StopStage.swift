/// What a server that stops still needs from its peers.
enum StopStage: UInt64, Comparable, Sendable {
    /// Their singletons, for the messages in its references.
    case feeding
    /// Their singletons, for the backlog of its own.
    case finishing
    /// Their votes, for its lease and its durable actors.
    case working
    case done

    static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
}
