// Every question has an answer with numbers.

import ConclaveTestSupport
import Testing

@testable import ConclaveConcurrencyTour

@Suite("Questions", .admitted(.alone))
struct QuestionTests {
    @Test("each question is measured and answered", arguments: Question.all.map(\.name))
    func answer(name: String) async throws {
        let question = try #require(Question.all.first { $0.name == name })
        let finding = try await question.measure(.small)
        #expect(!finding.rows.isEmpty)
        for row in finding.rows {
            #expect(row.values.count == finding.columns.count - 1, "\(row.name)")
            for value in row.values { #expect(value.amount.isFinite, "\(row.name)") }
        }
        #expect(finding.answer.contains { $0.isNumber })
    }

    @Test("a comparison is true for either order of the amounts")
    func comparisons() {
        #expect(comparison(30, "long", 10) == "3 times as long as")
        #expect(comparison(10, "long", 20) == "0.5 times as long as")
        #expect(comparison(10.4, "long", 10) == "about as long as")
        #expect(ranking([("a thread", 12), ("a task", 0.5)], "kB") == "a task 0.5 kB and a thread 12 kB")
    }

    @Test("medians ignore one disturbed run and keep contenders apart")
    func disturbedRun() async {
        var runs = 0
        let results = await medians(of: [1.0, 2.0]) { contender in
            runs += 1
            return [runs == 3 ? 1_000 : contender]
        }
        #expect(results == [[1], [2]])
        #expect(percentile(99, of: (1...100).map(Double.init)) == 99)
        #expect(percentile(50, of: [3, 1, 2]) == 2)
    }
}
