import ConclaveNet
package import RaftCore

/// An operator request. The leader handles it; other servers forward it once.
package enum AdminCommand: Hashable, Sendable {
    /// An atomic change of at most `stepBound` steps: `add`, `promote`, `demote` or `remove`. An added server with
    /// `isToBePromoted` set is promoted once it has caught up.
    case change([ConfigurationStep])
    /// Transfers leadership to this voter. Nil lets the leader choose.
    case transferLeadership(to: NodeID?)
}

extension AdminCommand {
    package static var stepBound: Int { 32 }

    package static func add(_ record: MemberRecord) -> AdminCommand { .change([.add(record)]) }
    package static func promote(_ id: NodeID) -> AdminCommand { .change([.promote(id)]) }
    package static func demote(_ id: NodeID) -> AdminCommand { .change([.demote(id)]) }
    package static func remove(_ id: NodeID) -> AdminCommand { .change([.remove(id)]) }

    /// Whether this adds a server whose address is not loopback.
    var addsOtherHost: Bool {
        guard case .change(let steps) = self else { return false }
        return steps.contains { step in
            guard case .add(let record) = step else { return false }
            return (try? HostAddress(record.peerAddress))?.isLoopback == false
        }
    }

    /// Nil unless this is a single-step change.
    package var onlyStep: ConfigurationStep? {
        if case .change(let steps) = self, steps.count == 1 { steps[0] } else { nil }
    }
}

package enum AdminError: Error, Hashable, Sendable {
    /// A failure that is not specific to operator requests.
    case request(RaftError)
    case refused(AdminRefusal)
}

/// The raw value is the byte on the wire.
package enum AdminRefusal: UInt8, Error, Hashable, Sendable, CaseIterable {
    case notLeader = 1
    case changeInProgress = 2
    case transferring = 3
    case unknownServer = 4
    case alreadyMember = 5
    case alreadyVoter = 6
    case noVoterLeft = 7
    /// The learner is too far behind or does not respond. As a voter it would delay commits.
    case notCaughtUp = 8
    case notVoter = 9
    case alreadyLeader = 10
    case unreachable = 11
    case transferFailed = 12
    case anotherLeads = 13
    case addressTaken = 14
    case noSuccessor = 15
    case snapshotFailed = 16
    case alreadyLearner = 17
    case namedTwice = 18
    /// The server that receives the request decides this locally, so it is never sent between servers.
    case noSecret = 19
    /// See `RollCall`. Between servers, protocol 9 sends it as `unreachable`.
    case noLiveMajority = 20
    /// Only an actor cluster has such a limit.
    case tooManyMembers = 21
}

// Each text is also the refusal's form at the store's client port. Clients parse it, so it must stay.
extension AdminRefusal: CustomStringConvertible {
    package var description: String {
        switch self {
        case .notLeader: "this server is not the leader any more, try again"
        case .changeInProgress: "another change of the membership is in progress, try again later"
        case .transferring: "leadership is being transferred, try again later"
        case .unknownServer: "no member has this id"
        case .alreadyMember: "a member already has this id"
        case .alreadyVoter: "this server is already a voter"
        case .noVoterLeft: "the cluster would have no voter left"
        case .notCaughtUp: "the learner has not caught up yet, try again later"
        case .notVoter: "the target is not a voter"
        case .alreadyLeader: "the target is already the leader"
        case .unreachable: "the leader has not heard from the target recently"
        case .transferFailed: "the target did not take over in time; the leader continues"
        case .anotherLeads: "a server other than the requested one took over"
        case .addressTaken: "another member has this address"
        case .noSuccessor: "no other voter can take over"
        case .snapshotFailed: "the snapshot could not be written"
        case .alreadyLearner: "this server is already a learner"
        case .namedTwice: "the change names a server twice"
        case .noLiveMajority:
            "the change would stop the cluster: no majority of the remaining voters is running and up to date. "
                + "First restart or remove the servers that are down"
        case .tooManyMembers: "the cluster has its maximum of members"
        case .noSecret:
            "an address other than loopback needs servers with --host, --password-file and --cluster-secret-file"
        }
    }
}

package typealias AdminResult = Result<Void, AdminError>

/// Awaits an operator request's result. Reports an unknown outcome if released unfinished.
package final class AdminCompletion: @unchecked Sendable {
    // SAFETY: `finish` changes only when the completion is finished or destroyed, by the one actor that holds it at
    // that time; messages pass it on. Nil once finished.
    private var finish: (@Sendable (AdminResult) -> Void)?

    package init(_ finish: @escaping @Sendable (AdminResult) -> Void) { self.finish = finish }

    deinit { finish?(.failure(.request(.serverStopped))) }

    func end(_ result: AdminResult) {
        guard let finish = finish.take() else { preconditionFailure("a request about the cluster was finished twice") }
        finish(result)
    }
}
