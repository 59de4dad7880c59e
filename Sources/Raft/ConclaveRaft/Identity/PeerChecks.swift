import Conclave
import ConclaveNet
import RaftCore

/// The checks of a peer that run outside consensus. This type only keeps its three parts up to date, and asks them.
///
/// - `ClusterIdentity`: does a frame come from this cluster?
/// - `PeerDirectories`: does a connection lead to the right data directory?
/// - `RefusalAdvice`: if a peer refuses this server, which of the two is wrong?
struct PeerChecks: Sendable {
    /// The size of each collection of servers that need not be members, because a peer can connect under any id.
    static let strangerLimit = 16

    private(set) var facts: CoreFacts
    private var cluster: ClusterIdentity
    private var directories = PeerDirectories()
    private var advice = RefusalAdvice()
    /// The data directories of the members that were removed last.
    private var formerIncarnations: [UInt64] = []

    init(storedIdentity: UInt64?, _ core: RaftCore) {
        facts = CoreFacts(core)
        cluster = ClusterIdentity(stored: storedIdentity, core)
    }

    var identity: UInt64? { cluster.identity }

    /// Call this after each change of the role or the configuration, before the core's messages are sent.
    mutating func follow(_ core: RaftCore) {
        if facts.configuration != core.configuration {
            let removed = facts.configuration.records.filter { core.configuration.record(of: $0.id) == nil }
            formerIncarnations = (formerIncarnations + removed.compactMap(\.incarnation)).suffix(Self.strangerLimit)
            cluster.configurationChanged()
            directories.configurationChanged(to: core.configuration)
            advice.configurationChanged()
        }
        facts = CoreFacts(core)
        cluster.follow(core)
    }

    func stamp(for peer: NodeID) -> IdentityStamp { cluster.stamp(for: peer, facts) }

    mutating func receive(
        _ stamp: IdentityStamp,
        from peer: NodeID,
        _ evidence: ClusterIdentity.Evidence
    ) -> ClusterIdentity.Verdict {
        let verdict = cluster.receive(stamp, from: peer, evidence, facts)
        guard verdict == .accept else { return verdict }
        directories.frameAccepted(from: peer, sender: stamp.incarnation, facts)
        advice.frameAccepted(from: peer)
        return .accept
    }

    func expects(_ peer: NodeID, incarnation: UInt64) -> Bool {
        directories.expects(peer, incarnation: incarnation, facts)
    }

    func trustsSource(of peer: NodeID, incarnation: UInt64) -> Bool {
        directories.trustsSource(of: peer, incarnation: incarnation, facts)
    }

    func refuses(_ peer: NodeID, incarnation: UInt64, isInbound: Bool) -> Bool {
        directories.refuses(peer, incarnation: incarnation, isInbound: isInbound, facts)
    }

    mutating func interpretRefusal(by peer: NodeID, incarnation: UInt64, isInbound: Bool) -> LinkRefusal {
        let isRecorded = facts.configuration.listing(of: peer) == .recorded(incarnation: incarnation)
        return advice.interpretRefusal(
            by: peer,
            isKnown: isRecorded || formerIncarnations.contains(incarnation),
            isInbound: isInbound,
            hasIdentity: cluster.identity != nil,
            facts
        )
    }
}

/// The `PeerChecks` of a server. Consensus, the log writer and the connections share them.
final class SharedPeerChecks: Sendable {
    let state: Guarded<PeerChecks>

    init(_ checks: PeerChecks) { state = Guarded(checks) }
}
