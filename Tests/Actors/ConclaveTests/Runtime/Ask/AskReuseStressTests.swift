import ConclaveTestSupport
import Synchronization
import Testing

@testable import Conclave

/// The reuse of an ask races with late replies, timeouts and dropped tokens. The end of a hold races with system mail.
@Suite(.admitted(.alone), .timeLimit(.minutes(30))) struct AskReuseStressTests {
    private enum Treatment: CaseIterable {
        case reply, replyTwice, drop, raceWithTimeout

        var timeout: Duration { self == .raceWithTimeout ? .microseconds(2) : .seconds(60) }

        func allows(_ result: String, for number: Int) -> Bool {
            result == (self == .drop ? "unanswered" : "\(number)") || self == .raceWithTimeout && result == "timeout"
        }
    }

    private struct Request {
        let number: Int
        let treatment: Treatment
        let reply: Reply<Int>

        func treat() {
            if treatment == .replyTwice || treatment == .raceWithTimeout {
                Task.detached {
                    _ = reply.remainingTime
                    reply(number)
                }
            }
            if treatment == .reply || treatment == .replyTwice { reply(number) }
        }
    }

    private struct Server: Behavior {
        func receive(_ request: consuming Request, _ context: borrowing Context<Request>) { request.treat() }
    }

    private struct AsyncServer: AsyncBehavior {
        func receive(_ request: consuming Request, _ context: borrowing Context<Request>) async { request.treat() }
    }

    private struct AwaitingClient: AsyncBehavior {
        let servers: [ActorRef<Request>]
        let verdicts: Journal<String>
        var random: TestRandom

        mutating func receive(_ number: Int, _ context: borrowing Context<Int>) async throws {
            let treatment = Treatment.allCases.randomElement(using: &random) ?? .reply
            let result: Result<Int, any Error>
            do {
                let value = try await servers[number / 20 % servers.count].ask(timeout: treatment.timeout) {
                    Request(number: number, treatment: treatment, reply: $0)
                }
                result = .success(value)
            } catch {
                result = .failure(error)
            }
            let text = describe(result)
            guard treatment.allows(text, for: number) else {
                return verdicts.note("awaited ask \(number), \(treatment): \(text)")
            }
            if number == 300 { verdicts.note("done") }
            context.myself.send(number + 1)
        }
    }

    private struct Client: Behavior {
        enum Message { case result(Int, Treatment, Result<Int, any Error>), other }
        let server: ActorRef<Request>
        let verdicts: Journal<String>
        var random: TestRandom
        var number = 0
        var holds = false

        mutating func started(_ context: borrowing Context<Message>) { ask(context) }

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            guard case .result(let asked, let treatment, let result) = message else {
                if holds { verdicts.note("a message overtook result \(number)") }
                return
            }
            let text = describe(result)
            guard asked == number, treatment.allows(text, for: number) else {
                return verdicts.note("ask \(number), \(treatment): \(text)")
            }
            if number == 300 { verdicts.note("done") }
            ask(context)
        }

        private mutating func ask(_ context: borrowing Context<Message>) {
            number += 1
            holds = .random(using: &random)
            let number = number
            let treatment = Treatment.allCases.randomElement(using: &random) ?? .reply
            context.ask(server, timeout: treatment.timeout, holdingMailbox: holds) {
                Request(number: number, treatment: treatment, reply: $0)
            } _: {
                .result(number, treatment, $0)
            }
            context.myself.send(.other)
        }
    }

    @Test("each ask of an actor ends with its own result", .proves("ask-1", "ask-2", "ask-13"))
    func outcomes() async throws {
        var random = TestRandom.seeded()
        let end = ContinuousClock.now + stressDuration(testSize(quick: 0.2, full: 1))
        repeat {
            let system = ActorSystem("stress")
            try await run(in: system, &random)
            await system.shutdown()
            try await waitUntil { system.liveCellCount == 0 && system.timers.all.isEmpty }
        } while ContinuousClock.now < end
    }

    /// The clients still ask when this returns.
    private func run(in system: ActorSystem, _ random: inout TestRandom) async throws {
        let verdicts = Journal<String>()
        let server = try system.spawn { Server() }
        let clients = try (0..<4).map { _ in
            let seed = random.next()
            return try system.spawn { Client(server: server, verdicts: verdicts, random: TestRandom(seed: seed)) }
        }
        let servers = [server, try system.spawn { AsyncServer() }]
        let seed = random.next()
        try system.spawn { AwaitingClient(servers: servers, verdicts: verdicts, random: TestRandom(seed: seed)) }.send(
            1
        )
        if Bool.random(using: &random) {
            try system.spawn { KeyedActors(idleTime: .seconds(1)) { (_: Int) in Puppet() } }
        }
        try await waitUntil {
            _ = await system.snapshot()
            return verdicts.count > clients.count
        }
        #expect(verdicts.entries == Array(repeating: "done", count: clients.count + 1))
        clients[0].kill()
    }

    @Test("a watch stays visible while other threads clear the bit of its shard", .proves("key-3"))
    func taskWatches() async throws {
        let system = ActorSystem("stress")
        let end = ContinuousClock.now + stressDuration(testSize(quick: 0.1, full: 1))
        await withTaskGroup(of: Void.self) { group in
            group.addTask { while ContinuousClock.now < end { for _ in 0..<256 { _ = system.taskWatches.isActive } } }
            var missed = 0
            repeat {
                system.taskWatches.add(1, in: 3)
                if !system.taskWatches.isActive { missed += 1 }
                system.taskWatches.add(-1, in: 3)
            } while ContinuousClock.now < end
            #expect(missed == 0)
        }
        let isQuiet = (0..<256).allSatisfy { _ in !system.taskWatches.isActive }
        let bits = system.taskWatches.usedShards.pointee.load(ordering: .relaxed)
        #expect(isQuiet && bits == 0)
        await system.shutdown()
    }
}
