// Measurements whose result does not depend on the speed of the machine.

import ConclaveTestSupport
import Testing

@testable import ConclaveConcurrencyTour

@Suite("Measurements", .admitted(.alone))
struct MeasurementTests {
    private let size = Size(numbers: 0, transfers: 100_000, conversations: 0)

    // Fails with the thread sanitizer, whose own memory is copied too.
    @Test("a child copies objects that it reads, but not plain data")
    func copyOnWrite() async throws {
        // Enough data to outweigh the 40 to 50 page faults that the code of a debug build causes.
        let size = Size(numbers: 0, transfers: 500_000, conversations: 0)
        let copied = try await Question.copyOnWrite.measure(size).rows.map { $0.values[0].amount }
        let plain = copied[0]
        let objects = copied[1]
        let marked = copied[2]
        let table = copied[3]
        #expect(objects > 10 * plain)
        #expect(marked > 10 * plain)
        #expect(marked > 3 * table)
    }

    // CPU time cannot be compared here: on a busy machine, a polling thread that yields gets almost none.
    @Test("a thread that waits on a condition variable wakes only for work")
    func polling() async throws {
        let row = try #require(try await Question.polling.measure(size).rows.last)
        // Once for each signal, with room for spurious wake-ups.
        #expect(row.name == "Condition variable" && row.values[2].amount <= 2)
    }
}
