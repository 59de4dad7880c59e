package import RaftCore

/// The bytes that one server sends to another, whichever of the two has opened the connection.
package struct Link: Hashable, Sendable {
    package var from: NodeID
    package var to: NodeID

    package init(from: NodeID, to: NodeID) {
        self.from = from
        self.to = to
    }

    var reversed: Link { Link(from: to, to: from) }

    /// The links from each sender to each receiver.
    package static func all(from senders: [NodeID], to receivers: [NodeID]) -> [Link] {
        senders.flatMap { from in receivers.filter { $0 != from }.map { Link(from: from, to: $0) } }
    }

    /// The links between two groups, in both directions.
    package static func between(_ one: [NodeID], and other: [NodeID]) -> [Link] {
        all(from: one, to: other) + all(from: other, to: one)
    }
}

package enum LinkCondition: Hashable, Sendable {
    case healthy
    /// Messages are delayed by this duration.
    case slow(Duration)
    /// The bandwidth is limited, to at least 1,000 bits per second. Bytes queue as in a router with a large buffer.
    case thin(bitsPerSecond: Int)
    /// Nothing arrives, and the sender gets no error. As with lost packets, bytes arrive late when the link is healed.
    case cut
}

package struct LinkStatus: Equatable, Sendable {
    package var condition = LinkCondition.healthy
    /// The total that was forwarded to the receiver.
    var bytes = 0
}
