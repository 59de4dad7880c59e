// Examples of Sources/Manual/Concepts.md
// Examples of Sources/Manual/Reference/ActorRules.md
// Examples of Sources/Manual/Reference/PatternRules.md
// Examples of Sources/Manual/Reference/ProcessEffects.md
// Examples of Sources/Manual/Reference/FromSwiftActors.md
// DocumentationTests runs them.

import Conclave
import Testing

enum ConceptsArticle {
    struct Account: Behavior {
        enum Message { case deposit(Int), balance(Reply<Int>) }
        var total = 0

        mutating func receive(_ message: Message, _ context: borrowing Context<Message>) throws {
            switch message {
            case .deposit(let amount): total += amount
            case .balance(let reply): reply(total)
            }
        }
    }
}

enum ActorRulesArticle {
    nonisolated final class Draft { var lines: [String] = [] }

    struct Editor: Behavior {
        let next: ActorRef<Draft>

        mutating func receive(_ message: Draft, _ context: borrowing Context<Draft>) {
            // SAFETY: the sender has given up the draft.
            nonisolated(unsafe) let draft = message  // this actor keeps no reference to it
            draft.lines.append("checked")
            next.send(draft)
        }
    }

    struct Session: Behavior {
        enum Message { case exit(Exit) }
        let socket: ActorRef<[UInt8]>

        mutating func started(_ context: borrowing Context<Message>) {
            context.trapExits { .exit($0) }
            context.link(socket)
        }
        mutating func receive(_ message: Message, _ context: borrowing Context<Message>) {
            if case .exit(let exit) = message, exit.isFrom(socket) { context.stop() }
        }
    }

    struct Checksums: AsyncBehavior {
        typealias Message = (parts: [[Int]], reply: Reply<Int>)

        mutating func receive(_ job: Message, _ context: borrowing Context<Message>) async {
            let (parts, reply) = job
            let sum = await withTaskGroup { group in
                for part in parts { group.addTask(executorPreference: globalConcurrentExecutor) { part.reduce(0, &+) } }
                return await group.reduce(0, &+)
            }
            reply(sum)
        }
    }

    static func run() async throws {
        let system = ActorSystem("rules")
        let printer = try Probe<Draft>(in: system)
        try system.spawn { Editor(next: printer.ref) }.send(Draft())
        #expect(try await printer.next().lines == ["checked"])
        var punctual = SpawnOptions.transient
        punctual.startTimeout = .seconds(10)
        let sum = Agent(0, in: system)
        for count in 1...3 { sum.send(count) { total, count in total += count } }
        let index = try Agent([String: Int](), in: system, rules: AgentRules(copiesForSnapshots: false))
        let position = try await index.ask { $0["tea"] }
        try system.spawn(options: punctual) { ConceptsArticle.Account() }
        #expect(try await sum.get() == 6)
        #expect(position == nil)
        let socket = try Probe<[UInt8]>(in: system)
        let session = try system.spawn { Session(socket: socket.ref) }
        socket.ref.kill()
        _ = try await session.terminated()
        let checksums = try system.spawn { Checksums() }
        #expect(try await checksums.ask { (parts: [[1, 2], [3]], reply: $0) } == 6)
        await system.shutdown()
    }
}

enum FromSwiftActors {
    typealias Account = ConceptsArticle.Account

    static func run() async throws {
        let system = ActorSystem("native")
        let account = try system.spawn { Account() }
        let balance = try await withTaskExecutorPreference(system.taskExecutor) {
            try await account.ask { .balance($0) }
        }
        #expect(balance == 0)
        var options = SpawnOptions()
        options.borrowsTaskThreads = true
        let quick = try system.spawn(options: options) { Account() }
        _ = try await quick.ask { .balance($0) }
        await system.shutdown()
    }
}
