// What a server does all day: many tasks ask at once.

import Conclave

extension Benchmark {
    static let askFromMany = Benchmark(
        name: "ask-64",
        title: "questions from 64 tasks to one actor",
        operations: 192_000,
        granularity: askers,
        contenders: Callers.contenders { try await conclaveAsks($0, $1) { Incrementer() } }
            + [.swiftActor { try await actorAsks($0) }, .floor { FloorActor.answering($0) }]
    )

    static let askAsync = Benchmark(
        name: "ask-async",
        title: "the same to an AsyncBehavior",
        operations: 192_000,
        granularity: askers,
        contenders: Callers.contenders { try await conclaveAsks($0, $1) { AsyncIncrementer() } }
            + [.swiftActor { try await actorAsks($0) }, .floor { FloorActor.awaiting($0) { $0 + 1 } }]
    )

    static let askChain = Benchmark(
        name: "ask-chain",
        title: "the same, and the handler awaits the answer of a second actor",
        operations: 128_000,
        granularity: askers,
        contenders: Callers.contenders(fraction: 2, conclaveChain)
            + [.swiftActor { try await actorChain($0) }, .floor(floorChain)]
    )

    static let askKeyed = Benchmark(
        name: "ask-keyed",
        title: "questions from 64 tasks to 10,000 keyed actors",
        operations: 128_000,
        granularity: askers,
        contenders: Callers.contenders(conclaveKeyed) + [.swiftActor { try await actorKeyed($0) }, .floor(floorKeyed)],
        remark: "swift-actor is an actor with a dictionary of actors"
    )

    static let poolAsync = Benchmark(
        name: "pool-async",
        title: "async jobs that 64 tasks submit to a pool",
        operations: 128_000,
        granularity: askers,
        contenders: Callers.contenders(fraction: 2, conclavePool)
            + [Contender(name: "task", fraction: 1) { try await taskForEachJob($0) }, .floor(floorPool)],
        remark: "task starts a Task for each job, with no limit on their number"
    )
}

private let askers = 64

/// Runs `loop` in each of the tasks, with the task's number and its share of `count`. It returns its last answer.
private func askTogether(
    _ count: Int,
    _ loop: @escaping @Sendable (_ asker: Int, _ share: Int) async throws -> Int
) async throws -> Double {
    try await rate(count) {
        try await withThrowingTaskGroup(of: Int.self) { group in
            for asker in 0..<askers { group.addTask { try await loop(asker, count / askers) } }
            for try await value in group { precondition(value == count / askers, "an answer is wrong") }
        }
    }
}

/// A short run has fewer keys, so that it does not only start actors.
private func keyCount(for count: Int) -> Int { min(count, 10_000) }

@inline(never)
@Sendable private func job(_ value: Int) async -> Int { value + 1 }

// MARK: Conclave

/// Where the asking tasks run. The raw value names the implementation.
private enum Callers: String, CaseIterable {
    case ordinary = "conclave"
    case onWorkers = "task-executor"

    static func contenders(fraction: Int = 1, _ run: @escaping @Sendable (Int, Callers) async throws -> Double)
        -> [Contender]
    {
        allCases.map { callers in Contender(name: callers.rawValue, fraction: fraction) { try await run($0, callers) } }
    }

    func run(_ body: (ActorSystem) async throws -> Double) async throws -> Double {
        try await withSystem { system in
            try await withTaskExecutorPreference(self == .onWorkers ? system.taskExecutor : nil) {
                try await body(system)
            }
        }
    }
}

private struct AsyncIncrementer: AsyncBehavior {
    var served = 0

    mutating func receive(_ message: consuming Question, _ context: borrowing Context<Question>) async {
        switch consume message {
        case .increment(let value, let reply):
            served += 1
            reply(value + 1)
        }
    }
}

private struct Front: AsyncBehavior {
    let back: ActorRef<Question>

    mutating func receive(_ message: consuming Question, _ context: borrowing Context<Question>) async throws {
        switch consume message {
        case .increment(let value, let reply): reply(try await back.ask { .increment(value, $0) })
        }
    }
}

private func askTogether(_ count: Int, of server: ActorRef<Question>) async throws -> Double {
    try await askTogether(count) { _, share in
        var value = 0
        for question in 0..<share { value = try await server.ask { .increment(question, $0) } }
        return value
    }
}

private func conclaveAsks<Server: ActorBehavior & SendableMetatype>(
    _ count: Int,
    _ callers: Callers,
    _ make: @escaping @Sendable () -> Server
) async throws -> Double where Server.Message == Question {
    try await callers.run { system in try await askTogether(count, of: system.spawn { make() }) }
}

private func conclaveChain(_ count: Int, _ callers: Callers) async throws -> Double {
    try await callers.run { system in
        let back = try system.spawn { Incrementer() }
        return try await askTogether(count, of: system.spawn { Front(back: back) })
    }
}

private func conclaveKeyed(_ count: Int, _ callers: Callers) async throws -> Double {
    try await callers.run { system in
        let servers = try system.spawn { KeyedActors(idleTime: .seconds(60)) { (_: Int) in Incrementer() } }
        let keys = keyCount(for: count)
        for key in 0..<keys { _ = try await servers.ask(key) { .increment(0, $0) } }
        return try await askTogether(count) { asker, share in
            var dice = Dice(asker)
            var value = 0
            for question in 0..<share { value = try await servers.ask(dice.roll(keys)) { .increment(question, $0) } }
            return value
        }
    }
}

private func conclavePool(_ count: Int, _ callers: Callers) async throws -> Double {
    try await callers.run { system in
        let pool = try WorkerPool(in: system, perform: job)
        return try await askTogether(count) { _, share in
            var value = 0
            while value < share { value = try await pool.submit(value) }
            return value
        }
    }
}

// MARK: The floor

extension Contender {
    fileprivate static func floor(_ make: @escaping @Sendable (FloorWorker) -> FloorActor) -> Contender {
        Contender(name: "floor", fraction: 2) { count in
            let server = make(FloorWorker())
            return try await askTogether(count) { asker, share in
                var dice = Dice(asker)
                var value = 0
                while value < share { value = await server.ask(value, key: dice.roll(keyCount(for: count))) }
                return value
            }
        }
    }
}

private func floorChain(_ worker: FloorWorker) -> FloorActor {
    let back = FloorActor.answering(worker)
    return .awaiting(worker) { await back.ask($0) }
}

private func floorKeyed(_ worker: FloorWorker) -> FloorActor {
    .routing(worker, to: (0..<keyCount(for: .max)).map { _ in .answering(worker) })
}

private func floorPool(_ worker: FloorWorker) -> FloorActor {
    .routing(worker, to: (0..<ActorSystem.processorCount).map { _ in .awaiting(worker, job) })
}

// MARK: Swift's actors and tasks

private actor NativeIncrementer {
    private var served = 0

    func increment(_ value: Int) -> Int {
        served += 1
        return value + 1
    }
}

private actor NativeFront {
    private let back = NativeIncrementer()

    func increment(_ value: Int) async -> Int { await back.increment(value) }
}

private actor NativeDirectory {
    private var servers: [Int: NativeIncrementer] = [:]

    func server(for key: Int) -> NativeIncrementer {
        if let server = servers[key] { return server }
        let server = NativeIncrementer()
        servers[key] = server
        return server
    }
}

/// Stands for the caller's own code between two questions. Without any, the compiler lets the task stay on the actor.
/// The tasks then run one after the other, and each question is only a function call.
@inline(never) @_optimize(none)
private func use(_ answer: Int) -> Int { answer }

// These are not inlined, because the optimizer would move the actor hops out of the loop.

@inline(never)
private func ask(_ server: NativeIncrementer, _ value: Int) async -> Int { use(await server.increment(value)) }

@inline(never)
private func ask(_ front: NativeFront, _ value: Int) async -> Int { use(await front.increment(value)) }

@inline(never)
private func ask(_ directory: NativeDirectory, _ key: Int, _ value: Int) async -> Int {
    use(await directory.server(for: key).increment(value))
}

private func actorAsks(_ count: Int) async throws -> Double {
    let server = NativeIncrementer()
    return try await askTogether(count) { _, share in
        var value = 0
        while value < share { value = await ask(server, value) }
        return value
    }
}

private func actorChain(_ count: Int) async throws -> Double {
    let front = NativeFront()
    return try await askTogether(count) { _, share in
        var value = 0
        while value < share { value = await ask(front, value) }
        return value
    }
}

private func actorKeyed(_ count: Int) async throws -> Double {
    let directory = NativeDirectory()
    let keys = keyCount(for: count)
    for key in 0..<keys { _ = await ask(directory, key, 0) }
    return try await askTogether(count) { asker, share in
        var dice = Dice(asker)
        var value = 0
        while value < share { value = await ask(directory, dice.roll(keys), value) }
        return value
    }
}

private func taskForEachJob(_ count: Int) async throws -> Double {
    try await askTogether(count) { _, share in
        var value = 0
        for question in 0..<share { value = await Task { await job(question) }.value }
        return value
    }
}
