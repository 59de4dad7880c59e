import ConclaveTestSupport
import Testing

@testable import ConclaveLinearizability

@Suite(.admitted(.computing)) struct CheckerComparisonTests {
    @Test("each search agrees with the reference on small histories of each model")
    func agreesWithReference() {
        var random = TestRandom.seeded()
        let runs = testSize(quick: 50, full: 150)
        let results = [
            CheckerComparison.register(initial: nil, swaps: true).run(runs, operations: 12, &random),
            CheckerComparison.register(initial: "a", swaps: false).run(runs, operations: 12, &random),
            CheckerComparison.strings(swaps: true).run(runs, operations: 8, &random),
            CheckerComparison.strings(swaps: false).run(runs, operations: 8, &random),
            CheckerComparison.list.run(runs, operations: 8, &random),
            CheckerComparison.counter(steps: [0, 1, 2, 3]).run(runs, operations: 6, &random),
            CheckerComparison.counter(steps: [-1, 1, 2, .max]).run(runs, operations: 6, &random),
            CheckerComparison.queue.run(runs, operations: 6, &random),
        ]
        for difference in results.compactMap(\.difference) { Issue.record("\(difference)") }
        let passed = results.map(\.passed).reduce(0, +)
        #expect(passed > runs && passed < runs * results.count)
    }
}
