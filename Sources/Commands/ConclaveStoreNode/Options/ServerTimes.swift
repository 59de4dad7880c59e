/// Must be the same on all servers of a cluster.
package struct ServerTimes: Equatable {
    /// In milliseconds.
    package static let heartbeatRange = 5...10_000
    /// In heartbeats.
    package static let electionTimeoutRange = 2...100

    package var heartbeat = Duration.milliseconds(100)
    /// A follower starts an election when the leader has been silent for one to two timeouts.
    package var electionTimeout = Duration.milliseconds(300)

    package static var defaults: Self { Self() }

    package var arguments: [String] {
        func milliseconds(_ duration: Duration) -> String { "\(Int(duration / .milliseconds(1)))" }
        return ["--heartbeat", milliseconds(heartbeat), "--election-timeout", milliseconds(electionTimeout)]
    }
}
