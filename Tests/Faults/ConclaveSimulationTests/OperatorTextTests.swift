import ConclaveRaft
import ConclaveTestSupport
import RaftCore
import Testing

@testable import ConclaveSimulation

@Suite("Operators' requests in a trace", .admitted(.computing))
struct OperatorTextTests {
    @Test("the text of a change has each step, and that of a transfer its target")
    func commands() {
        let newcomer = MemberRecord(NodeID(4), peerAddress: "127.0.0.1:1")
        #expect(OperatorText.text(.change([.add(newcomer)])) == "add n4")
        #expect(OperatorText.text(.change([.promote(NodeID(4)), .remove(NodeID(1))])) == "promote n4, remove n1")
        #expect(OperatorText.text(.transferLeadership(to: NodeID(2))) == "transfer to n2")
        #expect(OperatorText.text(.transferLeadership(to: nil)) == "transfer")
    }

    @Test("the text of a result says whether the request is done, and why not")
    func results() {
        #expect(OperatorText.text(.success(())) == "done")
        #expect(OperatorText.text(.failure(.refused(.notVoter))) == "refused, the target is not a voter")
        #expect(OperatorText.text(.failure(.request(.noLeader))) == "not done, noLeader")
        #expect(OperatorText.text(.failure(.request(.timeout))) == "unknown, timeout")
    }
}
