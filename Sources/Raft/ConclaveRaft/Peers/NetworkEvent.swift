package import ConclaveNet
package import RaftCore

/// Peer connection events, for logs and operators.
package enum NetworkEvent: Sendable {
    case listener(ListenerEvent)
    /// A connection to this server ended. The id is nil if the other side did not introduce itself.
    case peerConnectionEnded(NodeID?, LinkFailure)
    /// See `LeaseTiming.conflicts(with:)`.
    case linked(NodeID, hasConflictingTiming: Bool)
    /// Follows `linked` if the link is plain text, although this server has a secret and prefers encryption.
    case unencrypted(NodeID, cause: String)
    /// The link to a peer could not be made, or was lost. The next attempt is made after `retryIn`.
    case linkFailed(NodeID, LinkFailure, retryIn: Duration)
    /// The send queue overflowed. `total` counts dropped frames since the link's actor started.
    case framesDropped(NodeID, total: Int)
    case addressOverridden(AddressOverride)
}

/// A link uses the address that its peer or the log announces, and not the one that this server was started with.
package struct AddressOverride: Equatable, Sendable, CustomStringConvertible {
    package let peer: NodeID
    package let configured: HostAddress
    package let announced: HostAddress

    package var description: String {
        "connects to server \(peer.rawValue) at its announced address \(announced) instead of \(configured)"
    }
}

extension NetworkEvent {
    /// The peer that refuses this server because its id belonged to another data directory.
    package var refusedForIncarnation: NodeID? {
        guard case (let peer, .refusedByPeer(.incarnation))? = ended else { return nil }
        return peer
    }

    /// The peer, if it is incompatible with this server's lease timing.
    package var differsInTiming: NodeID? {
        switch ended {
        case (let peer, .refusedByPeer(.timing))?, (let peer, .refused(.timing))?: peer
        default: nil
        }
    }

    private var ended: (NodeID, LinkFailure)? {
        switch self {
        case .linkFailed(let peer, let failure, _): (peer, failure)
        case .peerConnectionEnded(let peer?, let failure): (peer, failure)
        case .peerConnectionEnded(nil, _), .listener, .linked, .unencrypted, .framesDropped, .addressOverridden: nil
        }
    }
}
