import ConclaveTestSupport
import Testing

@testable import Conclave

@Suite(.admitted(.alone)) struct LateHookTests {
    @Test("a stopping hook that begins after its deadline gets the whole timeout", .proves("stop-4"))
    func lateHook() async throws {
        let world = SteppedWorld()
        let secondsLeft = Journal<UInt64?>()
        let actor = try world.system.spawn {
            Puppet(stopping: { [time = world.time] _, context in
                let wait = context.cell.latestCodeDeadline.wait(at: time.now)
                secondsLeft.note(wait.map { $0 / 1_000_000_000 })
            })
        }
        world.system.stop(actor)
        // No worker is free for a minute.
        world.advance(by: .seconds(60))
        #expect(secondsLeft.entries == [5])
        await world.shutdown()
    }
}
