// How long a quiet actor takes to answer while others have more messages than the processors can handle.

import Conclave
import Dispatch
import Synchronization

extension Benchmark {
    static let askFlooded = Benchmark(
        name: "ask-flooded",
        title: "the 99th percentile of the time for a question to a quiet actor, while others are flooded",
        unit: .p99Nanoseconds,
        operations: 200,
        granularity: 10,
        contenders: [.conclave { try await conclaveFlooded($0) }, .swiftActor { try await actorFlooded($0) }]
    )
}

/// Twice as many as there are workers.
private let floodedActors = 2 * ActorSystem.processorCount
/// The messages that each flooded actor always has.
private let backlog = 64

/// Each message costs some arithmetic.
@inline(never)
private func work(_ dice: inout Dice) { for _ in 0..<500 { _ = dice.roll(6) } }

/// The 99th percentile of the times until a new task has its answer, in nanoseconds.
///
/// Another thread starts each task after a pause, as a server does for a request. So the time includes the wait for a
/// thread, and questions arrive at random points of the other actors' work.
private func p99(of count: Int, _ ask: @escaping @Sendable () async throws -> Void) async throws -> Double {
    let requests = DispatchQueue(label: "requests")
    var times: [Duration] = []
    for _ in 0..<count {
        let request: Task<Duration, any Error> = await withCheckedContinuation { started in
            requests.asyncAfter(deadline: .now() + .microseconds(200)) {
                let start = ContinuousClock.now
                let task = Task {
                    try await ask()
                    return ContinuousClock.now - start
                }
                started.resume(returning: task)
            }
        }
        times.append(try await request.value)
    }
    return times.sorted()[(count - 1) * 99 / 100] / .nanoseconds(1)
}

// MARK: Conclave

/// Relaxed: no other data depends on it.
private final class Flag: Sendable { let value = Atomic(false) }

private struct Flooded: Behavior {
    let isOver: Flag
    var dice = Dice(1)

    mutating func receive(_ message: consuming Int, _ context: borrowing Context<Int>) {
        work(&dice)
        if !isOver.value.load(ordering: .relaxed) { context.myself.send(0) }
    }
}

private struct Quiet: Behavior {
    mutating func receive(_ reply: consuming Reply<Void>, _ context: borrowing Context<Reply<Void>>) { reply() }
}

private func conclaveFlooded(_ count: Int) async throws -> Double {
    let system = ActorSystem("bench")
    let isOver = Flag()
    let quiet = try system.spawn { Quiet() }
    for _ in 0..<floodedActors {
        let flooded = try system.spawn { Flooded(isOver: isOver) }
        for _ in 0..<backlog { flooded.send(0) }
    }
    let time = try await p99(of: count) { try await quiet.ask(timeout: .seconds(60)) { $0 } }
    isOver.value.store(true, ordering: .relaxed)
    await system.shutdown()
    return time
}

// MARK: Swift's actors: a flooded one has as many callers as ours has messages

private actor NativeQuiet {
    private var served = 0

    func receive() { served += 1 }
}

private actor NativeFlooded {
    private var dice = Dice(1)

    func receive() { work(&dice) }
}

private func actorFlooded(_ count: Int) async throws -> Double {
    try await withThrowingTaskGroup(of: Void.self) { group in
        for _ in 0..<floodedActors {
            let flooded = NativeFlooded()
            for _ in 0..<backlog {
                group.addTask {
                    while !Task.isCancelled {
                        await flooded.receive()
                        await Task.yield()  // otherwise the task could keep its thread for ever
                    }
                }
            }
        }
        defer { group.cancelAll() }
        let quiet = NativeQuiet()
        return try await p99(of: count) { await quiet.receive() }
    }
}
