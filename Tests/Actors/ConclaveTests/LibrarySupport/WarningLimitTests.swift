import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone)) struct WarningLimitTests {
    @Test("a warning is allowed at once, and then an interval after the last allowed one")
    func interval() {
        var limit = WarningLimit()
        let times: [UInt64] = [0, 0, 9, 10, 25, 30, 35]
        let allowed = times.filter { limit.allows(at: $0, every: 10) }
        #expect(allowed == [0, 10, 25, 35])
        #expect(limit.isQuiet(at: 44) && !limit.isQuiet(at: 45))
    }

    @Test("the grace counts from the first call, and only once")
    func grace() {
        var limit = WarningLimit()
        let times: [UInt64] = [100, 102, 103, 112, 113]
        let allowed = times.filter { limit.allows(at: $0, every: 10, grace: 3) }
        #expect(allowed == [103, 113])
    }
}
