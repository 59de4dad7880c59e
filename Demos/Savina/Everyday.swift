// Eighteen everyday operations, which are not part of the Savina suite.
// Scripts/peers/savina/everyday.go does the same work.

import Conclave

extension Savina {
    static var everyday: [String: Benchmark] {
        [
            "timers-cancel": (Timers.start(2) { $0 == 1 ? .set : .cancel }, Timers.count, Timers.count * Timers.count),
            "timers-reset": (Timers.start(Timers.count) { .reset($0) }, Timers.count, Timers.count * Timers.count),
            "timers-fire": (Timers.start(1) { _ in .fire }, Timers.count, Timers.count * sum(upTo: Timers.count)),
            "timeouts": (Sleeper.start, Sleeper.actors, Sleeper.actors * Sleeper.messages),
            "topic": (FanOut.start, FanOut.subscribers, FanOut.subscribers * sum(upTo: FanOut.events)),
            "group": (FanOut.group, FanOut.subscribers, FanOut.subscribers * sum(upTo: FanOut.events)),
            "fan-out-by-hand": (FanOut.byHand, FanOut.subscribers, FanOut.subscribers * sum(upTo: FanOut.events)),
            "registry": (Names.start, Names.readers, Names.readers * Names.lookups),
            "monitors": (Watcher.start, Watcher.watchers, Watcher.watchers * sum(upTo: Watcher.actors)),
            "restarts": (Fragile.start, 1, Fragile.actors * (Fragile.failures + 1)),
            "bounded-1": (Bounded.start(senders: 1), 1, sum(upTo: Bounded.messages)),
            "bounded-100": (Bounded.start(senders: 100), 1, sum(upTo: Bounded.messages)),
            "channel": (Bounded.channel, 1, sum(upTo: Bounded.messages)),
            "pool-actor": (Submitter.start, 1, sum(upTo: Submitter.jobs)),
            "pool-tasks": (Submitter.fromTasks, Submitter.window, sum(upTo: Submitter.jobs)),
            "keyed": (Keys.start, Keys.keys, Keys.keys * sum(upTo: Keys.messages)),
            "pipeline": (PipelineStage.start(waits: false), 1, PipelineStage.total),
            "pipeline-bounded": (PipelineStage.start(waits: true), 1, PipelineStage.total),
        ]
    }
}

private func sum(upTo last: Int) -> Int { last * (last + 1) / 2 }

// MARK: Timers: 1,000 actors with 1,000 timers each

private struct Timers: Behavior {
    enum Message { case set, cancel, reset(Int), fire, fired(Int) }
    static let count = 1000
    let results: Results
    var timers: [ActorTimer] = []
    var fired = 0, sum = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .set: for index in 0..<Self.count { timers.append(context.after(.seconds(60), send: .fired(index))) }
        case .cancel:
            for timer in timers { context.cancel(timer) }
            results.send(timers.count)
            timers = []
        case .reset(let index):
            context.startTimer("idle", after: .seconds(60), send: .fired(index))
            if index == Self.count { results.send(index) }
        case .fire: for index in 1...Self.count { context.after(.microseconds(20 * index), send: .fired(index)) }
        case .fired(let index):
            fired += 1
            sum += index
            if fired == Self.count { results.send(sum) }
        }
    }

    static func start(_ rounds: Int, _ message: @escaping (Int) -> sending Message) -> Start {
        { system, results in
            let all = try (0..<count).map { _ in try system.spawn { Timers(results: results) } }
            for round in 1...rounds { for actor in all { actor.send(message(round)) } }
        }
    }
}

// MARK: Receive timeouts: 100,000 actors get ten messages each, and then time out

private struct Sleeper: Behavior {
    static let actors = 100_000
    static let messages = 10
    let results: Results
    var count = 0

    func started(_ context: borrowing Context<Bool>) { context.receiveTimeout(after: .milliseconds(200)) { false } }

    mutating func receive(_ isMessage: consuming Bool, _ context: borrowing Context<Bool>) {
        if isMessage { return count += 1 }
        guard count == Self.messages else { return }
        results.send(count)
        context.stop()
    }

    static func start(_ system: ActorSystem, _ results: Results) throws {
        let all = try (0..<actors).map { _ in try system.spawn { Sleeper(results: results) } }
        for _ in 0..<messages { for actor in all { actor.send(true) } }
    }
}

// MARK: A topic or a group with 1,000 receivers

private enum FanOut {
    static let subscribers = 1000
    static let events = 5000

    static func start(_ system: ActorSystem, _ results: Results) throws {
        let topic = Topic<Int>()
        for _ in 0..<subscribers { topic.subscribe(try system.spawn { Tally(total: results, missing: events) }) { $0 } }
        try system.spawn { Relay<Void> { for event in 1...events { topic.publish(event) } } }.send(())
    }

    static func group(_ system: ActorSystem, _ results: Results) throws {
        let group = Group<Int>()
        for _ in 0..<subscribers { group.join(try system.spawn { Tally(total: results, missing: events) }) }
        try system.spawn { Relay<Void> { for event in 1...events { group.broadcast(event) } } }.send(())
    }

    /// The same sends without a topic or group.
    static func byHand(_ system: ActorSystem, _ results: Results) throws {
        let all = try (0..<subscribers).map { _ in try system.spawn { Tally(total: results, missing: events) } }
        try system.spawn { Relay<Void> { for event in 1...events { for actor in all { actor.send(event) } } } }.send(())
    }
}

// MARK: Four actors look up 1,000 names

private enum Names {
    static let names = 1000
    static let readers = 4
    static let lookups = 2_000_000

    static func start(_ system: ActorSystem, _ results: Results) throws {
        let all = try (0..<names).map { (name: "service-\($0)", actor: try system.spawn { Relay<Int> { _ in } }) }
        for (name, actor) in all { try system.registry.register(name, actor) }
        for _ in 0..<readers {
            try system.spawn {
                Relay<Int> { count in
                    let registry = system.registry
                    var found = 0
                    for _ in 0..<count / names {
                        for (name, actor) in all where registry.lookup(name, of: Int.self) == actor { found += 1 }
                    }
                    results.send(found)
                }
            }.send(lookups)
        }
    }
}

// MARK: Five watchers monitor 100,000 actors, which then end

private struct Watcher: Behavior {
    enum Message { case watch(Reply<Void>), ended(Int) }
    static let watchers = 5
    static let actors = 100_000
    let targets: [ActorRef<Void>], results: Results
    var count = 0, sum = 0

    mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
        switch message {
        case .watch(let reply):
            for (index, target) in targets.enumerated() { context.monitor(target) { _ in .ended(index + 1) } }
            reply()
        case .ended(let number):
            count += 1
            sum += number
            if count == Self.actors { results.send(sum) }
        }
    }

    static func start(_ system: ActorSystem, _ results: Results) async throws {
        let targets = try (0..<actors).map { _ in try system.spawn { Relay<Void> {} } }
        for _ in 0..<watchers {
            try await system.spawn { Watcher(targets: targets, results: results) }.ask(timeout: .seconds(60)) {
                .watch($0)
            }
        }
        for target in targets { target.stop() }
    }
}

// MARK: Ten supervised actors fail at each message. Failures are not printed.

private struct Fragile: Behavior {
    struct Broken: Error {}
    static let actors = 10
    static let failures = 20_000
    let counter: ActorRef<Int>

    func started(_ context: borrowing Context<Void>) { counter.send(1) }
    func receive(_ message: consuming Void, _ context: borrowing Context<Void>) throws { throw Broken() }

    static func start(_ system: ActorSystem, _ results: Results) throws {
        let counter = try system.spawn { Tally(total: results, missing: actors * (failures + 1)) }
        let (_, all) = try system.spawnSupervisor("fragile", intensity: RestartIntensity(10_000, per: .milliseconds(1)))
        { context in
            try (0..<actors).map { _ in try context.spawn(options: .permanent) { Fragile(counter: counter) } }
        }
        for _ in 0..<failures { for actor in all { actor.send(()) } }
    }
}

// MARK: Backpressure with 64 places

private enum Bounded {
    static let messages = 1_000_000
    static let options = SpawnOptions(mailbox: .bounded(64, overflow: .suspendSender))

    static func start(senders: Int) -> Start {
        { system, results in
            let tally = try system.spawn(options: options) { Tally(total: results, missing: messages) }
            for sender in 1...senders {
                Task {
                    for number in stride(from: sender, through: messages, by: senders) {
                        try await tally.sendWhenRoom(number)
                    }
                }
            }
        }
    }

    static func channel(_ system: ActorSystem, _ results: Results) async throws {
        let channel = Channel<Int>(capacity: 64)
        Task {
            for number in 1...messages { try await channel.send(number) }
            channel.close()
        }
        var sum = 0
        for try await number in channel { sum += number }
        results.send(sum)
    }
}

// MARK: A pool of tiny jobs, with 64 of them under way

private struct Submitter: Behavior {
    typealias Message = Result<Int, any Error>
    static let window = 64
    static let jobs = 320_000
    let pool: WorkerPool<Int, Int>, results: Results
    var sent = 0, count = 0, sum = 0

    mutating func started(_ context: borrowing Context<Message>) { for _ in 0..<Self.window { submit(context) } }

    mutating func submit(_ context: borrowing Context<Message>) {
        sent += 1
        if sent <= Self.jobs { context.submit(sent, to: pool) { $0 } }
    }

    mutating func receive(_ result: consuming Message, _ context: borrowing Context<Message>) throws {
        count += 1
        sum += (try result.get())
        if count == Self.jobs { results.send(sum) } else { submit(context) }
    }

    static func makePool(_ system: ActorSystem) throws -> WorkerPool<Int, Int> {
        try WorkerPool(in: system) { (job: Int) in
            busy(10, seed: job)
            return job
        }
    }

    static func start(_ system: ActorSystem, _ results: Results) throws {
        let pool = try makePool(system)
        try system.spawn { Submitter(pool: pool, results: results) }
    }

    static func fromTasks(_ system: ActorSystem, _ results: Results) throws {
        let pool = try makePool(system)
        for first in 1...window {
            Task {
                var sum = 0
                for job in stride(from: first, through: jobs, by: window) { sum += try await pool.submit(job) }
                results.send(sum)
            }
        }
    }
}

// MARK: Twenty messages to each of 100,000 keys

private enum Keys {
    static let keys = 100_000
    static let messages = 20

    static func start(_ system: ActorSystem, _ results: Results) throws {
        let tallies = try system.spawn {
            KeyedActors(idleTime: .seconds(600)) { (_: Int) in Tally(total: results, missing: messages) }
        }
        for number in 1...messages { for key in 0..<keys { tallies.send(number, to: key) } }
    }
}

// MARK: A pipeline of ten asynchronous stages

private struct PipelineStage: AsyncBehavior {
    static let stages = 10
    static let items = 200_000
    static let total = sum(upTo: items) + items * stages
    let next: ActorRef<Int>, waits: Bool

    func receive(_ number: consuming Int, _ context: borrowing Context<Int>) async throws {
        if waits { try await next.sendWhenRoom(number + 1) } else { next.send(number + 1) }
    }

    static func start(waits: Bool) -> Start {
        { system, results in
            let options = waits ? Bounded.options : SpawnOptions()
            var first = try system.spawn(options: options) { Tally(total: results, missing: items) }
            for _ in 0..<stages {
                first = try system.spawn(options: options) { [first] in PipelineStage(next: first, waits: waits) }
            }
            for item in 1...items { if waits { try await first.sendWhenRoom(item) } else { first.send(item) } }
        }
    }
}
