/// The restart delay. Doubles with each crash, so that a server that cannot run does not hog the machine.
struct ServerRestartBackoff: Equatable {
    static let shortest = Duration.milliseconds(100)
    static let longest = Duration.seconds(5)
    /// After running this long, a server counts as healthy and its next crash as the first.
    static let quietTime = Duration.seconds(10)

    private var next = Self.shortest

    mutating func delay(afterLifetime lifetime: Duration) -> Duration {
        if lifetime >= Self.quietTime { next = Self.shortest }
        defer { next = min(next * 2, Self.longest) }
        return next
    }
}
