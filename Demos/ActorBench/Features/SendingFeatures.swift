// Features that deliver messages in one direction.

import Conclave

extension Features {
    static var sends: [[Benchmark]] {
        rows(
            "an actor sends each value to N actors",
            sizes: [1, 1_000],
            plain: { try await $0.sendToEach($0.sinks()) },
            references + mailboxes + lookups + agents
        )
    }

    private static var references: [Feature] {
        [
            // Both sides are the same, so this row shows the noise.
            Feature("send", 300_000) { try await $0.sendToEach($0.sinks()) },
            Feature("send-to-async", 200_000) { trial in
                let tally = trial.tally(trial.share, copies: trial.size)
                let actors = try (0..<trial.size).map { _ in
                    try trial.system.spawn { Value.AsyncStepper(tally: tally) { value, tally, _ in tally.add(value) } }
                }
                return try await trial.sendToEach(actors)
            },
            Feature("mapping", 200_000) { trial in
                try await trial.sendToEach(trial.sinks().map { $0.mapping(Value.self) { $0 } })
            },
            Feature("offer", 300_000) { trial in
                let sinks = try trial.sinks()
                return try await trial.send { for sink in sinks { require(sink.offer($0) == nil) } }
            },
            Feature("closure", 100_000) { trial in
                let sinks = try trial.sinks()
                return try await trial.send { value in
                    for sink in sinks { sink.run { (sink: inout Value.Sink, _) in sink.tally.add(value) } }
                }
            },
            Feature("keyed-send", 100_000) { trial in
                let keys = try trial.keyedSinks()
                return try await trial.send { for key in 0..<trial.size { keys.send($0, to: key) } }
            },
            Feature("topic", 100_000) { trial in
                let topic = try trial.topic(trial.sinks())
                return try await trial.send { topic.publish($0) }
            },
            Feature("group", 100_000) { trial in
                let group = try trial.group(trial.sinks())
                return try await trial.send { group.broadcast($0) }
            },
        ]
    }

    /// These mailboxes are never full.
    private static var mailboxes: [Feature] {
        let overflows: KeyValuePairs<String, Mailbox.Overflow> = [
            "reject-newest": .rejectNewest, "drop-newest": .dropNewest, "drop-oldest": .dropOldest,
            "suspend-sender": .suspendSender, "fail": .fail,
        ]
        return overflows.map { name, overflow in
            Feature("bounded-\(name)", 100_000) {
                try await $0.sendToEach($0.sinks(.bounded($0.share, overflow: overflow)))
            }
        }
    }

    private static var lookups: [Feature] {
        [
            Feature("group-next-member", 100_000) { trial in
                let group = try trial.group(trial.sinks())
                return try await trial.send { for _ in 0..<trial.size { group.nextMember()?.send($0) } }
            },
            Feature("group-members", 50_000) { trial in
                let group = try trial.group(trial.sinks())
                return try await trial.send { for member in group.members { member.send($0) } }
            },
            Feature("registry-lookup", 100_000) { trial in
                let names = try trial.names(trial.sinks())
                let registry = trial.system.registry
                return try await trial.send { for name in names { registry.lookup(name, of: Value.self)?.send($0) } }
            },
            Feature("registry-group", 50_000) { trial in
                _ = try trial.group(trial.sinks())
                let registry = trial.system.registry
                return try await trial.send { registry.group("all", of: Value.self).broadcast($0) }
            },
        ]
    }

    private static var agents: [Feature] {
        [
            Feature("agent-send", 100_000) { trial in
                let agents = trial.agents()
                return try await trial.send { value in for agent in agents { agent.send { $0.add(value) } } }
            },
            // An argument cannot contain a string, so both payloads pass only their number.
            Feature("agent-send-argument", 200_000) { trial in
                let agents = trial.agents()
                return try await trial.send { for agent in agents { agent.send($0.number) { $0.add($1) } } }
            },
            Feature("agent-send-blocking", 2_000) { trial in
                let agents = trial.agents()
                return try await trial.send { value in for agent in agents { agent.sendBlocking { $0.add(value) } } }
            },
            Feature("registry-agent", 50_000) { trial in
                let names = (0..<trial.size).map { "agent-\($0)" }
                let registry = trial.system.registry
                for (name, agent) in zip(names, trial.agents()) { try registry.register(name, agent) }
                return try await trial.send { value in
                    for name in names { registry.agent(name, of: Tally.self)?.send { $0.add(value) } }
                }
            },
        ]
    }

    static var awaitedSends: [[Benchmark]] {
        let small = Mailbox.bounded(64, overflow: .suspendSender)
        return rows(
            "a task sends each value to N actors; a bounded mailbox has 64 places",
            sizes: [1, 100],
            plain: { trial in
                let sinks = try trial.sinks()
                return try await trial.sendFromTask { for sink in sinks { sink.send($0) } }
            },
            [
                Feature("when-room-unbounded", 100_000) { trial in
                    let sinks = try trial.sinks()
                    return try await trial.sendFromTask { for sink in sinks { try await sink.sendWhenRoom($0) } }
                },
                Feature("when-room", 50_000) { trial in
                    let sinks = try trial.sinks(small)
                    return try await trial.sendFromTask { for sink in sinks { try await sink.sendWhenRoom($0) } }
                },
                Feature("when-room-mapping", 30_000) { trial in
                    let sinks = try trial.sinks(small).map { $0.mapping(Value.self) { $0 } }
                    return try await trial.sendFromTask { for sink in sinks { try await sink.sendWhenRoom($0) } }
                },
                Feature("when-room-handler", 30_000) { trial in
                    let sinks = try trial.sinks(small)
                    let tally = trial.tally(trial.share)
                    let stage = try trial.system.spawn {
                        Value.AsyncStepper(tally: tally) { value, tally, _ in
                            for sink in sinks { try await sink.sendWhenRoom(value) }
                            tally.add(value)
                        }
                    }
                    return try await trial.sendFromTask { stage.send($0) }
                },
                Feature("when-room-keyed", 20_000) { trial in
                    let keys = try trial.keyedSinks(small)
                    return try await trial.sendFromTask {
                        for key in 0..<trial.size { try await keys.sendWhenRoom(.to(key, $0)) }
                    }
                },
                Feature("when-room-topic", 20_000) { trial in
                    let topic = try trial.topic(trial.sinks(small))
                    return try await trial.sendFromTask { try await topic.publishWhenRoom($0) }
                },
                Feature("when-room-group", 20_000) { trial in
                    let group = try trial.group(trial.sinks(small))
                    return try await trial.sendFromTask { try await group.broadcastWhenRoom($0) }
                },
            ]
        )
    }

    static var overflows: [[Benchmark]] {
        rows(
            "a handler sends to its own mailbox, which is full after N messages",
            sizes: [16, 1_000],
            plain: { trial in
                try await trial.fill(.unbounded, keeping: trial.count) { $1.send(Value(number: $0)) }
            },
            [
                Feature("full-offer", 50_000) { trial in
                    try await trial.fill(.bounded(trial.size, overflow: .rejectNewest), keeping: trial.size) {
                        require(($1.offer(Value(number: $0)) == nil) == ($0 <= trial.size))
                    }
                },
                Feature("full-drop-newest", 50_000) { trial in
                    try await trial.fill(.bounded(trial.size, overflow: .dropNewest), keeping: trial.size) {
                        $1.send(Value(number: $0))
                    }
                },
                Feature("full-drop-oldest", 50_000) { trial in
                    try await trial.fill(.bounded(trial.size, overflow: .dropOldest), keeping: trial.size) {
                        $1.send(Value(number: trial.count + 1 - $0))
                    }
                },
            ]
        )
    }

    static var stashes: [[Benchmark]] {
        rows(
            "an actor postpones N messages at a time; plain: it sends them to itself",
            sizes: [1, 1_000],
            plain: { try await $0.postpone { value, context in context.myself.send(value) } },
            [
                Feature("stash", 100_000) { trial in
                    try await trial.postpone { value, context in
                        try context.stash(value)
                        if context.stashCount == trial.size { context.unstash() }
                    }
                },
                Feature("stash-first", 100_000) { trial in
                    try await trial.postpone { value, context in
                        try context.stash(value)
                        if context.stashCount == trial.size { context.unstashFirst() }
                        if value.number == -trial.count { context.unstash() }
                    }
                },
            ]
        )
    }
}

/// For a condition with side effects, which `precondition` need not evaluate.
func require(_ condition: Bool) { precondition(condition, "a result is wrong") }

extension Trial {
    /// Times an actor that calls `deliver` with each value of a share.
    fileprivate func send(_ deliver: @escaping @Sendable (Value) -> Void) async throws -> Double {
        try await timeActor(tally(0, copies: 0)) { _ in
            for number in 1...share { deliver(Value(number: number)) }
        } step: { _, _, _ in
        }
    }

    fileprivate func sendToEach(_ actors: [ActorRef<Value>]) async throws -> Double {
        try await send { for actor in actors { actor.send($0) } }
    }

    fileprivate func sendFromTask(_ deliver: (Value) async throws -> Void) async throws -> Double {
        try await time { for number in 1...share { try await deliver(Value(number: number)) } }
    }

    /// Times a handler that calls `deliver` with each number and its own actor.
    fileprivate func fill(
        _ mailbox: Mailbox,
        keeping kept: Int,
        _ deliver: @escaping @Sendable (Int, ActorRef<Value>) -> Void
    ) async throws -> Double {
        try await timeActor(tally(kept), options: SpawnOptions(mailbox: mailbox)) { context in
            let myself = context.myself
            for number in 1...count { deliver(number, myself) }
        } step: { value, tally, _ in
            tally.add(value)
        }
    }

    /// Times an actor that receives each value twice. A negative number marks a postponed value.
    fileprivate func postpone(
        _ keep: @escaping @Sendable (Value, borrowing Context<Value>) throws -> Void
    ) async throws -> Double {
        try await timeActor(tally(count)) { context in
            for number in 1...count { context.myself.send(Value(number: number)) }
        } step: { value, tally, context in
            let negated = Value(number: -value.number)
            if value.number > 0 { try keep(negated, context) } else { tally.add(negated) }
        }
    }
}
