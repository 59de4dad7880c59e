import Conclave
import ConclaveTestSupport
import Foundation
import Testing

/// Calls that wait, made by an actor's code. An optimised build must print the messages too.
@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct BlockingCallTests {
    @Test("a blocking action can wait for agents and actors, but not for its own agent", .proves("agent-11"))
    func inBlockingAction() async {
        await #expect(processExitsWith: .success) {
            let system = ActorSystem("blocking", workers: 1)
            let actor = try system.spawn { Puppet() }
            let other = Agent(7, in: system)
            let ended = Agent(0, in: system)
            ended.stop()
            _ = try await ended.terminated()
            let agent = Agent([String](), in: system)
            agent.sendBlocking { answers in
                answers.append(describe(Result { try actor.askBlocking(timeout: .seconds(45)) { .count($0) } }))
                for asked in [other, ended] {
                    answers.append(describe(Result { try asked.getBlocking(timeout: .seconds(45)) }))
                }
                answers.append(describe(Result { try agent.getBlocking(timeout: .seconds(45)) }))
            }
            #expect(try await agent.get(timeout: .seconds(60)) == ["1", "7", "noProcess", "selfCall"])
        }
    }

    @Test("getBlocking in an action of send ends the process, and says why", .proves("ask-7"))
    func inPlainAction() async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent]) {
            let system = ActorSystem("blocking")
            let other = Agent(7, in: system)
            let agent = try Agent(0, in: system, name: "reader")
            agent.send { $0 = try other.getBlocking() }
            await agent.settled()
        }
        #expect(Self.errorText(of: result).contains("/reader must not block its thread with getBlocking"))
    }

    @Test("an actor that awaits its system's shutdown ends the process, and says why", .proves("stop-15"))
    func ownShutdown() async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent]) {
            let system = ActorSystem("blocking")
            let actor = try system.spawn("closer") { AsyncPuppet() }
            actor.act { _ in await system.shutdown() }
            try await actor.settle()
        }
        #expect(Self.errorText(of: result).contains("/closer waits for its own system to end"))
    }

    private static func errorText(of result: ExitTest.Result?) -> String {
        String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
    }
}
