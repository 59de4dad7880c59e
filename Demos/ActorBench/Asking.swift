// Questions to an actor, one at a time.

import Conclave
import Dispatch

extension Benchmark {
    static let askFromTask = Benchmark(
        name: "ask-task",
        title: "questions from a plain task to an actor, each after the answer to the last",
        operations: 1_000_000,
        contenders: [
            .conclave(fraction: 10) { try await conclaveAsk($0, borrows: false) },
            Contender(name: "borrowing", fraction: 4) { try await conclaveAsk($0, borrows: true) },
            .swiftActor { await actorAsk($0) },
            .asyncStream(fraction: 4) { await streamAsk($0) },
            .dispatchQueue(fraction: 8) { await queueAsk($0) },
        ]
    )

    static let askFromExecutor = Benchmark(
        name: "ask-executor",
        title: "the same from a task that prefers the executor of the actor's system",
        operations: 1_000_000,
        contenders: [
            .conclave { try await conclaveAskFromExecutor($0, borrows: false) },
            Contender(name: "borrowing", fraction: 1) { try await conclaveAskFromExecutor($0, borrows: true) },
            .swiftActor { await actorAsk($0) },
        ],
        remark: "the others have no executor to lend; swift-actor runs as in ask-task"
    )

    static let askFromActor = Benchmark(
        name: "ask-actor",
        title: "the same from another actor, which receives each answer as a message",
        operations: 500_000,
        contenders: [.conclave { try await conclaveAskFromActor($0) }],
        remark: "ping-pong compares round trips between actors"
    )

    static let askFromThread = Benchmark(
        name: "ask-thread",
        title: "the same from a thread that blocks until it has the answer",
        operations: 50_000,
        contenders: [.conclave { try await conclaveAskFromThread($0) }],
        remark: "a thread cannot wait for Swift's actors"
    )
}

/// Runs a loop of sequential asks in a new task. Each implementation has its own loop, because a
/// closure around each question would add a hop.
private func askInTurn(_ count: Int, _ loop: @escaping @Sendable () async throws -> Int) async rethrows -> Double {
    try await rate(count) {
        try await withThrowingTaskGroup(of: Int.self) { group in
            group.addTask { try await loop() }
            for try await value in group { precondition(value == count, "an answer is wrong") }
        }
    }
}

// MARK: Conclave

enum Question { case increment(Int, Reply<Int>) }

struct Incrementer: Behavior {
    var served = 0

    mutating func receive(_ message: consuming Question, _ context: borrowing Context<Question>) {
        switch consume message {
        case .increment(let value, let reply):
            served += 1
            reply(value + 1)
        }
    }
}

/// - Parameter borrows: whether the server may run on the thread of the asking task.
private func spawnServer(in system: ActorSystem, borrows: Bool) throws -> ActorRef<Question> {
    var options = SpawnOptions()
    options.borrowsTaskThreads = borrows
    return try system.spawn(options: options) { Incrementer() }
}

private func conclaveAsk(_ count: Int, borrows: Bool) async throws -> Double {
    try await withSystem { system in
        let server = try spawnServer(in: system, borrows: borrows)
        return try await askInTurn(count) { try await ask(server, count) }
    }
}

private func ask(_ server: ActorRef<Question>, _ count: Int) async throws -> Int {
    var value = 0
    while value < count {
        let question = value
        value = try await server.ask { .increment(question, $0) }
    }
    return value
}

private func conclaveAskFromExecutor(_ count: Int, borrows: Bool) async throws -> Double {
    try await withSystem { system in
        let server = try spawnServer(in: system, borrows: borrows)
        return try await withTaskExecutorPreference(system.taskExecutor) {
            try await askInTurn(count) { try await ask(server, count) }
        }
    }
}

private struct Asker: Behavior {
    typealias Message = Result<Int, any Error>
    let server: ActorRef<Question>
    let count: Int
    let done: Latch

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        guard case .success(let value) = message else { preconditionFailure("an ask failed") }
        if value == count { return done.arrive() }
        context.ask(server, { .increment(value, $0) }) { $0 }
    }
}

private func conclaveAskFromActor(_ count: Int) async throws -> Double {
    try await withSystem { system in
        let server = try system.spawn { Incrementer() }
        let done = Latch(1)
        let asker = try system.spawn { Asker(server: server, count: count, done: done) }
        return await rate(count) {
            asker.send(.success(0))
            await done.wait()
        }
    }
}

private func conclaveAskFromThread(_ count: Int) async throws -> Double {
    try await withSystem { system in
        let server = try system.spawn { Incrementer() }
        let done = Latch(1)
        return await rate(count) {
            DispatchQueue(label: "asker").async {
                for question in 0..<count {
                    let answer = try? server.askBlocking { .increment(question, $0) }
                    precondition(answer == question + 1, "an answer is wrong")
                }
                done.arrive()
            }
            await done.wait()
        }
    }
}

// MARK: Swift's actors

private actor NativeServer {
    private var served = 0

    func increment(_ value: Int) -> Int {
        served += 1
        return value + 1
    }
}

private func actorAsk(_ count: Int) async -> Double {
    let server = NativeServer()
    return await askInTurn(count) {
        var value = 0
        while value < count { value = await ask(server, value) }
        return value
    }
}

/// Not inlined, because the optimizer would move the actor hops out of the loop.
@inline(never)
private func ask(_ server: NativeServer, _ value: Int) async -> Int { await server.increment(value) }

// MARK: A task that reads an AsyncStream

private func streamAsk(_ count: Int) async -> Double {
    let inbox = AsyncStream.makeStream(of: (Int, CheckedContinuation<Int, Never>).self)
    Task {
        for await (value, reply) in inbox.stream { reply.resume(returning: value + 1) }
    }
    defer { inbox.continuation.finish() }
    return await askInTurn(count) {
        var value = 0
        while value < count {
            let question = value
            value = await withCheckedContinuation { _ = inbox.continuation.yield((question, $0)) }
        }
        return value
    }
}

// MARK: A serial queue

// SAFETY: `served` is only touched on `queue`.
private final class QueueServer: @unchecked Sendable {
    private let queue = DispatchQueue(label: "server")
    private var served = 0

    func increment(_ value: Int, _ reply: CheckedContinuation<Int, Never>) {
        queue.async {
            self.served += 1
            reply.resume(returning: value + 1)
        }
    }
}

private func queueAsk(_ count: Int) async -> Double {
    let server = QueueServer()
    return await askInTurn(count) {
        var value = 0
        while value < count {
            let question = value
            value = await withCheckedContinuation { server.increment(question, $0) }
        }
        return value
    }
}
