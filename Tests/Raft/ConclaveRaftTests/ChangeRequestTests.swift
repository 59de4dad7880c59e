import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveRaft

@Suite("A client's change of the membership", .admitted(.computing)) struct ChangeRequestTests {
    private typealias Step = ChangeRequest.Step
    private let add = AdminCommand.add(MemberRecord(NodeID(4)))

    /// The outcome of a change whose attempts are answered like this, in order. Nil if it would be tried again.
    private func outcome(_ command: AdminCommand, _ answers: [AdminError?]) -> ChangeRequest.Outcome? {
        var request = ChangeRequest(command, nodeCount: 2)
        guard request.begin() == .ask(node: 0) else { return nil }
        for (place, answer) in answers.enumerated() {
            switch request.answered(answer) {
            case .end(let outcome): return place == answers.count - 1 ? outcome : nil
            case .pause:
                guard request.pauseOver() == .ask(node: (place + 1) % 2) else { return nil }
            case .ask: return nil
            }
        }
        return nil
    }

    @Test("a temporary refusal is retried on the next node until the change is made")
    func asksAgain() {
        let passing: [AdminError] = [
            .request(.noLeader), .request(.overloaded), .request(.timeout), .request(.serverStopped),
            .refused(.notLeader), .refused(.changeInProgress), .refused(.transferring), .refused(.notCaughtUp),
        ]
        for error in passing { #expect(outcome(.promote(NodeID(4)), [error, error, nil]) == .done, "\(error)") }
    }

    @Test("a permanent refusal is reported at once with its reason")
    func refusals() {
        let final: [AdminRefusal] = [
            .unknownServer, .alreadyMember, .noVoterLeft, .notVoter, .unreachable, .transferFailed, .anotherLeads,
            .addressTaken, .noSuccessor, .namedTwice,
        ]
        var reasons: Set<ChangeRefused.Reason> = []
        for refusal in final {
            guard case .refused(let reason) = outcome(add, [.refused(refusal)]) else {
                Issue.record("\(refusal) is not told")
                continue
            }
            reasons.insert(reason)
            #expect(ChangeRefused(reason).description.hasPrefix("refused: "))
        }
        #expect(reasons.count == final.count)
    }

    @Test("a change that is already made succeeds, also after an attempt without an answer")
    func alreadyDone() {
        #expect(outcome(.promote(NodeID(2)), [.refused(.alreadyVoter)]) == .done)
        #expect(outcome(.transferLeadership(to: NodeID(2)), [.refused(.alreadyLeader)]) == .done)
        #expect(outcome(add, [.refused(.alreadyMember)]) == .refused(.alreadyMember))
        #expect(outcome(add, [.request(.timeout), .refused(.alreadyMember)]) == .done)
        #expect(outcome(.remove(NodeID(2)), [.refused(.unknownServer)]) == .refused(.noSuchMember))
        #expect(outcome(.remove(NodeID(2)), [.request(.timeout), .refused(.unknownServer)]) == .done)
        // For several steps, an earlier successful attempt cannot be distinguished from another change.
        let both = AdminCommand.change([.promote(NodeID(2)), .demote(NodeID(3))])
        #expect(outcome(.demote(NodeID(3)), [.refused(.alreadyLearner)]) == .done)
        #expect(outcome(both, [.refused(.alreadyVoter)]) == .refused(.alreadyVoter))
        #expect(outcome(both, [.refused(.alreadyLearner)]) == .refused(.alreadyLearner))
        #expect(outcome(both, [.request(.timeout), .refused(.alreadyVoter)]) == .unknown)
        // A member must exist to be promoted.
        #expect(
            outcome(.promote(NodeID(2)), [.request(.timeout), .refused(.unknownServer)]) == .refused(.noSuchMember)
        )
    }

    @Test("after a timeout, the outcome is unknown if an attempt may have succeeded")
    func givesUp() {
        var request = ChangeRequest(add, nodeCount: 1)
        _ = request.begin()
        #expect(request.giveUp(isCancelled: false) == .unknown)
        _ = request.answered(.request(.noLeader))
        #expect(request.giveUp(isCancelled: false) == .notDone(.noLeader))
        #expect(request.giveUp(isCancelled: true) == .notDone(.cancelled))
        _ = request.pauseOver()
        _ = request.answered(.refused(.changeInProgress))
        #expect(request.giveUp(isCancelled: false) == .refused(.busy))
        _ = request.pauseOver()
        _ = request.answered(.request(.timeout))
        #expect(request.giveUp(isCancelled: false) == .unknown && request.giveUp(isCancelled: true) == .unknown)
    }
}
