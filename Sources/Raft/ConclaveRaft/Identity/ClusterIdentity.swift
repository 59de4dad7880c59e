import RaftCore
import Synchronization

/// Keeps the logs of different clusters apart, which could otherwise match by index and term (rule P28).
///
/// A leader without an identity uses the random incarnation of its data directory. A follower takes its leader's
/// identity, and stores it before that leader's entries. So all leaders after the first commit have the same one.
///
/// Two servers accept each other's frames if they have the same identity, if one of them is empty, or if the
/// configuration of one vouches for the other. The last rule admits a member that has missed the choice of the
/// identity. It admits no stranger, because a leader records a data directory only after that has taken its identity.
struct ClusterIdentity: Sendable {
    enum Verdict: Hashable {
        case accept
        case drop
        /// The first frame of another cluster's leader, which takes this server for a member.
        case reportForeignLeader
        /// The first frame of a member that has another cluster's data. Only a leader reports it.
        case reportForeignMember
    }

    /// The size of `reported` and `refusing`, because a peer can connect under any id.
    private static let strangerLimit = 16

    private let id: NodeID
    private let incarnation: UInt64
    /// Nil until this server leads, or hears from a leader that has an identity.
    private(set) var identity: UInt64?
    /// A leader of an earlier term may be deposed, and must not change `identity`.
    private var term = Term.zero
    private var configuration = Configuration.unknown
    private var hasLog = false
    private var isFounded = false
    private var isLeading = false
    /// The stamp of each member's last frame; nil if that came from an older release.
    private var lastStamps: [NodeID: IdentityStamp?] = [:]
    private var reported: Set<NodeID> = []
    /// The servers outside this cluster that refuse this server's data directory.
    private var refusing: Set<NodeID> = []

    init(stored: UInt64?, incarnation: UInt64, _ core: RaftCore) {
        id = core.id
        self.incarnation = incarnation
        if core.term > .zero { identity = stored }
        // A sole voter is about to lead, and must not take another leader's identity first.
        if core.configuration.voters == [id], !core.awaitsFounding { identity = identity ?? incarnation }
        follow(core)
    }

    /// Call this after each change of the role or the configuration, before the core's messages are sent.
    mutating func follow(_ core: RaftCore) {
        if configuration != core.configuration {
            configuration = core.configuration
            lastStamps = lastStamps.filter { isMember($0.key) }
            reported = []
            refusing = []
        }
        isFounded = configuration.voters == [id] || configuration.records.contains { $0.incarnation != nil }
        hasLog = core.lastIndex > .zero
        term = max(term, core.term)
        isLeading = core.role == .leader
        if isLeading { identity = identity ?? incarnation }
    }

    func stamp(for peer: NodeID) -> IdentityStamp {
        let stage: IdentityStamp.Stage = identity == nil && !hasLog ? .empty : isFounded ? .founded : .founding
        return IdentityStamp(stage: stage, identity: identity, incarnation: incarnation, receiver: listing(of: peer))
    }

    /// - Parameters:
    ///   - other: nil if the peer runs a release up to 0.6.0.
    ///   - leaderTerm: the frame's term, if only a leader sends such a frame.
    mutating func receive(_ other: IdentityStamp?, from peer: NodeID, leaderTerm: Term?) -> Verdict {
        if isMember(peer) { lastStamps.updateValue(other, forKey: peer) }
        if let other, !accepts(other, from: peer) { return reject(peer, isLeader: leaderTerm != nil) }
        refusing.remove(peer)
        if let leaderTerm, leaderTerm >= term {
            term = leaderTerm
            identity = other?.identity ?? identity
        }
        return .accept
    }

    /// Whether a leader may write the data directory of this member into the configuration.
    func mayRecord(_ member: NodeID, incarnation: UInt64) -> Bool {
        if listing(of: member) == .recorded(incarnation: incarnation) { return true }
        guard let last = lastStamps[member] else { return false }
        return last.map { $0.identity == identity && $0.incarnation == incarnation } ?? true
    }

    /// Whether this member may have voted or acknowledged entries here. If not, it may return with an empty directory.
    func mayHaveTakenPart(_ member: NodeID) -> Bool {
        guard let last = lastStamps[member] else { return configuration.isVoter(member) }
        return last.map { accepts($0, from: member) } ?? true
    }

    /// A peer knows this server's id with another data directory. Returns whether this server is the one to replace.
    ///
    /// Servers of two clusters refuse each other. The side with fewer servers is then the stranger.
    mutating func isAtFault(refusedBy peer: NodeID, incarnation other: UInt64) -> Bool {
        guard listing(of: id) == .recorded(incarnation: incarnation),
            listing(of: peer) != .recorded(incarnation: other)
        else { return true }
        // This server may have lost its data, and founded a second cluster.
        if configuration.voters == [id], !isMember(peer) { return true }
        if refusing.count < Self.strangerLimit { refusing.insert(peer) }
        return refusing.count > configuration.voters.count { !refusing.contains($0) }
    }

    private func accepts(_ other: IdentityStamp, from peer: NodeID) -> Bool {
        if identity != nil, other.identity == identity { return true }
        let own = stamp(for: peer)
        if own.stage == .empty || other.stage == .empty { return true }
        return own.receiver.vouches(for: other) || other.receiver.vouches(for: own)
    }

    private mutating func reject(_ peer: NodeID, isLeader: Bool) -> Verdict {
        guard isLeader || isLeading && isMember(peer) else { return .drop }
        guard reported.count < Self.strangerLimit, reported.insert(peer).inserted else { return .drop }
        return isLeader ? .reportForeignLeader : .reportForeignMember
    }

    private func isMember(_ peer: NodeID) -> Bool {
        configuration.isVoter(peer) || configuration.learners.contains(peer)
    }

    private func listing(of server: NodeID) -> IdentityStamp.Listing {
        if let incarnation = configuration.record(of: server)?.incarnation {
            return .recorded(incarnation: incarnation)
        }
        return configuration.isVoter(server) ? .founder : .none
    }
}

/// The `ClusterIdentity` of a server. Consensus, the log writer and the connections share it.
final class SharedIdentity: Sendable {
    let state: Mutex<ClusterIdentity>

    init(_ identity: ClusterIdentity) { state = Mutex(identity) }
}

extension ClusterIdentity.Verdict {
    func event(about peer: NodeID) -> RaftEvent? {
        switch self {
        case .accept, .drop: nil
        case .reportForeignLeader:
            .error(
                "server \(peer.rawValue) leads another cluster, and lists this server as a member. This server keeps "
                    + "its own data, and does not take part. To join that cluster, stop this server, move its data "
                    + "directory away, and start it as a joining server. Otherwise remove it from that cluster"
            )
        case .reportForeignMember:
            .warning(
                "server \(peer.rawValue) has the data of another cluster, and is refused. Its own log says what to do"
            )
        }
    }
}
