import ConclaveTestSupport
import Testing

@testable import ConclaveConcurrencyTour

@Suite("Promises", .admitted(.alone), .timeLimit(.minutes(1)))
struct PromiseTests {
    private struct Failure: Error {}

    @Test("an error skips the next steps and reaches the end of the chain")
    func errors() async throws {
        let steps = Promise<Int> { throw Failure() }.then { $0 + 1 }.then { "\($0)" }
        await #expect(throws: Failure.self) { try await steps.value }
        let all = Promise<Int>.all([Promise { 1 }, Promise { throw Failure() }, Promise { 3 }])
        await #expect(throws: Failure.self) { try await all.value }
    }

    @Test("all promises together have the values in order")
    func all() async throws {
        let squares = (0..<1000).map { number in Promise { number * number } }
        #expect(try await Promise.all(squares).value == (0..<1000).map { $0 * $0 })
        #expect(try await Promise<Int>.all([]).value == [])
    }
}
