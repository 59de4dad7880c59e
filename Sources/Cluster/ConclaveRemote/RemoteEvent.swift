package import RaftCore

/// What happens between a `RemoteNode` and its peers. For each peer, `associated` and `lost` alternate.
package enum RemoteEvent: Sendable {
    /// Messages can now travel to and from this process of the peer.
    case associated(NodeID, process: UInt64)
    /// The association has ended, and so have its proxies.
    case lost(NodeID, AssociationEnd)
}

/// Why an association ended.
package enum AssociationEnd: Error, Hashable, Sendable, CustomStringConvertible {
    case linkLost(String)
    case silent
    /// A frame was lost.
    case gap
    /// The peer has ended the association, or has restarted.
    case endedByPeer
    case malformed(String)
    /// Short replies and exits, which are never refused, have exceeded the hard limit of the queue.
    case overloaded
    /// The peer was removed, or this node has stopped.
    case stopped

    package var description: String {
        switch self {
        case .linkLost(let reason): "the link was lost: \(reason)"
        case .silent: "the peer was silent for too long"
        case .gap: "a frame was lost"
        case .endedByPeer: "the peer ended the association or restarted"
        case .malformed(let reason): "the peer sent a malformed frame: \(reason)"
        case .overloaded: "too many replies and exits were waiting for the peer"
        case .stopped: "this server closed the association"
        }
    }
}

/// The traffic with one peer since this node started, and what it holds for that peer now.
package struct RemoteTraffic: Hashable, Sendable {
    package let server: NodeID
    /// The peer's process; nil without an association.
    package var process: UInt64?
    package var associations = 0
    package var messagesSent = 0
    package var messagesReceived = 0
    package var bytesSent = 0
    package var bytesReceived = 0
    /// Bytes that wait to be sent.
    package var queuedBytes = 0
    /// The part of `bytesSent` that may still be on its way.
    package var unconfirmedBytes = 0
    /// Whether two of the peer's heartbeats are missing.
    package var isSilent = false
    /// Received bytes of messages that are incomplete.
    package var partialBytes = 0
    /// Replies that the peer owes this server.
    package var openReplies = 0
    package var proxies = 0

    package init(server: NodeID) { self.server = server }
}
