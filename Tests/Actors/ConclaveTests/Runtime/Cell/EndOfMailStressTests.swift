import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(30))) struct EndOfMailStressTests {
    @Test("a message for which sendWhenRoom succeeds is received despite stop", arguments: [false, true])
    func race(isBounded: Bool) async throws {
        let end = ContinuousClock.now + stressDuration(testSize(quick: 0.4, full: 2)) / 2
        let system = ActorSystem("stress")
        let options = SpawnOptions(mailbox: isBounded ? .bounded(1000, overflow: .suspendSender) : .unbounded)
        repeat {
            let actor = try system.spawn(options: options) { Puppet() }
            let received = Counter()
            let act: Puppet.Act = { _ in received.up() }
            actor.act { $0.myself.stop() }
            var sent = 0
            // An actor that has ended refuses the message too.
            while (try? await actor.sendWhenRoom(.act(act))) != nil { sent += 1 }
            _ = try await actor.terminated()
            try #require(received.value == sent)
        } while ContinuousClock.now < end
        await system.shutdown()
    }
}
