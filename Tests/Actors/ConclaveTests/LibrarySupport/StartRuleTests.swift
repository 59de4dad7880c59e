import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.computing)) struct StartRuleTests {
    @Test("a request does not start from its due time on", .proves("overload-1"))
    func due() { #expect([89, 90].map { StartRule().allows(due: 90, at: $0) } == [true, false]) }

    @Test("the time of earlier requests counts only while the queue is behind", .proves("overload-1", "overload-2"))
    func estimate() {
        var rule = StartRule()
        rule.recordArrival(due: 400)
        for start: UInt64 in [0, 80] { rule.recordEnd(due: 160, from: start, to: start + 80) }
        #expect(rule.allows(due: 161, at: 160))
        rule.recordEnd(due: 161, from: 160, to: 240)
        #expect(!rule.allows(due: 309, at: 240) && rule.allows(due: 310, at: 240))
        rule.recordEmpty()
        #expect(rule.allows(due: 241, at: 240))
    }

    @Test("a single slow request refuses no other", .proves("overload-2"))
    func outlier() {
        var rule = StartRule()
        rule.recordArrival(due: 9000)
        rule.recordEnd(due: 90, from: 0, to: 1000)
        #expect(rule.isBehind && rule.allows(due: 1001, at: 1000))
    }

    @Test("an estimate that would refuse every request refuses none")
    func hopelessEstimate() {
        var rule = StartRule()
        for start: UInt64 in [0, 1000] { rule.recordEnd(due: 90, from: start, to: start + 1000) }
        rule.recordArrival(due: 2090)
        #expect(rule.isBehind && rule.allows(due: 2090, at: 2000))
    }
}
