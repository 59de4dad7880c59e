import RaftCore

/// The path of Raft messages from one server to another. Each direction is a TCP connection of its own.
struct Link: Hashable {
    var from: NodeID
    var to: NodeID

    /// The links from each sender to each receiver.
    static func all(from senders: [NodeID], to receivers: [NodeID]) -> [Link] {
        senders.flatMap { from in receivers.filter { $0 != from }.map { Link(from: from, to: $0) } }
    }

    /// The links between two groups, in both directions.
    static func between(_ one: [NodeID], and other: [NodeID]) -> [Link] {
        all(from: one, to: other) + all(from: other, to: one)
    }
}

enum LinkCondition: Hashable {
    case healthy
    /// Messages are delayed by this duration.
    case slow(Duration)
    /// Nothing arrives, and the sender gets no error. As with lost packets, bytes arrive late if the link is healed
    /// before the sender closes its connection.
    case cut
}

struct LinkStatus: Equatable {
    var condition = LinkCondition.healthy
    /// The total that was forwarded to the receiver.
    var bytes = 0
}
