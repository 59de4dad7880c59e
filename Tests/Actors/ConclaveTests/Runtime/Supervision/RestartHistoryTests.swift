import ConclaveTestSupport
import Testing

@testable import Conclave

@Suite(.admitted(.alone)) struct RestartHistoryTests {
    private let second: UInt64 = 1_000_000_000

    /// Whether each restart at these times in nanoseconds is allowed, with a new history.
    private func allowed(_ intensity: RestartIntensity, at instants: [UInt64]) -> [Bool] {
        var history = RestartHistory()
        return instants.map { history.restartsLeft(at: $0, intensity) >= 0 }
    }

    @Test("the maximum number of restarts is allowed within the period, and one more is not", .proves("restart-7"))
    func maximum() {
        let attempts = (0...3).map { $0 * second }
        #expect(allowed(RestartIntensity(3, per: .seconds(5)), at: attempts) == [true, true, true, false])
    }

    @Test("a maximum of zero allows none")
    func none() { #expect(allowed(RestartIntensity(0, per: .seconds(5)), at: [0]) == [false]) }

    @Test("a restart counts for exactly one period", .proves("restart-7"))
    func edge() {
        let intensity = RestartIntensity(1, per: .seconds(5))
        #expect(allowed(intensity, at: [second, 6 * second]) == [true, false])
        #expect(allowed(intensity, at: [second, 6 * second + 1]) == [true, true])
    }

    @Test("a restart that was not allowed still counts")
    func refusedCounts() {
        let attempts = [0, 3 * second, 6 * second, 20 * second]
        #expect(allowed(RestartIntensity(1, per: .seconds(5)), at: attempts) == [true, false, false, true])
    }
}
