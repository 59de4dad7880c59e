// Features that wait for a time, for a value or for the end of an actor.

import Conclave

extension Features {
    static var timers: [[Benchmark]] {
        rows(
            "an actor has N timers that are due at once; plain: it sends to itself",
            sizes: [16, 1_000],
            plain: { try await $0.request { $1.myself.send($0) } },
            [
                Feature("timer-after", 10_000) { try await $0.request { $1.after(.microseconds(1), send: $0) } },
                Feature("timer-every", 10_000) { trial in
                    try await trial.timeActor(trial.tally(trial.count)) { context in
                        var ticks = 0
                        for _ in 0..<trial.size {
                            context.every(.microseconds(1)) {
                                ticks += 1
                                return Value(number: ticks)
                            }
                        }
                    } step: { value, tally, context in
                        if value.number <= tally.count { tally.add(value) } else { context.stop() }
                    }
                },
            ]
        )
    }

    static var bookkeeping: [[Benchmark]] {
        let late = Duration.seconds(600)
        return rows(
            "a handler adds an entry to N others and removes it; plain: the handler sends one message",
            sizes: [1, 1_000],
            plain: { trial in
                let tally = trial.tally(trial.count)
                let sink = try trial.system.spawn { Value.Sink(tally: tally) }
                return try await trial.handle(after: { _ in }, { value, _ in sink.send(value) })
            },
            [
                Feature("timer-cancel", 50_000) { trial in
                    try await trial.handle(after: trial.startTimers) { $1.cancel($1.after(late, send: $0)) }
                },
                Feature("timer-replace", 50_000) { trial in
                    try await trial.handle(after: trial.startTimers) { $1.startTimer("idle", after: late, send: $0) }
                },
                Feature("receive-timeout", 50_000) { trial in
                    try await trial.handle(after: trial.startTimers) { value, context in
                        context.receiveTimeout(after: late) { value }
                    }
                },
                Feature("demonitor", 30_000) { trial in
                    let others = try trial.idlers()
                    let target = try trial.echo()
                    return try await trial.handle { context in
                        for other in others { context.monitor(other) { _ in Value(number: -1) } }
                    } _: { value, context in
                        context.demonitor(context.monitor(target) { _ in value })
                    }
                },
            ] + memberships
        )
    }

    private static var memberships: [Feature] {
        [
            Feature("topic-unsubscribe", 10_000) { trial in
                let topic = try trial.topic(trial.idlers())
                defer { require(topic.subscriberCount == trial.size) }
                return try await trial.handle { _, context in
                    topic.subscribe(context.myself) { $0 }
                    topic.unsubscribe(context.myself)
                }
            },
            Feature("group-leave", 10_000) { trial in
                let group = try trial.group(trial.idlers())
                defer { require(group.count == trial.size) }
                return try await trial.handle { _, context in
                    group.join(context.myself)
                    group.leave(context.myself)
                }
            },
            Feature("registry-unregister", 10_000) { trial in
                let names = try trial.names(trial.idlers())
                defer { require(trial.system.registry.names.count == names.count) }
                return try await trial.handle { _, context in
                    try context.register("visitor")
                    context.system.registry.unregister("visitor")
                }
            },
        ]
    }

    static var streams: [[Benchmark]] {
        rows(
            "N tasks send to one receiver; a channel or a bounded mailbox has 64 places",
            sizes: [1, 100],
            plain: sendToOne,
            [
                Feature("when-room-senders", 30_000) { trial in
                    let sink = try trial.sink(.bounded(64, overflow: .suspendSender))
                    return try await trial.produce { value, _ in try await sink.sendWhenRoom(value) }
                },
                Feature("channel", 30_000) { trial in
                    let channel = Channel<Value>(capacity: 64)
                    trial.consume { try await channel.receive() }
                    return try await trial.produce { value, _ in try await channel.send(value) }
                },
                Feature("channel-try", 50_000) { trial in
                    let channel = Channel<Value>(capacity: trial.count)
                    trial.consume { if let value = channel.tryReceive() { value } else { try await channel.receive() } }
                    return try await trial.produce { value, _ in require(channel.trySend(value)) }
                },
                Feature("context-subscribe", 10_000) { trial in
                    let channel = Channel<Value>(capacity: 64)
                    try trial.sink().run { (_: inout Value.Sink, context) in context.subscribe(to: channel) { $0 } }
                    defer { channel.close() }
                    return try await trial.produce { value, _ in try await channel.send(value) }
                },
                Feature("topic-events", 20_000) { trial in
                    let topic = Topic<Value>()
                    trial.consume(topic.events()) { $0 }
                    return try await trial.produce { value, _ in topic.publish(value) }
                },
                Feature("agent-changes", 10_000) { trial in
                    let agent = Agent(Value(number: 0), in: trial.system)
                    trial.consume(agent.changes()) { $0.new }
                    return try await trial.produce { value, _ in agent.send { $0 = value } }
                },
            ]
        )
    }

    static var selects: [[Benchmark]] {
        typealias Cases = [SelectCase<Value>]
        let ways: KeyValuePairs<String, @Sendable (Cases) async throws -> Value?> = [
            "select": { try await select($0) },
            "select-fairly": { try await select(fairly: $0) },
            // It makes a new array of cases for each call.
            "select-timeout": { try await select($0 + [.timeout(after: .seconds(60)) { Value(number: 0) }]) },
        ]
        return rows(
            "a task selects from the channels of N tasks; plain: the tasks send to one actor",
            sizes: [2, 16],
            plain: sendToOne,
            ways.map { name, next in
                Feature(name, 20_000) { trial in
                    let channels = (0..<trial.size).map { _ in Channel<Value>(capacity: 64) }
                    let cases: Cases = channels.map { .receive(from: $0) { $0 } }
                    trial.consume { try await next(cases) }
                    return try await trial.produce { try await channels[$1].send($0) }
                }
            }
        )
    }

    private static var sendToOne: Work {
        { trial in
            let sink = try trial.sink()
            return try await trial.produce { value, _ in sink.send(value) }
        }
    }

    static var endings: [[Benchmark]] {
        rows(
            "N actors at a time start and end; plain: each sends a last message to its parent",
            sizes: [1, 64],
            plain: { trial in
                try await trial.request { value, context in
                    let parent = context.myself
                    let child = try context.spawn { Value.Echo() }
                    child.send(.send(value, to: parent))
                    child.stop()
                }
            },
            [
                Feature("monitor", 10_000) { trial in
                    try await trial.request { value, context in
                        let child = try context.spawn { Value.Echo() }
                        context.monitor(child) { _ in value }
                        child.stop()
                    }
                },
                Feature("link", 10_000) { trial in
                    try await trial.timeActor(trial.tally(trial.count)) { context in
                        context.trapExits { _ in Value(number: 1) }
                        for _ in 0..<trial.size { try linkAndStop(context) }
                    } step: { _, tally, context in
                        tally.add(Value(number: tally.received + 1))
                        if tally.received + trial.size <= tally.count { try linkAndStop(context) }
                    }
                },
                Feature("terminated", 3_000) { trial in
                    try await trial.callFromTasks { value in
                        let actor = try trial.echo()
                        actor.stop()
                        _ = try await actor.terminated()
                        return value
                    }
                },
                Feature("dynamic-supervisor", 2_000) { trial in
                    let supervisor = try trial.system.spawn { DynamicSupervisor { (_: Value) in Value.Echo() } }
                    return try await trial.callFromTasks { value in
                        try await supervisor.stop(supervisor.start(value))
                        return value
                    }
                },
            ]
        )
    }

    private static func linkAndStop(_ context: borrowing Context<Value>) throws {
        let child = try context.spawn { Value.Echo() }
        context.link(child)
        child.stop()
    }
}

extension Trial {
    /// Times an actor that calls `prepare` once, and then `work` with each value. Another message fails the tally.
    fileprivate func handle(
        after prepare: @escaping @Sendable (borrowing Context<Value>) -> Void = { _ in },
        _ work: @escaping @Sendable (Value, borrowing Context<Value>) throws -> Void
    ) async throws -> Double {
        try await timeActor(tally(count)) { context in
            prepare(context)
            for number in 1...count { context.myself.send(Value(number: number)) }
        } step: { value, tally, context in
            try work(value, context)
            tally.add(value)
            if tally.received == tally.count { context.stop() }
        }
    }

    fileprivate func startTimers(_ context: borrowing Context<Value>) {
        for _ in 0..<size { context.after(.seconds(600), send: Value(number: -1)) }
    }

    /// Spawns `size` actors that expect no message.
    fileprivate func idlers() throws -> [ActorRef<Value>] {
        let tally = tally(0, copies: 0)
        return try (0..<size).map { _ in try system.spawn { Value.Sink(tally: tally) } }
    }

    /// Spawns an actor that expects the values of `produce`.
    fileprivate func sink(_ mailbox: Mailbox = .unbounded) throws -> ActorRef<Value> {
        let tally = tally(count)
        return try system.spawn(options: SpawnOptions(mailbox: mailbox)) { Value.Sink(tally: tally) }
    }

    /// Times `size` tasks that together deliver each value once. `deliver` also gets the task's index.
    fileprivate func produce(_ deliver: @escaping @Sendable (Value, Int) async throws -> Void) async throws -> Double {
        try await time {
            try await withThrowingDiscardingTaskGroup { group in
                for index in 0..<size {
                    group.addTask {
                        for round in 0..<share { try await deliver(Value(number: round * size + index + 1), index) }
                    }
                }
            }
        }
    }

    /// Starts a task that expects the values of `produce` from `next`.
    fileprivate func consume(_ next: @escaping @Sendable () async throws -> Value?) {
        let empty = tally(count)
        Task {
            defer { withExtendedLifetime(latch) {} }
            var tally = empty
            while tally.received < tally.count, let value = try await next() { tally.add(value) }
        }
    }

    fileprivate func consume<Event>(_ events: TopicEvents<Event>, _ value: @escaping @Sendable (Event) -> Value) {
        let empty = tally(count)
        Task {
            defer { withExtendedLifetime(latch) {} }
            var tally = empty
            for await event in events {
                tally.add(value(event))
                if tally.received == tally.count { break }
            }
        }
    }
}
