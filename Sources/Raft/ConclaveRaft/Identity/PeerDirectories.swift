import RaftCore

/// Decides with which data directory of a peer this server keeps a connection (rule P43).
struct PeerDirectories: Sendable {
    /// The directory under which each unrecorded founder was met.
    private var metFounders: [NodeID: UInt64] = [:]

    mutating func configurationChanged(to configuration: Configuration) {
        metFounders = metFounders.filter { configuration.listing(of: $0.key) == .founder }
    }

    mutating func frameAccepted(from peer: NodeID, sender: UInt64, _ facts: CoreFacts) {
        guard facts.configuration.listing(of: peer) == .founder else { return }
        if facts.awaitsFounding || metFounders[peer] == nil { metFounders[peer] = sender }
    }

    /// Whether the id stands for this directory. See `RaftCore.expectedDirectory(of:)`.
    func expects(_ peer: NodeID, incarnation other: UInt64, _ facts: CoreFacts) -> Bool {
        // Until the founding, a founder may restart with an empty directory. The others would wait for it forever.
        let met = facts.awaitsFounding ? nil : metFounders[peer]
        guard let expected = facts.peerIncarnations[peer] ?? met else { return true }
        return expected == other
    }

    /// See `TransportSink.trustsSource`. Until an added server is recorded, only its address identifies it.
    func trustsSource(of peer: NodeID, incarnation other: UInt64, _ facts: CoreFacts) -> Bool {
        if let recorded = facts.peerIncarnations[peer] { return recorded == other }
        return !facts.isMember(peer) || facts.configuration.listing(of: peer) == .founder
    }

    /// Whether to refuse a connection, which tells the operators of both servers about a wrong directory.
    ///
    /// A server that connects to this one may be a leader that this server's log does not name yet. So only a leader
    /// refuses it. A server that is catching up refuses none.
    func refuses(_ peer: NodeID, incarnation other: UInt64, isInbound: Bool, _ facts: CoreFacts) -> Bool {
        !expects(peer, incarnation: other, facts) && (isInbound ? facts.isLeading : !facts.isCatchingUp)
    }
}
