import Conclave
import RaftCore

/// A membership change, retried until it succeeds, is permanently refused, or times out. A pure value. Retrying is
/// safe: the response reveals whether an earlier attempt succeeded.
struct ChangeRequest {
    enum Step: Hashable, Sendable {
        case ask(node: Int)
        case pause(milliseconds: Int)
        case end(Outcome)
    }

    enum Outcome: Hashable, Sendable {
        case done
        case refused(ChangeRefused.Reason)
        /// The change names another host, and the cluster has no secret.
        case needsSecret
        case noLiveMajority
        case tooManyMembers
        case notDone(NotDone.Reason)
        case unknown
    }

    private let command: AdminCommand
    private let nodeCount: Int
    private var node = 0
    private var isUnderWay = false
    /// An attempt went unanswered, so the change may have been made.
    private var mayBeDone = false
    private var backoff = Backoff.clients
    /// The outcome if no retry succeeds.
    private var last = Outcome.notDone(.noLeader)

    init(_ command: AdminCommand, nodeCount: Int) {
        precondition(nodeCount >= 1, "a client needs a node")
        self.command = command
        self.nodeCount = nodeCount
    }

    mutating func begin() -> Step {
        isUnderWay = true
        return .ask(node: node)
    }

    /// Handles the answer to an attempt. Nil means that the change was made.
    mutating func answered(_ error: AdminError?) -> Step {
        isUnderWay = false
        guard let error else { return .end(.done) }
        switch error {
        case .request(.unknown): mayBeDone = true
        case .request(.notDone(.overloaded)): last = .notDone(.overloaded)
        case .request: last = .notDone(.noLeader)
        case .refused(let refusal):
            switch verdict(refusal) {
            case .again(let reason): last = reason
            case .end(let outcome): return .end(outcome)
            }
        }
        node = (node + 1) % nodeCount
        return .pause(milliseconds: Int(backoff.next() / .milliseconds(1)))
    }

    mutating func pauseOver() -> Step { begin() }

    /// Returns the outcome after a timeout or a cancellation.
    func giveUp(isCancelled: Bool) -> Outcome {
        if mayBeDone || isUnderWay { return .unknown }
        return isCancelled ? .notDone(.cancelled) : last
    }

    /// Returns the outcome for a refusal that an earlier, unanswered attempt may have caused by succeeding.
    private func refusedUnlessDone(_ reason: ChangeRefused.Reason) -> Outcome {
        guard mayBeDone else { return .refused(reason) }
        return command.onlyStep == nil ? .unknown : .done
    }

    private enum Verdict {
        /// A temporary refusal, with the outcome to report if it lasts until the timeout.
        case again(Outcome)
        case end(Outcome)
    }

    private func verdict(_ refusal: AdminRefusal) -> Verdict {
        switch refusal {
        case .notLeader: .again(.notDone(.noLeader))
        case .changeInProgress, .transferring: .again(.refused(.busy))
        case .notCaughtUp: .again(.refused(.notCaughtUp))
        // The requested state already exists.
        case .alreadyLeader: .end(.done)
        case .alreadyVoter: .end(command.onlyStep == nil ? refusedUnlessDone(.alreadyVoter) : .done)
        case .alreadyLearner: .end(command.onlyStep == nil ? refusedUnlessDone(.alreadyLearner) : .done)
        case .alreadyMember: .end(refusedUnlessDone(.alreadyMember))
        case .unknownServer:
            switch command.onlyStep {
            case .promote(_)?, .demote(_)?: .end(.refused(.noSuchMember))
            default: .end(refusedUnlessDone(.noSuchMember))
            }
        case .namedTwice: .end(.refused(.namedTwice))
        case .noVoterLeft: .end(.refused(.noVoterLeft))
        case .notVoter: .end(.refused(.notVoter))
        case .unreachable: .end(.refused(.unreachable))
        case .noLiveMajority: .end(.noLiveMajority)
        case .tooManyMembers: .end(.tooManyMembers)
        case .transferFailed: .end(.refused(.notTakenOver))
        case .anotherLeads: .end(.refused(.anotherLeads))
        case .addressTaken: .end(.refused(.portTaken))
        case .noSuccessor: .end(.refused(.noSuccessor))
        case .snapshotFailed: preconditionFailure("\(command) is not a snapshot")
        case .noSecret: .end(.needsSecret)
        }
    }
}

extension ChangeRequest.Outcome {
    var result: Result<Void, any Error> {
        switch self {
        case .done: .success(())
        case .refused(let reason): .failure(ChangeRefused(reason))
        case .needsSecret:
            .failure(ChangeRefused(.unreachable, "an address other than loopback needs nodes with a secret"))
        case .noLiveMajority: .failure(ChangeRefused.noLiveMajority)
        case .tooManyMembers: .failure(AdminRefusal.tooManyMembers)
        case .notDone(let reason): .failure(NotDone(reason))
        case .unknown: .failure(OutcomeUnknown())
        }
    }
}
