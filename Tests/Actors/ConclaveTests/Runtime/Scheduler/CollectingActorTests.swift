import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct CollectingActorTests {
    @Test("an actor that runs after the ready ones waits for all their messages")
    func runsLast() async throws {
        let system = ActorSystem("collecting", workers: 1, watchdog: nil)
        let order = Journal<String>()
        let collector = try system.spawn { Puppet(starting: { $0.runAfterReadyActors() }) }
        let senders = try (0..<3).map { _ in try system.spawn { Puppet() } }
        try system.spawn { Puppet() }.act { _ in
            for sender in senders {
                sender.act { _ in
                    order.note("sent")
                    collector.act { _ in order.note("received") }
                }
            }
        }
        #expect(await order.first(6) == ["sent", "sent", "sent", "received", "received", "received"])
        await system.shutdown()
    }
}
