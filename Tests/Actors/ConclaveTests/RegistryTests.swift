import Conclave
import ConclaveTestSupport
import Dispatch
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct RegistryTests {
    @Test("a name belongs to one actor, which is found by name and message type", .proves("name-1"))
    func lookup() async throws {
        let system = ActorSystem("registry")
        let first = try system.spawn { Puppet() }
        let second = try system.spawn { Puppet() }
        try system.registry.register("puppet", first)
        try system.registry.register("puppet", first)
        try system.registry.register("also", first)
        #expect(throws: RegistryError.nameTaken("puppet")) { try system.registry.register("puppet", second) }
        #expect(system.registry.lookup("puppet", of: Puppet.Message.self) == first)
        #expect(system.registry.lookup("puppet", of: Int.self) == nil)
        #expect(system.registry.lookup("missing", of: Puppet.Message.self) == nil)
        #expect(system.registry.names == ["also", "puppet"])
        system.registry.unregister("puppet")
        try system.registry.register("puppet", second)
        #expect(system.registry.lookup("puppet") == second)
        await system.shutdown()
        #expect(system.registry.names == [])
    }

    @Test("a named group lives only while it has a member or a reference")
    func groupIsFreed() async throws {
        let system = ActorSystem("registry")
        let member = try system.spawn { Puppet() }
        func room() -> Group<Puppet.Message> { system.registry.group("room") }
        weak var group: Group<Puppet.Message>?
        weak var changes: Topic<GroupChange<Puppet.Message>>?
        do {
            let joined = room()
            joined.join(member)
            group = joined
            changes = joined.changes
        }
        #expect(group != nil && room().members == [member])
        room().leave(member)
        #expect(group == nil && changes == nil)
        await system.shutdown()
    }

    @Test("a subscriber of an empty named group learns of a later member")
    func subscriberOfEmptyGroup() async throws {
        let system = ActorSystem("registry")
        let member = try system.spawn { Puppet() }
        func room() -> Group<Puppet.Message> { system.registry.group("room") }
        var changes = room().changes.events().makeAsyncIterator()
        room().join(member)
        guard case .joined(let joined) = await changes.next() else { throw Planned() }
        #expect(joined == member)
        await system.shutdown()
    }

    @Test("each worker that has found a name sees it pass to the next actor", .proves("name-1"))
    func nameChangesHands() async throws {
        let system = ActorSystem("names", workers: 4)
        let readers = try (0..<16).map { _ in try system.spawn { Puppet() } }
        for round in 0..<100 {
            let holder = try system.spawn { Puppet() }
            try system.registry.register("name", holder)
            let found = Journal<Bool>()
            for reader in readers { reader.act { _ in found.note(system.registry.lookup("name") == holder) } }
            #expect(await found.first(readers.count).allSatisfy { $0 })
            if round % 2 == 0 { system.registry.unregister("name") } else { holder.stop() }
            if round % 2 == 1 { _ = try await holder.terminated() }
            #expect(system.registry.lookup("name", of: Puppet.Message.self) == nil)
        }
        await system.shutdown()
    }

    @Test("a name can be looked up only after a successful start", .proves("name-1"))
    func afterStart() async throws {
        let system = ActorSystem("registry")
        let journal = Journal<Bool>()
        let actor = try system.spawn {
            Puppet(starting: { context in
                try context.register("name")
                journal.note(context.system.registry.lookup("name", of: Puppet.Message.self) == nil)
            })
        }
        #expect(journal.entries == [true])
        #expect(system.registry.lookup("name") == actor)
        #expect(throws: RegistryError.nameTaken("name")) {
            try system.spawn { Puppet(starting: { try $0.register("name") }) }
        }
        await system.shutdown()
    }

    @Test("a name is free after a failed start", .proves("start-1"))
    func failedStart() async throws {
        let system = ActorSystem("registry")
        #expect(throws: Planned.self) {
            try system.spawn {
                Puppet(starting: { context in
                    try context.register("name")
                    throw Planned()
                })
            }
        }
        #expect(system.registry.names == [])
        let next = try system.spawn { Puppet(starting: { try $0.register("name") }) }
        #expect(system.registry.lookup("name") == next)
        await system.shutdown()
    }

    @Test("a name is free after a failed start while its children are still stopping", .proves("start-1"))
    func failedStartWithChildren() async throws {
        let system = ActorSystem("registry")
        let gate = DispatchSemaphore(value: 0)
        #expect(throws: Planned.self) {
            try system.spawn {
                Puppet(starting: { context in
                    try context.register("name")
                    try context.spawn(options: SpawnOptions(runsOn: .ownThread)) { Puppet() }.act { _ in gate.wait() }
                    throw Planned()
                })
            }
        }
        let next = try system.spawn { Puppet(starting: { try $0.register("name") }) }
        #expect(system.registry.lookup("name") == next)
        gate.signal()
        await system.shutdown()
    }

    @Test("names are free before monitors report the end", .proves("name-2"), arguments: [false, true])
    func releasedBeforeDown(isKilled: Bool) async throws {
        let system = ActorSystem("registry")
        let journal = Journal<String>()
        for _ in 0..<200 {
            let watcher = try system.spawn { Puppet() }
            let actor = try system.spawn { Puppet() }
            // The monitor exists before the name.
            watcher.act { context in
                context.monitor(actor) { _ in
                    .act { context in
                        let found = context.system.registry.lookup("name", of: Puppet.Message.self)
                        journal.note(found == nil ? "free" : "taken")
                    }
                }
            }
            try await watcher.settle()
            try system.registry.register("name", actor)
            if isKilled { actor.kill() } else { actor.stop() }
            _ = try await actor.terminated()
            #expect(system.registry.names == [])
            try await watcher.settle()
            watcher.stop()
        }
        #expect(await journal.first(200) == Array(repeating: "free", count: 200))
        await system.shutdown()
    }

    @Test("an actor keeps its name when it is restarted", .proves("name-2"))
    func restart() async throws {
        let system = ActorSystem("registry")
        let actor = try system.spawn(options: .permanent) { Puppet(starting: { try $0.register("name") }) }
        actor.act { _ in throw Planned() }
        try await actor.settle()
        #expect(system.registry.lookup("name") == actor)
        await system.shutdown()
    }

    @Test("an actor that has ended cannot be registered", .proves("name-3"))
    func ended() async throws {
        let system = ActorSystem("registry")
        let actor = try system.spawn { Puppet() }
        actor.stop()
        _ = try await actor.terminated()
        #expect(throws: RegistryError.ended) { try system.registry.register("name", actor) }
        await system.shutdown()
    }

    @Test("names registered while their actors end are free afterwards", .proves("name-2"))
    func race() async throws {
        let system = ActorSystem("registry")
        for round in 0..<2000 {
            let actor = try system.spawn { Puppet() }
            actor.stop()
            try? system.registry.register("\(round % 10)-\(round)", actor)
            if round % 100 == 0 { _ = try await actor.terminated() }
        }
        await system.shutdown()
        #expect(system.registry.names == [])
        #expect(system.liveCellCount == 0)
    }
}

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct GroupTests {
    @Test("a broadcast reaches all members in the order they joined", .proves("name-4"))
    func broadcast() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let group = Group<String>()
        let actors = try ["a", "b", "c"].map { name in try world.system.spawn { Noter(name: name, journal: journal) } }
        for actor in actors { group.join(actor) }
        group.join(actors[0])
        #expect(group.members == actors)
        group.broadcast("1")
        group.leave(actors[1])
        group.leave(actors[1])
        group.broadcast("2")
        world.settle()
        #expect(journal.entries.sorted() == ["a1", "a2", "b1", "c1", "c2"])
        group.join(actors[1])
        #expect(group.members == [actors[0], actors[2], actors[1]])
        await world.shutdown()
        #expect(group.members.isEmpty)
    }

    @Test("an actor that ends leaves its groups before its monitors are notified", .proves("name-2"))
    func ends() async throws {
        let system = ActorSystem("groups")
        let group = system.registry.group("noters", of: String.self)
        #expect(system.registry.group("noters", of: String.self) === group)
        let changes = group.changes.events()
        let actor = try system.spawn { Noter(name: "a", journal: Journal()) }
        group.join(actor)
        #expect(group.count == 1)
        actor.stop()
        _ = try await actor.terminated()
        #expect(group.count == 0)
        group.join(actor)
        #expect(group.count == 0, "who has ended does not join, and nothing is published of it")
        group.changes.finish()
        var seen: [String] = []
        for await change in changes {
            switch change {
            case .joined(let member): seen.append("joined \(member == actor)")
            case .left(let member): seen.append("left \(member == actor)")
            }
        }
        #expect(seen == ["joined true", "left true"])
        await system.shutdown()
    }

    @Test("members that join, leave and end at the same time leave nothing behind", .proves("name-2"))
    func churn() async throws {
        let system = ActorSystem("groups", workers: 4)
        let group = Group<String>()
        try await withThrowingTaskGroup(of: Void.self) { tasks in
            for _ in 0..<4 {
                tasks.addTask {
                    for round in 0..<500 {
                        let actor = try system.spawn { Noter(name: "", journal: Journal()) }
                        group.join(actor)
                        group.broadcast("x")
                        if round % 3 == 0 { group.leave(actor) }
                        actor.stop()
                    }
                }
            }
            try await tasks.waitForAll()
        }
        await system.shutdown()
        #expect(group.count == 0)
        #expect(system.liveCellCount == 0)
    }
}

/// Notes its name and its messages.
struct Noter: Behavior {
    let name: String
    let journal: Journal<String>
    mutating func receive(_ message: consuming String, _ context: borrowing Context<String>) {
        journal.note(name + message)
    }
}
