import ConclaveTestSupport
import Testing

@testable import ConclaveKeyValue

@Suite(.admitted(.computing)) struct PipelineShareTests {
    @Test("the work in progress does not grow with the number of pipelines", arguments: [4, 200, 1000])
    func sharedWork(clients: Int) {
        let shares = PipelineShares()
        shares.add(clients, .pipelining)
        shares.add(clients, .departed)
        #expect((4_000_000...4 << 20).contains(clients * shares.bytes(hasDeparted: false)))
        #expect(clients * shares.bytes(hasDeparted: true) <= 128 << 10)
    }
}
