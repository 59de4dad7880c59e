/// The limits and times of a `RemoteNode`.
package struct RemoteOptions: Sendable {
    /// The largest value of `messageLimitBytes`.
    package static let highestMessageLimitBytes = 256 << 20

    /// The largest encoded message or reply that this server sends or accepts.
    package var messageLimitBytes = 16 << 20
    /// With this many bytes waiting for one peer, its actors act as if their mailboxes were full.
    package var queueLimitBytes = 32 << 20
    /// The most replies that one peer may owe this server. Further requests find the mailbox full.
    package var openReplyLimit = 100_000
    /// How often an idle association sends a frame, and how often a lost one is tried again.
    package var heartbeat = Duration.milliseconds(250)
    /// An association ends if the peer is silent for this long.
    package var peerTimeout = Duration.seconds(3)
    package var errors = DeclaredErrors()

    package init() {}

    /// With this many bytes waiting, a short error takes the place of each further reply that is longer.
    var replyLimitBytes: Int { 4 * max(queueLimitBytes, messageLimitBytes) }

    /// Short replies and exits are never refused. With this many bytes waiting, the association ends instead.
    var hardLimitBytes: Int { 2 * replyLimitBytes }

    /// Throws a `RemoteError` that names the first value outside its range.
    package func validate() throws(RemoteError) {
        let rules = [
            (
                (1...Self.highestMessageLimitBytes).contains(messageLimitBytes),
                "the message limit must be 1 to \(Self.highestMessageLimitBytes) bytes"
            ),
            ((1...1 << 40).contains(queueLimitBytes), "the queue limit must be 1 to \(1 << 40) bytes"),
            ((1...1 << 30).contains(openReplyLimit), "the limit on open replies must be 1 to \(1 << 30)"),
            (
                heartbeat > .zero && heartbeat <= peerTimeout / 2,
                "the heartbeat must be above 0, and at most half the peer timeout"
            ),
        ]
        if let broken = rules.first(where: { !$0.0 }) { throw RemoteError(typeName: "InvalidOptions", text: broken.1) }
    }
}
