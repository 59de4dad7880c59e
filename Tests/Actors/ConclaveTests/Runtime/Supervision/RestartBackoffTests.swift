import ConclaveTestSupport
import Testing

@testable import Conclave

@Suite(.admitted(.alone)) struct RestartBackoffTests {
    private let second: UInt64 = 1_000_000_000

    @Test("the wait after n earlier failures is min(max, min * 2^n)", .proves("restart-11"))
    func doubling() {
        let history = BackoffHistory(RestartBackoff(.seconds(1), upTo: .seconds(10), jitter: 0))
        let waits: [UInt64] = (0..<1000).map { _ in history.delay(at: 0, random: 0) / second }
        #expect(waits.starts(with: [1, 2, 4, 8]))
        #expect(Set(waits.dropFirst(4)) == [10])
    }

    @Test("after a reset, the wait is the shortest again")
    func reset() {
        var backoff = Backoff(minimum: .milliseconds(10), maximum: .milliseconds(75))
        #expect(backoff.next() == .milliseconds(10))
        #expect(backoff.next(afterLifetime: .seconds(3600)) == .milliseconds(20))
        backoff.reset()
        #expect(backoff.next() == .milliseconds(10))
    }

    @Test("jitter shortens a wait, so the maximum holds", .proves("restart-11"), arguments: [0.0, 0.2, 1.0])
    func jitter(_ share: Double) {
        var random = TestRandom.seeded()
        let backoff = BackoffHistory(RestartBackoff(.milliseconds(3), upTo: .seconds(2), jitter: share))
        let whole = BackoffHistory(RestartBackoff(.milliseconds(3), upTo: .seconds(2), jitter: 0))
        var shortened = 0
        for _ in 0..<1000 {
            let wait = backoff.delay(at: 0, random: random.next())
            let most = whole.delay(at: 0, random: 0)
            #expect(wait <= most && Double(wait) >= Double(most) * (1 - share))
            if wait < most { shortened += 1 }
        }
        #expect(share == 0 ? shortened == 0 : shortened > 900)
    }

    @Test("the failures in a row end after exactly the quiet time", .proves("restart-11"))
    func quietTime() {
        let history = BackoffHistory(
            RestartBackoff(.seconds(1), upTo: .seconds(60), jitter: 0, quietTime: .seconds(30))
        )
        history.recordStart(at: 0)
        #expect(history.delay(at: 0, random: 0) == second)
        history.recordStart(at: second)
        #expect(history.delay(at: 31 * second - 1, random: 0) == 2 * second)
        history.recordStart(at: 40 * second)
        #expect(history.delay(at: 70 * second, random: 0) == second)
    }
}
