import ConclaveTestSupport
import Testing

@testable import Conclave
@testable import ConclaveCluster
@testable import ConclaveRaft
@testable import ConclaveRemote

@Suite(.admitted(.computing)) struct ErrorEffectTests {
    private struct OwnError: Error {}

    @Test("a request that was refused has not taken effect")
    func refusals() {
        var errors: [any Error] = [
            AskError.selfCall, SendError.ended(.normal), PoolError.queueFull, PoolError.draining,
            NotDone(NotDone.Reason.noLeader), NotDone(NotDone.Reason.cancelled),
        ]
        let reasons: [ClusterError.Reason] = [
            .nameTaken, .notFound, .unreachable, .limit, .invalid, .incompatible, .conflict, .positionLost,
        ]
        for reason in reasons { errors.append(ClusterError(reason, reason.description)) }
        for error in errors { #expect(error.mayHaveTakenEffect == false, "\(error)") }
    }

    @Test("a refusal after earlier commits equals the same refusal without them")
    func equality() {
        let refusal = ClusterError(.limit, "full")
        var late = refusal
        late.mayFollowCommits = true
        #expect(late.mayHaveTakenEffect)
        #expect(late == refusal)
        #expect(late.hashValue == refusal.hashValue)
        #expect(late != ClusterError(.invalid, "full"))
        #expect(late != ClusterError(.limit, "large"))
    }

    @Test("after any other error, a request may have taken effect")
    func otherErrors() {
        var errors: [any Error] = [
            CancellationError(), OwnError(), RemoteError(typeName: "NotDone", text: "not done"),
            AskError.timeout, AskError.unanswered, AskError.noProcess, AskError.mailboxFull,
            AskError.stopped(.noConnection), AskError.restarted(after: .killed), AskCycle(actors: ["a", "b"]),
            PoolError.workerEnded, PoolError.workerFailed(PoolError.queueFull), AgentError.runnerEnded(.killed),
            OutcomeUnknown(), AnswerLost(), ChangeRefused(.anotherLeads), SessionRefusal.unknownSession,
        ]
        let reasons: [ClusterError.Reason] = [
            .outcomeUnknown, .answerLost, .requestIDReused, .timeout, .noMajority, .stopped,
        ]
        for reason in reasons { errors.append(ClusterError(reason, reason.description)) }
        for error in errors { #expect(error.mayHaveTakenEffect == true, "\(error)") }
    }
}
