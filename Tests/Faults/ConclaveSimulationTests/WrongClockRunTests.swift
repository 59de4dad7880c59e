import ConclaveTestSupport
import ConclaveText
import Testing

@testable import ConclaveSimulation

@Suite("Simulated clusters with wrong clocks", .admitted(.computing)) struct WrongClockRunTests {
    private static let text = """
        500 ms  wrong-clock 2 86400 s
        600 ms  transfer 2
        1500 ms  kill 2
        1600 ms  restart 2
        2000 ms  transfer 2
        2500 ms  wrong-clock 2 -60 s
        """

    private func options(comparesClocks: Bool) throws -> RaftRunOptions {
        var options = RaftRunOptions()
        options.plan = try FaultPlan(text: Self.text)
        options.faultPhase = .seconds(3)
        options.comparesClocks = comparesClocks
        return options
    }

    @Test("a leader with a wrong clock stamps no time that is ahead")
    func compared() throws { _ = try RaftSimulation.run(seed: 1, options(comparesClocks: true)) }

    @Test("a leader that trusts its own clock is caught")
    func planted() throws {
        let options = try options(comparesClocks: false)
        let failure = #expect(throws: RaftRunFailure.self) { try RaftSimulation.run(seed: 1, options) }
        #expect(failure?.violation.contains("ms ahead") == true)
    }

    @Test("wrong clocks leave a seed's other faults as they are, and survive as text")
    func plans() throws {
        var options = RaftRunOptions()
        options.hasWrongClocks = true
        let plans = (1...8).map { RaftSimulation.plan(seed: $0, options) }
        #expect(Set(plans.map(\.hasWrongClocks)) == [false, true])
        for (seed, plan) in zip(UInt64(1)..., plans) {
            #expect(try FaultPlan(text: plan.description) == plan)
            let others = plan.steps.filter { !FaultPlan([$0]).hasWrongClocks }
            #expect(others == RaftSimulation.plan(seed: seed, RaftRunOptions()).steps)
        }
    }

    @Test("an invalid wrong clock is refused", arguments: ["1 5", "1 5 ms", "x 5 s", "1 99999999999 s", "1 2 3 s"])
    func invalid(_ words: String) {
        #expect(throws: TextError.self) { try FaultPlan(text: "1 ms wrong-clock \(words)") }
    }
}
