import Dispatch
import Testing

@testable import Conclave

@Suite(.timeLimit(.minutes(1))) struct LingerTests {
    private static func occupying(_ places: Int, _ body: () -> Void) {
        if places == 0 { body() } else { Linger.allow { _ in occupying(places - 1, body) } }
    }

    static func runDelayedWork(occupiedPlaces: Int) async throws {
        let delay = 5_000_000
        let queue = DispatchQueue(label: "delayed")
        let times = Journal<DispatchTime>()
        let start = DispatchTime.now()
        occupying(occupiedPlaces) {
            Linger.run(on: queue, afterNanoseconds: delay) { times.note(.now()) }
            queue.sync {}
        }
        // A thread that sleeps keeps its queue until the work is done.
        if occupiedPlaces == 0 { #expect(times.count == 1) }
        let time = try #require(await times.first(1).first)
        #expect(time >= start + .nanoseconds(delay))
    }

    @Test("delayed work runs once its time has come, also if no thread may sleep")
    func delayedWork() async {
        // In a separate process, because the limit is per process.
        await #expect(processExitsWith: .success) {
            for places in [0, Linger.limit] { try await LingerTests.runDelayedWork(occupiedPlaces: places) }
        }
    }
}
