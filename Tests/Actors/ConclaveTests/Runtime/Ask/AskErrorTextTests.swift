import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct AskErrorTextTests {
    private struct Caller: AsyncBehavior {
        let asked: ActorRef<Puppet.Message>

        func receive(_ message: consuming Void, _ context: borrowing Context<Void>) async throws {
            _ = try await asked.ask(timeout: .milliseconds(20)) { .keep($0) }
        }
    }

    private let system = ActorSystem("asks", failureOutput: .none)
    private let ask = "asked /slow with a message of type ConclaveTests.Puppet.Message"
    private var timeout: String { "the actor did not reply in time (\(ask) and a timeout of 0.02 seconds)" }

    private func text(of body: () async throws -> Int) async -> String {
        do { return "\(try await body())" } catch { return "\(error)" }
    }

    @Test("each kind of timeout names the actor, the type of the message and the time", .proves("ask-16"))
    func timeouts() async throws {
        let slow = try system.spawn("slow") { Puppet() }
        #expect(await text { try await slow.ask(timeout: .milliseconds(20)) { .keep($0) } } == timeout)
        let lines = Journal<String>()
        system.onLog(from: .error) { lines.note($0.text) }
        try system.spawn("caller") { Caller(asked: slow) }.send(())
        try await waitUntil { lines.count == 1 }
        try system.spawn { Puppet(lines) }.act { context in
            context.ask(slow, timeout: .milliseconds(20), { .keep($0) }) { result in
                if case .failure(let error) = result { .note("\(error)") } else { .note("answered") }
            }
        }
        try await waitUntil { lines.count == 2 }
        #expect(lines.entries == ["/caller failed: \(timeout)", timeout])
        await system.shutdown()
    }

    @Test("the other errors without a reason name the ask too", .proves("ask-16"))
    func others() async throws {
        let slow = try system.spawn("slow") { Puppet() }
        let dropped = await text { try await slow.ask(timeout: .seconds(45)) { .drop($0) } }
        #expect(dropped == "the actor dropped the request without a reply (\(ask))")
        slow.stop()
        _ = try await slow.terminated()
        #expect(await text { try await slow.ask { .count($0) } } == "the actor has ended (\(ask))")
        await system.shutdown()
    }

    @Test("a timeout that an actor passes on still names the actor that was slow", .proves("ask-16"))
    func passedOn() async throws {
        struct Front: Behavior {
            let asked: ActorRef<Puppet.Message>

            func receive(_ reply: consuming Reply<Int>?, _ context: borrowing Context<Reply<Int>?>) {
                guard let reply = consume reply else { return }
                context.ask(asked, timeout: .milliseconds(20), { .keep($0) }) { result in
                    reply(with: result)
                    return nil
                }
            }
        }
        let slow = try system.spawn("slow") { Puppet() }
        let front = try system.spawn("front") { Front(asked: slow) }
        #expect(await text { try await front.ask(timeout: .seconds(45)) { $0 } } == timeout)
        await system.shutdown()
    }
}
