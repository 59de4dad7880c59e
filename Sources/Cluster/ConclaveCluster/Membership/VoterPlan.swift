import ConclaveClusterState
import RaftCore

/// Decides which servers the leader promotes and demotes. A pure value.
///
/// Each step changes one vote, and Raft refuses a step that leaves no running majority. So a wrong decision costs
/// only another step.
struct VoterPlan {
    static let mostVoters = 5
    /// Absent voters keep their votes at this number. Two voters could not lose a server, but three can again as soon
    /// as the absent one rejoins.
    static let fewestVoters = 3

    /// For how many nanoseconds each other member has not answered. Empty while this server does not lead.
    var silence: [NodeID: Nanoseconds] = [:]
    private let leader: NodeID
    private let times: LeaseTimes
    /// Learners take turns, so that one that cannot catch up does not block the others.
    private var lastCandidate: NodeID?

    init(leader: NodeID, times: LeaseTimes) {
        self.leader = leader
        self.times = times
    }

    /// The next step toward as many running voters as possible, up to `mostVoters`.
    mutating func nextStep(from configuration: Configuration, _ ownership: Ownership) -> ConfigurationStep? {
        guard !configuration.isJoint else { return nil }
        let voters = configuration.voters
        let silence = silence
        let times = times
        func isActive(_ server: NodeID) -> Bool { ownership.membership(of: server)?.phase == .active }
        func isAbsent(_ server: NodeID) -> Bool { !isActive(server) && silence[server] ?? 0 >= times.absence }
        // A voter may restart with `mayVote` cleared.
        let unwilling = voters.last { ownership.membership(of: $0)?.mayVote == false }

        if voters.count > Self.fewestVoters, let server = voters.last(where: isAbsent) ?? unwilling {
            return .demote(server)
        }
        let spares = configuration.learners.filter(ownership.canTakeVote)
        if voters.count < Self.mostVoters, let first = spares.first {
            let candidate = lastCandidate.flatMap { last in spares.first { $0 > last } } ?? first
            lastCandidate = candidate
            return .promote(candidate)
        }
        if voters.count > 1, let unwilling { return .demote(unwilling) }
        guard voters.count > Self.mostVoters else { return nil }
        let others = voters.filter { $0 != leader }
        return (others.last { !isActive($0) } ?? others.last).map { .demote($0) }
    }
}
