import ConclaveNet
import RaftCore

/// Decides what to tell the operator if a peer knows this server's id with another data directory.
///
/// Servers of two clusters refuse each other. The side with fewer servers is then the stranger.
struct RefusalAdvice: Sendable {
    /// The servers outside this cluster that refuse this server's data directory.
    private var refusing: Set<NodeID> = []

    mutating func configurationChanged() { refusing = [] }

    mutating func frameAccepted(from peer: NodeID) { refusing.remove(peer) }

    /// Returns `incarnation` only if this server is the one to replace.
    ///
    /// - Parameters:
    ///   - isKnown: whether the peer's directory is that of a recorded member, or of one that was removed.
    ///   - hasIdentity: whether this server has a `ClusterIdentity.identity`.
    mutating func interpretRefusal(
        by peer: NodeID,
        isKnown: Bool,
        isInbound: Bool,
        hasIdentity: Bool,
        _ facts: CoreFacts
    ) -> LinkRefusal {
        let configuration = facts.configuration
        let isRecorded = configuration.listing(of: facts.id) == .recorded(incarnation: facts.directory.incarnation)
        guard isRecorded, !isKnown else {
            let wasAdmitted = isRecorded || facts.directory.isJoiner && hasIdentity
            // Only a leader refuses a connection that this server has made.
            return wasAdmitted && (isInbound || facts.hasLeader) ? .outdated : .incarnation
        }
        if facts.directory.isJoiner, facts.hasLeader { return .byStranger }
        // This server may have lost its data, and founded a second cluster.
        if configuration.voters == [facts.id], !facts.isMember(peer) { return .incarnation }
        if refusing.count < PeerChecks.strangerLimit { refusing.insert(peer) }
        return refusing.count > configuration.voters.count { !refusing.contains($0) } ? .incarnation : .byStranger
    }
}
