import RaftCore

/// What `PeerChecks` needs to know of the core. It is a copy, because only consensus may read the core.
struct CoreFacts: Sendable {
    let id: NodeID
    let directory: DataDirectory
    let configuration: Configuration
    let peerIncarnations: [NodeID: UInt64]
    let hasLog: Bool
    let awaitsFounding: Bool
    /// See `IdentityStamp.Stage`.
    let isFounded: Bool
    let isLeading: Bool
    let hasLeader: Bool
    let isCatchingUp: Bool

    init(_ core: RaftCore) {
        let configuration = core.configuration
        id = core.id
        directory = core.directory
        self.configuration = configuration
        peerIncarnations = core.peerIncarnations
        hasLog = core.lastIndex > .zero
        awaitsFounding = core.awaitsFounding
        isFounded = configuration.voters == [core.id] || configuration.records.contains { $0.incarnation != nil }
        isLeading = core.role == .leader
        hasLeader = core.leader != nil
        isCatchingUp = core.isBehindLeader || !core.isNamed(in: configuration)
    }

    func isMember(_ peer: NodeID) -> Bool { configuration.isVoter(peer) || configuration.learners.contains(peer) }
}
