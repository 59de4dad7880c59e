import Conclave
import ConclaveTestSupport
import Dispatch
import Testing

/// Actions that return a value, and agents with names.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct AgentAskTests {
    private let system = ActorSystem("agents", failureOutput: .none)

    @Test("ask changes the state and returns a value in one step", .proves("agent-12"))
    func oneStep() async throws {
        let tickets = Agent([Int](), in: system)
        let drawn = try await withThrowingTaskGroup(of: Int.self) { group in
            for _ in 0..<100 {
                group.addTask {
                    try await tickets.ask(timeout: .seconds(45)) { tickets in
                        tickets.append(0)
                        return tickets.count
                    }
                }
            }
            return try await group.reduce(into: []) { $0.append($1) }
        }
        #expect(drawn.sorted() == Array(1...100))
        await system.shutdown()
    }

    @Test("ask follows earlier actions, and returns after its sends", .proves("agent-12"), arguments: [false, true])
    func order(isWatched: Bool) async throws {
        let other = Agent([Int](), in: system)
        let agent = Agent([Int](), in: system)
        let changes = isWatched ? agent.changes() : nil
        agent.sendBlocking { $0.append(1) }
        agent.send { $0.append(2) }
        let last = try await agent.ask(timeout: .seconds(45)) { state in
            other.send { $0 = agent.snapshot }
            return state.popLast()
        }
        #expect(last == 2)
        #expect(agent.snapshot == [1])
        #expect(try await other.get(timeout: .seconds(45)) == [1])
        await system.shutdown()
        if let changes { #expect(await changes.reduce([]) { $0 + [$1.new] } == [[1], [1, 2], [1]]) }
    }

    @Test("an error of an asked action reaches its caller, and changes nothing", .proves("agent-9", "agent-12"))
    func error() async throws {
        let errors = Journal<Int>()
        let rules = AgentRules<Int>(validator: { if $0 < 0 { throw Planned() } }, errorHandler: { errors.note($1) })
        let other = Agent(0, in: system)
        let agent = try Agent(1, in: system, rules: rules)
        await #expect(throws: Planned.self) { try await agent.ask { $0 = -1 } }
        await #expect(throws: Planned.self) {
            try await agent.ask { state in
                state = 2
                other.send { $0 += 1 }
                throw Planned()
            }
        }
        #expect(try await agent.ask { $0 } == 1)
        #expect(try await other.get() == 0)
        #expect(errors.entries == [1, 1])
        await system.shutdown()
    }

    @Test("a failed or ended agent refuses an ask, and never runs it", .proves("agent-12"))
    func failed() async throws {
        let agent = Agent(0, in: system)
        agent.send { _ in throw Planned() }
        for _ in 0..<2 { await #expect(throws: AgentError.self) { try await agent.ask { $0 += 1 } } }
        try await agent.restart(with: 5)
        #expect(try await agent.get() == 5)
        await system.shutdown()
        #expect(await askFailure { try await agent.ask { $0 } } == "noProcess")
    }

    @Test("an asked action is skipped if its caller has given up", .proves("agent-12"))
    func givenUp() async throws {
        let agent = Agent(0, in: system)
        let gate = DispatchSemaphore(value: 0)
        agent.sendBlocking { _ in gate.wait() }
        #expect(await askFailure { try await agent.ask(timeout: .milliseconds(1)) { $0 += 1 } } == "timeout")
        gate.signal()
        #expect(try await agent.get(timeout: .seconds(45)) == 0)
        await system.shutdown()
    }

    @Test("an agent is found by its name and state until it ends", .proves("agent-13"))
    func name() async throws {
        let registry = system.registry
        let agent = try Agent(1, in: system, name: nil, options: .permanent)
        let actor = try system.spawn { Puppet() }
        try registry.register("counter", agent)
        try registry.register("actor", actor)
        #expect(throws: RegistryError.nameTaken("actor")) { try registry.register("actor", agent) }
        #expect(throws: RegistryError.nameTaken("counter")) { try registry.register("counter", actor) }
        #expect(registry.agent("counter", of: String.self) == nil && registry.agent("actor", of: Int.self) == nil)
        agent.send { _ in throw Planned() }
        await agent.settled()
        try #require(registry.agent("counter", of: Int.self)).send { $0 += 1 }
        #expect(try await agent.get() == 2)
        agent.stop()
        _ = try await agent.terminated()
        #expect(registry.agent("counter", of: Int.self) == nil)
        #expect(throws: RegistryError.ended) { try registry.register("counter", agent) }
        await system.shutdown()
    }
}
