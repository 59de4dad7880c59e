@testable import Conclave
import ConclaveTestSupport
import Dispatch
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct AgentTests {
    @Test("an agent runs one action at a time, in the order sent", .proves("agent-1"))
    func order() async throws {
        let system = ActorSystem("agents")
        let numbers = Agent([Int](), in: system)
        for number in 0..<1000 { numbers.send { $0.append(number) } }
        #expect(try await numbers.get() == Array(0..<1000))
        await system.shutdown()
    }

    @Test("arguments of any size and alignment arrive intact and in order", arguments: [false, true])
    func arguments(areHeld: Bool) async throws {
        let system = ActorSystem("agents")
        let numbers = Agent([Int](), in: system)
        if areHeld { numbers.send { _ in throw Planned() } }
        numbers.send(()) { state, _ in state.append(0) }
        numbers.send(UInt8(1)) { $0.append(Int($1)) }
        numbers.send { $0.append(2) }
        numbers.send(SIMD2(3, 4)) { $0 += [$1.x, $1.y] }
        numbers.send((5, 6, 7)) { $0 += [$1.0, $1.1, $1.2] }
        numbers.send((8, 9, 10, 11)) { $0 += [$1.0, $1.1, $1.2, $1.3] }
        if areHeld { try await numbers.restart(with: []) }
        #expect(try await numbers.get() == Array(0...11))
        await system.shutdown()
    }

    @Test("functions sent by several tasks are all applied")
    func concurrent() async throws {
        let system = ActorSystem("agents")
        let counter = Agent(0, in: system)
        await withTaskGroup(of: Void.self) { group in
            for _ in 0..<8 { group.addTask { for _ in 0..<1000 { counter.send { $0 += 1 } } } }
        }
        #expect(try await counter.get() == 8000)
        await system.shutdown()
    }

    @Test("sendBlocking runs on a thread that may block and delays no other actor", .proves("worker-2", "agent-1"))
    func blocking() async throws {
        let system = ActorSystem("agents", workers: 1)
        let agent = Agent([String](), in: system)
        let gate = DispatchSemaphore(value: 0)
        let begun = Journal<String>()
        agent.send { $0.append("before") }
        agent.sendBlocking { state in
            begun.note("blocked")
            gate.wait()
            state.append("blocking")
        }
        agent.send { $0.append("after") }
        _ = await begun.first(1)
        // The only worker is free, and finished actions are visible.
        #expect(try await Agent(1, in: system).get() == 1)
        #expect(agent.snapshot == ["before"])
        gate.signal()
        #expect(try await agent.get() == ["before", "blocking", "after"])
        await system.shutdown()
        #expect(system.threadCount == 0)
    }

    @Test("blocking and other actions run in the order sent")
    func blockingOrder() async throws {
        let system = ActorSystem("agents")
        let agent = Agent([Int](), in: system)
        for number in 0..<1000 {
            if number % 7 == 0 { agent.sendBlocking { $0.append(number) } } else { agent.send { $0.append(number) } }
        }
        await agent.settled()
        #expect(try await agent.get() == Array(0..<1000))
        await system.shutdown()
    }

    @Test("sends inside an action are held until it succeeds", .proves("agent-2"), arguments: [false, true])
    func heldSends(isBlocking: Bool) async throws {
        let system = ActorSystem("agents")
        let other = Agent([String](), in: system)
        let agent = Agent([String](), in: system)
        let gate = DispatchSemaphore(value: 0)
        let reached = Journal<String>()
        let action: @Sendable (inout [String]) -> Void = { state in
            other.send { $0.append("first") }
            other.send(()) { state, _ in state.append("second") }
            agent.send { $0.append("later") }
            reached.note("sent")
            gate.wait()
            state.append("action")
        }
        if isBlocking { agent.sendBlocking(action) } else { agent.send(action) }
        _ = await reached.first(1)
        #expect(try await other.get() == [])
        gate.signal()
        await agent.settled()
        #expect(try await other.get() == ["first", "second"])
        #expect(try await agent.get() == ["action", "later"])
        await system.shutdown()
    }

    @Test(
        "sends inside an action that throws are discarded, and the state is unchanged",
        .proves("agent-2"),
        arguments: [false, true]
    )
    func droppedSends(isBlocking: Bool) async throws {
        let system = ActorSystem("agents")
        let other = Agent(0, in: system)
        let agent = Agent([0], in: system, onError: .continue { _, _ in })
        let action: @Sendable (inout [Int]) throws -> Void = { state in
            state.append(1)
            other.send { $0 += 1 }
            agent.send { $0.append(2) }
            throw Planned()
        }
        if isBlocking { agent.sendBlocking(action) } else { agent.send(action) }
        agent.send { state in
            state.append(3)
            other.send { $0 += 10 }
        }
        #expect(try await agent.get() == [0, 3])
        #expect(try await other.get() == 10)
        await system.shutdown()
    }

    @Test("sends of an event's subscriber are not held with the action that caused it")
    func subscriberInside() async throws {
        let system = ActorSystem("agents")
        let other = Agent(0, in: system)
        // The event must occur inside the action. A bounded mailbox closes before `terminated` returns, so the sender
        // publishes the dead letter. An unbounded one may still take the message, and its worker publishes it later.
        let ended = try system.spawn(options: SpawnOptions(mailbox: .bounded(1, overflow: .dropNewest))) { Puppet() }
        ended.stop()
        _ = try await ended.terminated()
        system.onEvent { if case .deadLetter = $0 { other.send { $0 += 1 } } }
        let agent = Agent(0, in: system, onError: .continue { _, _ in })
        agent.send { _ in
            ended.act { _ in }
            throw Planned()
        }
        await agent.settled()
        #expect(try await other.get() == 1)
        await system.shutdown()
    }

    @Test(
        "sends in the started hook of an actor that an action spawns are not held",
        .proves("agent-2"),
        arguments: [false, true]
    )
    func startedInside(isBlocking: Bool) async throws {
        let system = ActorSystem("agents")
        let other = Agent([String](), in: system)
        let agent = Agent(0, in: system, onError: .continue { _, _ in })
        let arrived = DispatchSemaphore(value: 0)
        let action: @Sendable (inout Int) throws -> Void = { _ in
            other.send { $0.append("the action's") }
            try system.spawn {
                Puppet(
                    starting: { context in
                        other.send { $0.append("started") }
                        context.stop()
                    },
                    stopping: { _, _ in
                        other.send {
                            $0.append("stopping")
                            arrived.signal()
                        }
                    }
                )
            }
            // While the action is still running.
            #expect(arrived.wait(timeout: .now() + 45) == .success)
            throw Planned()
        }
        if isBlocking { agent.sendBlocking(action) } else { agent.send(action) }
        await agent.settled()
        #expect(try await other.get() == ["started", "stopping"])
        await system.shutdown()
    }

    @Test("20 blocking actions run at the same time")
    func sideBySide() async {
        let system = ActorSystem("side by side")
        let agents = (0..<20).map { _ in Agent(0, in: system) }
        let absent = DispatchGroup()
        for _ in agents { absent.enter() }
        for agent in agents {
            agent.sendBlocking { meetings in
                absent.leave()
                // The timeout only stops a hang.
                if absent.wait(timeout: .now() + 45) == .success { meetings += 1 }
            }
        }
        for agent in agents {
            await agent.settled()
            #expect(await (try? agent.get()) == 1)
        }
        await system.shutdown()
    }

    @Test("snapshot returns the state after a recent batch, without a message", .proves("agent-3"))
    func snapshot() async throws {
        let world = SteppedWorld()
        let counter = try Agent(1, in: world.system, name: "counter")
        #expect(counter.snapshot == 1)
        counter.send { $0 += 1 }
        #expect(counter.snapshot == 1)
        world.settle()
        #expect(counter.snapshot == 2)
        await world.shutdown()
    }

    @Test("after a failure, waiting actions run once the agent is restarted by hand", .proves("agent-4"))
    func fail() async throws {
        let system = ActorSystem("agents")
        let agent = Agent(["first"], in: system)
        agent.send { _ in throw Planned() }
        agent.send { $0.append("held") }
        #expect(await !agent.settled())
        #expect(agent.failure is Planned)
        #expect(agent.snapshot == ["first"])
        await #expect(throws: AgentError.self) { try await agent.get() }
        try await agent.restart(with: ["again"])
        #expect(agent.failure == nil)
        #expect(try await agent.get() == ["again", "held"])
        await #expect(throws: AgentError.self) { try await agent.restart(with: []) }
        agent.send { _ in throw Planned() }
        agent.send { $0.append("lost") }
        try await agent.restart(with: ["clean"], discardingHeld: true)
        #expect(try await agent.get() == ["clean"])
        await system.shutdown()
    }

    @Test("a long queue of held actions runs in order, and waits again after a failure")
    func failAgain() async throws {
        let system = ActorSystem("agents")
        let agent = Agent([Int](), in: system)
        agent.send { _ in throw Planned() }
        for number in 0..<500 {
            agent.send { $0.append(number) }
            if number == 250 { agent.send { _ in throw Planned() } }
        }
        try await agent.restart(with: [])
        #expect(await !agent.settled())
        #expect(agent.snapshot.last == 250)
        try await agent.restart(with: agent.snapshot)
        #expect(try await agent.get() == Array(0..<500))
        await system.shutdown()
    }

    @Test(
        "a supervisor restarts a failed agent with its first state and its queue",
        .proves("agent-4"),
        arguments: [false, true]
    )
    func supervised(isBlocking: Bool) async throws {
        let system = ActorSystem("agents")
        let agent = try Agent(["first"], in: system, name: "agent", options: .permanent)
        agent.send { $0.append("gone") }
        if isBlocking { agent.sendBlocking { _ in throw Planned() } } else { agent.send { _ in throw Planned() } }
        agent.send { $0.append("kept") }
        #expect(try await agent.get() == ["first", "kept"])
        await system.shutdown()
    }

    @Test("with continue, the handler gets the error and the next action runs", .proves("agent-5"))
    func continueWithHandler() async throws {
        let system = ActorSystem("agents")
        let agent = Agent([String](), in: system, onError: .continue { error, state in state.append("\(error)") })
        agent.send { $0.append("before") }
        agent.send { _ in throw Planned() }
        agent.send { $0.append("after") }
        #expect(try await agent.get() == ["before", "Planned()", "after"])
        #expect(agent.failure == nil)
        await system.shutdown()
    }

    @Test("settled waits for everything sent so far", .proves("agent-3"))
    func settled() async throws {
        let system = ActorSystem("agents")
        let agent = Agent(0, in: system)
        for round in 1...100 {
            for _ in 0..<10 { agent.send { $0 += 1 } }
            agent.sendBlocking { $0 += 1 }
            #expect(await agent.settled())
            #expect(agent.snapshot == 11 * round)
            #expect(try await agent.get() == 11 * round)
        }
        agent.stop()
        _ = try await agent.terminated()
        #expect(await !agent.settled())
        await system.shutdown()
        #expect(system.liveTimerCount == 0)
    }

    @Test("waiting for settled can be cancelled")
    func cancelSettled() async throws {
        let world = SteppedWorld()
        let agent = Agent(0, in: world.system)
        let waiting = Task { await agent.settled() }
        waiting.cancel()
        #expect(await !waiting.value)
        await world.shutdown()
        #expect(world.system.liveTimerCount == 0)
    }

    @Test("an agent spawned by an actor ends with it")
    func child() async throws {
        let system = ActorSystem("agents")
        let made = Journal<Agent<Int>>()
        let parent = try system.spawn { Puppet(starting: { made.note(try $0.spawnAgent(7, name: "agent")) }) }
        let agent = try #require(await made.first(1).first)
        #expect(try await agent.get() == 7)
        parent.stop()
        _ = try await agent.terminated()
        #expect(await !agent.settled())
        await system.shutdown()
    }

    @Test("a stopped agent answers no more, and its last snapshot stays")
    func stopped() async throws {
        let system = ActorSystem("agents")
        let counter = Agent(1, in: system)
        counter.send { $0 = 5 }
        counter.stop()
        _ = try await counter.terminated()
        #expect(await askFailure { try await counter.get() } == "noProcess")
        await system.shutdown()
        #expect(counter.snapshot == 5)
    }

    @Test("an agent made in an ended system has ended: actions become dead letters")
    func ended() async throws {
        let system = ActorSystem("agents")
        await system.shutdown()
        let agent = Agent(1, in: system)
        agent.send { $0 += 1 }
        #expect(system.deadLetterCount == 1)
        #expect(await askFailure { try await agent.get() } == "noProcess")
        #expect(await !agent.settled())
        #expect(agent.snapshot == 1)
        #expect(throws: SpawnError.parentStopping) { try Agent(1, in: system, name: "agent") }
    }

    @Test("no agent, state or action is left after the shutdown")
    func noLeak() async throws {
        final class Token: Sendable {}
        weak var state: Token?
        weak var action: Token?
        let system = ActorSystem("agents")
        func run() async throws {
            let first = Token()
            state = first
            let agent = Agent(first, in: system)
            let captured = Token()
            action = captured
            agent.send { _ in throw Planned() }
            agent.send { [captured] _ in withExtendedLifetime(captured) {} }
            #expect(await !agent.settled())
            agent.sendBlocking { _ in }
        }
        try await run()
        await system.shutdown()
        #expect(system.liveCellCount == 0)
        #expect(state == nil)
        #expect(action == nil)
    }

    @Test("when an agent ends, held actions become dead letters and asks fail at once", .proves("mail-4"))
    func heldAtTheEnd() async throws {
        let system = ActorSystem("agents")
        let gate = DispatchSemaphore(value: 0)
        let agent = try Agent(0, in: system, name: "agent")
        agent.sendBlocking { _ in gate.wait() }
        agent.send { $0 += 1 }
        async let settled = agent.settled()
        async let found = askFailure { try await agent.get(timeout: .seconds(60)) }
        try await waitUntil {
            let actor = await system.snapshot()["/agent"]
            return actor?.state == .handling && actor?.mailboxDepth == 3
        }
        ActorHandle(try #require(agent.ref)).stopAtOnce()
        gate.signal()
        _ = try await agent.terminated()  // the reason is unknown if it has already ended
        #expect(await !settled)
        #expect(await found == "noProcess")
        await system.shutdown()
        #expect(system.deadLetterCount == 3)
    }

    @Test("a blocking action of an earlier incarnation does not change the next one")
    func blockingOverRestart() async throws {
        let system = ActorSystem("agents")
        let first = DispatchSemaphore(value: 0)
        let second = DispatchSemaphore(value: 0)
        let journal = Journal<String>()
        let failing = Journal<ActorRef<Puppet.Message>>()
        let made = Journal<Agent<[String]>>()
        try system.spawn("parent") {
            Puppet(starting: { context in
                context.supervise(.oneForAll)
                failing.note(try context.spawn(options: .permanent) { Puppet() })
                made.note(try context.spawnAgent([], name: "agent", options: .permanent))
                try context.spawn("witness", options: .permanent) {
                    Puppet(starting: { _ in journal.note("started") })
                }
            })
        }
        let agent = try #require(await made.first(1).first)
        agent.sendBlocking { state in
            journal.note("first")
            first.wait()
            state.append("first")
        }
        #expect(await journal.first(2) == ["started", "first"])
        failing.entries.first?.act { _ in throw Planned() }
        try await waitUntil { await system.snapshot()["/parent/witness"]?.state == .suspended }
        // When the parent answers, it has told the agent to stop.
        try await waitUntil { await system.snapshot()["/parent"]?.details != nil }
        agent.sendBlocking { state in
            journal.note("second")
            second.wait()
            state.append("second")
        }
        first.signal()
        #expect(await journal.first(4).contains("second"))
        agent.send { $0.append("third") }
        async let state = agent.get()
        // The restart comes after the ask, which waits for the second action.
        await #expect(throws: AgentError.self) { try await agent.restart(with: []) }
        second.signal()
        #expect(try await state == ["second", "third"])
        await system.shutdown()
    }
}
