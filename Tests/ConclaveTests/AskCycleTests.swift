import Conclave
import TestSupport
import Testing

/// Two handlers that await each other are not always in a deadlock.
@Suite(.timeLimit(.minutes(2))) struct AskCycleTests {
    @Test("a handler that has passed its token on can await the actor that awaits it")
    func passedOn() async throws {
        let system = ActorSystem("cycle")
        let (first, second) = (try system.spawn { AsyncPuppet() }, try system.spawn { AsyncPuppet() })
        let (bothAwait, results) = (AsyncGate(), Journal<String>())
        let askBack: @Sendable (Reply<Int>) async -> Void = { reply in
            Task.detached {
                await bothAwait.wait()
                reply(7)
            }
            let result = await askFailure {
                try await first.ask(timeout: .seconds(600)) { (back: Reply<Int>) in
                    bothAwait.open()
                    return .count(back)
                }
            }
            results.note(result)
        }
        first.act { _ in
            let result = await askFailure {
                try await second.ask(timeout: .seconds(600)) { (reply: Reply<Int>) in .act { _ in await askBack(reply) }
                }
            }
            results.note(result)
        }
        #expect(await results.first(2) == ["answered: 7", "answered: 2"])
        await system.shutdown()
    }
}
