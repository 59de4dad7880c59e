import Conclave
import ConclaveTestSupport
import Dispatch
import Foundation
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct ReplyTests {
    private struct Refused: Error, Equatable { let amount: Int }

    private struct Purse: Behavior {
        enum Message { case pay(Int, Reply<Int>), never(Reply<Int>) }
        var left = 10
        var kept: [Reply<Int>] = []

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch consume message {
            case .pay(let amount, let reply):
                guard amount <= left else { return reply(throwing: Refused(amount: amount)) }
                left -= amount
                reply(left)
            case .never(let reply): kept.append(reply)
            }
        }
    }

    @Test("an actor can reply with an error, and lives on", .proves("ask-6"))
    func throwing() async throws {
        let system = ActorSystem("replies")
        let purse = try system.spawn { Purse() }
        await #expect(throws: Refused(amount: 11)) { try await purse.ask { .pay(11, $0) } }
        #expect(try await purse.ask { .pay(4, $0) } == 6)
        let answers = Journal<String>()
        let asker = try system.spawn { Puppet(answers) }
        asker.act { context in
            context.ask(purse, { (reply: Reply<Int>) in .pay(7, reply) }) { .note(describe($0)) }
        }
        #expect(await answers.first(1) == ["Refused"])
        await system.shutdown()
    }

    @Test("a reply after an error is counted as late")
    func late() async throws {
        let system = ActorSystem("late")
        let tokens = Journal<Reply<Int>>()
        let keeper = try system.spawn { TokenKeeper(tokens: tokens) }
        let ask = Task { try await keeper.ask { $0 } as Int }
        let reply = await tokens.first(1)[0]
        reply(throwing: Planned())
        await #expect(throws: Planned.self) { try await ask.value }
        let before = system.lateReplyCount
        reply(1)
        reply(throwing: Planned())
        #expect(system.lateReplyCount == before + 2)
        await system.shutdown()
    }

    private struct TokenKeeper: Behavior {
        let tokens: Journal<Reply<Int>>
        mutating func receive(_ message: consuming Reply<Int>, _ context: borrowing Context<Reply<Int>>) {
            tokens.note(message)
        }
    }

    @Test("a thread can ask and wait for the reply, an error or a timeout", .proves("ask-7"))
    func blocking() async throws {
        let system = ActorSystem("blocking")
        let purse = try system.spawn { Purse() }
        let bounded = try system.spawn(options: SpawnOptions(mailbox: .bounded(1, overflow: .suspendSender))) {
            Purse()
        }
        let answers = Journal<String>()
        await onOwnThread {
            for result in [
                Result { try purse.askBlocking { .pay(3, $0) } }, Result { try bounded.askBlocking { .pay(2, $0) } },
                Result { try purse.askBlocking { .pay(8, $0) } },
                Result { try purse.askBlocking(timeout: .milliseconds(10)) { .never($0) } },
            ] { answers.note(describe(result)) }
        }
        await system.shutdown()
        await onOwnThread { answers.note(describe(Result { try purse.askBlocking { .pay(1, $0) } })) }
        #expect(answers.entries == ["7", "8", "Refused", "timeout", "noProcess"])
        #expect(system.liveTimerCount == 0)
    }

    @Test("an actor that blocks its thread with an ask is told what to use", .proves("ask-7"))
    func blockingActor() async {
        await #expect(processExitsWith: .failure) {
            let system = ActorSystem("blocking")
            let purse = try system.spawn { Purse() }
            let actor = try system.spawn { Puppet() }
            actor.act { _ in _ = try purse.askBlocking { .pay(1, $0) } }
            try await actor.settle()
        }
    }
}
