import Conclave
import ConclaveTestSupport
import Testing

/// Calls every public function that takes an actor or a system, after or during its end.
@Suite(.admitted(.alone), .timeLimit(.minutes(2))) struct AfterTheEndTests {
    private struct Opened: OpenBehavior {
        enum Message: Sendable { case ask(Reply<Int>) }
        mutating func receive(_ message: consuming Message, _ context: borrowing Context<Message>) {
            if case .ask(let reply) = consume message { reply(1) }
        }
    }

    /// Made before the end.
    private struct Inhabitants: Sendable {
        let system: ActorSystem
        let actor: ActorRef<Puppet.Message>
        let bounded: ActorRef<Puppet.Message>
        let opened: ActorRef<Opened.Message>
        let agent: Agent<Int>
        let pool: WorkerPool<Int, Int>
        let rooms: ActorRef<DynamicSupervisorMessage<Int, Puppet.Message>>
        let group: Group<Puppet.Message>

        init(_ system: ActorSystem) throws {
            self.system = system
            actor = try system.spawn("actor") { Puppet() }
            let mailbox = Mailbox.bounded(2, overflow: .suspendSender)
            bounded = try system.spawn("bounded", options: SpawnOptions(mailbox: mailbox)) { Puppet() }
            opened = try system.spawn("opened") { Opened() }
            agent = Agent(1, in: system)
            pool = try WorkerPool(workers: 1, in: system) { $0 }
            rooms = try system.spawn("rooms") { DynamicSupervisor { (_: Int) in Puppet() } }
            group = system.registry.group("group")
            group.join(actor)
        }

        /// Calls on actors. They may fail but must return.
        func callActors() async {
            for actor in [actor, bounded] {
                actor.send(.note("late"))
                _ = actor.offer(.note("late"))
                _ = try? await actor.sendWhenRoom(.note("late"))
                _ = try? await actor.ask { .count($0) }
                _ = try? await actor.terminated()
                _ = (actor.path, actor.description, actor.hashValue)
                system.registry.group("group").join(actor)
                try? system.registry.register("name", actor)
                system.events.subscribe(actor) { _ in .note("event") }
                system.events.unsubscribe(actor)
                system.stop(actor)
                actor.stop()
                actor.kill()
            }
            opened.run { (_: inout Opened, _) in }
            group.broadcast(.note("late"))
            group.leave(actor)
            _ = (group.members, group.count)
            _ = try? await rooms.start(1)
            _ = try? await rooms.children()
            _ = try? await rooms.stop(actor)
        }

        /// Calls on what is built from actors, and on the system itself.
        func callSystem() async throws {
            agent.send { $0 += 1 }
            agent.sendBlocking { $0 += 1 }
            _ = (agent.snapshot, agent.failure)
            _ = try? await agent.get()
            _ = await agent.settled()
            _ = try? await agent.restart(with: 1)
            agent.stop()
            _ = try await agent.terminated()
            _ = try? await pool.submit(1)
            try await pool.drain()
            pool.stop()
            _ = try await pool.terminated()
            #expect(throws: SpawnError.parentStopping) { try system.spawn { Puppet() } }
            #expect(throws: SpawnError.parentStopping) { try WorkerPool(workers: 1, in: system) { (job: Int) in job } }
            #expect(throws: SpawnError.parentStopping) { try Agent(1, in: system, name: "agent") }
            Agent(1, in: system).send { $0 += 1 }
            _ = await system.snapshot()
            _ = (system.counts, system.registry.names, system.registry.lookup("name", of: Puppet.Message.self))
            system.registry.unregister("name")
            system.onEvent { _ in }
            system.events.finish()
            for await _ in system.events.events() {}
            #expect(await Task(executorPreference: system.taskExecutor) { 1 }.value == 1)
        }
    }

    @Test("every public call returns after the shutdown of its system", .proves("stop-16"))
    func afterShutdown() async throws {
        let system = ActorSystem("ended")
        let inhabitants = try Inhabitants(system)
        await system.shutdown()
        await inhabitants.callActors()
        try await inhabitants.callSystem()
        #expect(try "\(await system.terminated())" == "noProcess")
        try await system.run()
        await system.shutdown()
        #expect(system.threadCount == 0)
    }

    @Test("every public call returns for an actor that has ended", .proves("stop-16"))
    func afterActorsEnd() async throws {
        let system = ActorSystem("living")
        let inhabitants = try Inhabitants(system)
        for actor in [inhabitants.actor, inhabitants.bounded] { system.stop(actor) }
        inhabitants.opened.stop()
        inhabitants.rooms.stop()
        _ = try await inhabitants.rooms.terminated()
        await inhabitants.callActors()
        #expect(system.registry.names == [])
        await system.shutdown()
        #expect(system.threadCount == 0)
    }

    @Test("every public call returns while its system stops", .proves("stop-16"))
    func duringShutdown() async throws {
        for _ in 0..<20 {
            let system = ActorSystem("ending")
            let inhabitants = try Inhabitants(system)
            async let end: Void = system.shutdown()
            await inhabitants.callActors()
            await end
            await inhabitants.callActors()
            #expect(system.threadCount == 0)
        }
    }

    @Test("every call of a context returns in the stopping hook", .proves("stop-16"), arguments: [false, true])
    func inStoppingHook(byShutdown: Bool) async throws {
        let system = ActorSystem("hook")
        let journal = Journal<String>()
        let other = try system.spawn { Puppet() }
        let actor = try system.spawn {
            Puppet(stopping: { _, context in
                Self.callEverything(of: context, other)
                journal.note("done")
            })
        }
        if !byShutdown { actor.stop() } else { await system.shutdown() }
        #expect(await journal.first(1) == ["done"])
        await system.shutdown()
        #expect(system.liveTimerCount == 0)
    }

    private static func callEverything(of context: borrowing Context<Puppet.Message>, _ other: ActorRef<Puppet.Message>)
    {
        #expect(throws: SpawnError.parentStopping) { try context.spawn { Puppet() } }
        #expect(throws: SpawnError.parentStopping) { try context.spawnAgent(1) }
        context.cancel(context.after(.zero, send: .note("")))
        context.after(.milliseconds(1), send: .note(""))
        context.every(.milliseconds(1)) { .note("") }
        context.receiveTimeout(after: .milliseconds(1)) { .note("") }
        context.cancelReceiveTimeout()
        context.demonitor(context.monitor(other) { _ in .note("") })
        context.monitor(other) { _ in .note("") }
        context.link(other)
        context.unlink(other)
        context.trapExits { _ in .note("") }
        context.cancel(context.ask(other, { .count($0) }, { _ in .note("") }))
        context.ask(other, { .count($0) }, { _ in .note("") })
        try? context.stash(.note(""))
        context.unstash()
        _ = (context.stashCount, context.children, context.myself.path, context.system.name)
        try? context.register("late")
        try? context.blocking {}
        context.supervise(.oneForAll)
        context.myself.send(.note(""))
        context.stop()
    }
}
