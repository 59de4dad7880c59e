import Conclave
import RaftCore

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
        /// An empty server waits for this one to found a cluster with it, but this one has founded its own.
        case reportWaitingFounder
    }

    /// What a frame shows apart from its stamp.
    enum Evidence: Hashable {
        case none
        case leads(Term)
        /// The sender rejects entries, and no entry of its log can match the leader's.
        case sharesNoEntry
        /// Any other answer to entries.
        case mayShareEntries
        case awaitsFounders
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
    /// A release up to 0.6.0 sends no stamps. These members have shown that they have no entries of another cluster.
    private var cleared: Set<NodeID> = []
    /// The data directories of the members that were removed last.
    private var formerIncarnations: [UInt64] = []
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
            let removed = configuration.records.filter { core.configuration.record(of: $0.id) == nil }
            formerIncarnations = (formerIncarnations + removed.compactMap(\.incarnation)).suffix(Self.strangerLimit)
            configuration = core.configuration
            cleared.formIntersection(configuration.members)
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

    /// - Parameter other: nil if the peer runs a release up to 0.6.0.
    mutating func receive(_ other: IdentityStamp?, from peer: NodeID, _ evidence: Evidence) -> Verdict {
        let leaderTerm: Term? = if case .leads(let term) = evidence { term } else { nil }
        if isMember(peer) { lastStamps.updateValue(other, forKey: peer) }
        if let other, !accepts(other, from: peer) { return reject(peer, isLeader: leaderTerm != nil) }
        if other == nil, needsClearance(peer) {
            if evidence == .sharesNoEntry { cleared.insert(peer) }
            if evidence == .mayShareEntries { return reject(peer, isLeader: false) }
        }
        if evidence == .awaitsFounders, configuration.members == [id] { return once(.reportWaitingFounder, for: peer) }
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
        if formerIncarnations.contains(incarnation) { return true }
        guard let last = lastStamps[member] else { return false }
        return last.map { $0.identity == identity && $0.incarnation == incarnation } ?? !needsClearance(member)
    }

    /// Whether this member may have voted or acknowledged entries here. If not, it may return with an empty directory.
    func mayHaveTakenPart(_ member: NodeID) -> Bool {
        guard let last = lastStamps[member] else { return configuration.isVoter(member) }
        return last.map { accepts($0, from: member) } ?? !needsClearance(member)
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
        return once(isLeader ? .reportForeignLeader : .reportForeignMember, for: peer)
    }

    private mutating func once(_ verdict: Verdict, for peer: NodeID) -> Verdict {
        reported.count < Self.strangerLimit && reported.insert(peer).inserted ? verdict : .drop
    }

    private func needsClearance(_ peer: NodeID) -> Bool {
        configuration.learners.contains(peer) && listing(of: peer) == .none && !cleared.contains(peer)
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
    let state: Guarded<ClusterIdentity>

    init(_ identity: ClusterIdentity) { state = Guarded(identity) }
}
