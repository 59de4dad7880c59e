import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(5))) struct HeldMailboxStressTests {
    private struct Successor: Behavior {
        func receive(_ request: consuming (Int, Reply<Int>), _ context: borrowing Context<(Int, Reply<Int>)>) {
            request.1(request.0 + 1)
        }
    }

    /// Loses an increment if it receives one before the answer to the previous one.
    private struct Count {
        enum Message { case increment, counted(Int), read(Reply<Int>) }
        let successor: ActorRef<(Int, Reply<Int>)>
        var value = 0

        mutating func handle(_ message: Message, _ context: borrowing Context<Message>) {
            switch message {
            case .increment:
                context.ask(successor, timeout: .seconds(200), holdingMailbox: true) { [value] in
                    (value, $0)
                } _: {
                    .counted((try? $0.get()) ?? .min)
                }
            case .counted(let next): value = next
            case .read(let reply): reply(value)
            }
        }
    }

    private struct Plain: Behavior {
        var count: Count
        mutating func receive(_ message: consuming Count.Message, _ context: borrowing Context<Count.Message>) {
            count.handle(message, context)
        }
    }

    private struct Awaiting: AsyncBehavior {
        var count: Count
        mutating func receive(_ message: consuming Count.Message, _ context: borrowing Context<Count.Message>) async {
            count.handle(message, context)
            await Task.yield()
        }
    }

    @Test("no message overtakes the answer while several workers send, ask and reply")
    func increments() async throws {
        let system = ActorSystem("held", workers: 4)
        let successor = try system.spawn { Successor() }
        let counts = try (0..<8).map { number in
            let options = SpawnOptions(mailbox: number < 4 ? .unbounded : .bounded(2000, overflow: .fail))
            return number % 2 == 0
                ? try system.spawn(options: options) { Plain(count: Count(successor: successor)) }
                : try system.spawn(options: options) { Awaiting(count: Count(successor: successor)) }
        }
        for _ in 0..<1000 { for count in counts { count.send(.increment) } }
        for count in counts { #expect(try await count.ask(timeout: .seconds(200)) { .read($0) } == 1000) }
        await system.shutdown()
    }
}
