// Every approach does the three jobs correctly.

import ConclaveTestSupport
import Testing

@testable import ConclaveConcurrencyTour

@Suite("Approaches", .admitted(.alone), .timeLimit(.minutes(1)))
struct ApproachTests {
    @Test("each approach does its jobs correctly", arguments: Approach.all.map(\.name))
    func jobs(name: String) async throws {
        let approach = try #require(Approach.all.first { $0.name == name })
        let jobs = Jobs(.small)
        for job in Job.allCases {
            let time = try await approach.run(job, of: jobs)
            #expect(time != .zero)
        }
    }

    @Test("a lost update in any job is found")
    func lostUpdate() async {
        let jobs = Jobs(Size(numbers: 10, transfers: 10, conversations: 1))
        var wrong = Approach(name: "wrong", heading: "", about: "", file: "")
        wrong.sum = { _ in 0 }
        wrong.transfer = { _ in Array(repeating: Transfers.openingBalance, count: Transfers.accounts) }
        wrong.converse = { _ in [0] }
        for job in Job.allCases {
            await #expect(throws: WrongResult.self) { try await wrong.run(job, of: jobs) }
        }
    }
}
