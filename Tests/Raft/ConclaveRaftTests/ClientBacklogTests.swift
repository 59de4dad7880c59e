import ConclaveTestSupport
import Testing

@testable import ConclaveRaft

@Suite(.admitted(.computing)) struct ClientBacklogTests {
    @Test(
        "the cost of a backlog that times out grows in proportion to it",
        .enabled(if: Steps.areCounted, "this build or system cannot count steps")
    )
    func linear() {
        func steps(_ count: UInt64) -> Int {
            var client = ClientRequests(nodeCount: 1, window: 4)
            _ = client.advance(submitted: (0..<count).map { ($0, .command([1])) })
            _ = client.registered(.success(SessionID(rawValue: 1)))
            return Steps.count { for id in 0..<count { _ = client.giveUp(id) } }
        }
        #expect(steps(1000) < 15 * steps(100))
    }
}
