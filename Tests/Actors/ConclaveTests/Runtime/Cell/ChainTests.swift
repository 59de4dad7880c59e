import ConclaveTestSupport
import Testing

@testable import Conclave

/// Long chains of objects that own each other must be released without recursion. Each test runs in a separate process,
/// because a stack overflow ends it.
@Suite(.admitted(.alone), .timeLimit(.minutes(3))) struct ChainTests {
    private static var length: Int { testSize(quick: 20_000, full: 100_000) }

    /// Asks another `Asker` before it replies.
    private struct Asker: Behavior {
        enum Message: Sendable {
            case pass(Int, to: ActorRef<Message>, Reply<Int>)
            case answered(Result<Int, any Error>, Reply<Int>)
        }
        let reachedEnd: Journal<Int>
        private var kept: Reply<Int>?

        init(_ reachedEnd: Journal<Int>) { self.reachedEnd = reachedEnd }

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) throws {
            switch consume message {
            case .pass(0, _, let reply):
                kept = reply
                reachedEnd.note(0)
            case .pass(let left, let other, let reply):
                let myself = context.myself
                context.ask(other, timeout: .seconds(600)) {
                    .pass(left - 1, to: myself, $0)
                } _: {
                    .answered($0, reply)
                }
            case .answered(let answer, let reply): reply(try answer.get())
            }
        }
    }

    /// Two actors ask each other, and the last token is kept. `end` ends the actors.
    private static func endPendingAsks(
        _ end: (ActorSystem, [ActorRef<Asker.Message>]) async throws -> Void
    ) async throws {
        let system = ActorSystem("asks", failureOutput: .none)
        let reachedEnd = Journal<Int>()
        let askers = try (0..<2).map { _ in try system.spawn { Asker(reachedEnd) } }
        let first = Task {
            await askFailure {
                try await askers[0].ask(timeout: .seconds(600)) { .pass(length, to: askers[1], $0) }
            }
        }
        #expect(await reachedEnd.first(1, within: 60) == [0])
        try await end(system, askers)
        await system.shutdown()
        #expect(!(await first.value).hasPrefix("answered"))
        #expect(system.liveTimerCount == 0)
    }

    @Test("a chain of many pending asks survives the shutdown of its system")
    func asksAtShutdown() async {
        await #expect(processExitsWith: .success) {
            try await Self.endPendingAsks { system, _ in await system.shutdown() }
        }
    }

    @Test("a chain of many pending asks survives the end of its actors, in either order")
    func asksAtEnd() async {
        await #expect(processExitsWith: .success) {
            for order in [[0, 1], [1, 0]] {
                try await Self.endPendingAsks { _, askers in
                    for index in order {
                        askers[index].kill()
                        _ = try await askers[index].terminated()
                    }
                }
            }
        }
    }

    /// Keeps what it receives.
    private struct Holder: Behavior {
        enum Message {
            case timers(Int, Reply<Void>)
            case monitors(Int, Reply<Void>)
            case timer(ActorTimer?)
            case monitor(Monitor?)
        }
        var timer: ActorTimer?
        var monitor: Monitor?

        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            switch consume message {
            case .timers(let count, let reply):
                for _ in 0..<count { timer = context.after(.seconds(600), send: .timer(timer)) }
                reply()
            case .monitors(let count, let reply):
                let myself = context.myself
                for _ in 0..<count { monitor = context.monitor(myself) { [monitor] _ in .monitor(monitor) } }
                reply()
            case .timer, .monitor: break
            }
        }
    }

    @Test("many timers and monitors that own each other are released")
    func timersAndMonitors() async {
        await #expect(processExitsWith: .success) {
            let system = ActorSystem("timers")
            let holder = try system.spawn { Holder() }
            try await holder.ask(timeout: .seconds(60)) { .timers(Self.length, $0) }
            try await holder.ask(timeout: .seconds(60)) { .monitors(Self.length, $0) }
            await system.shutdown()
            #expect(system.liveTimerCount == 0)
        }
    }

    private struct Link: Sendable { let channel: Channel<Link>? }

    @Test("many channels that own each other are released")
    func channels() async {
        await #expect(processExitsWith: .success) {
            var last: Channel<Link>?
            for _ in 0..<Self.length {
                let channel = Channel<Link>(capacity: 1)
                #expect(channel.trySend(Link(channel: last)))
                last = channel
            }
            last = nil
        }
    }

    @Test("many topics that publish to each other are released")
    func topics() async {
        await #expect(processExitsWith: .success) {
            let system = ActorSystem("topics")
            let actor = try system.spawn { Puppet() }
            var last: Topic<Int>?
            for _ in 0..<Self.length {
                let topic = Topic<Int>()
                topic.subscribe(actor) { [last] in
                    last?.publish($0)
                    return nil
                }
                last = topic
            }
            last = nil
            await system.shutdown()
        }
    }

    private struct Page: Sendable { let next: Agent<Page>? }

    @Test("many agents whose states own each other are released")
    func agents() async {
        await #expect(processExitsWith: .success) {
            let system = ActorSystem("agents")
            var last: Agent<Page>?
            for _ in 0..<(Self.length / 2) { last = Agent(Page(next: last), in: system) }
            await system.shutdown()
            last = nil
        }
    }

    private struct Blame: Error { let culprit: ActorRef<Puppet.Message>? }

    @Test("many actors whose errors own each other are released")
    func errors() async {
        await #expect(processExitsWith: .success) {
            let system = ActorSystem("errors", failureOutput: .none)
            var last: ActorRef<Puppet.Message>?
            for _ in 0..<(Self.length / 2) {
                let actor = try system.spawn { Puppet() }
                actor.act { [last] _ in throw Blame(culprit: last) }
                last = actor
            }
            _ = try await last?.terminated()
            await system.shutdown()
            last = nil
        }
    }

    @Test("a snapshot of many nested actors is released")
    func snapshots() async {
        await #expect(processExitsWith: .success) {
            var tree = ActorSnapshot.nothing
            for _ in 0..<Self.length {
                var parent = ActorSnapshot.nothing
                parent.children = [tree]
                tree = parent
            }
            tree = .nothing
        }
    }

    @Test("an error that passes through a chain of asks does not grow with it")
    func nestedErrors() {
        let first = AskError.stopped(by: .failed(Planned()))
        let second = AskError.stopped(by: .failed(first))
        let third = AskError.stopped(by: .failed(second))
        for error in [first, second, third] { #expect("\(error)" == "\(first)") }
        // A stop is not a failure, so the actor's own reason is kept.
        let stopped = AskError.stopped(by: .failed(AskError.stopped(.shutdown)))
        #expect("\(stopped)" != "\(AskError.stopped(.shutdown))")
    }
}
