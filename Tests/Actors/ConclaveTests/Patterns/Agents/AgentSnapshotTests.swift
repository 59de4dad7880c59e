import Conclave
import ConclaveTestSupport
import Dispatch
import Testing

/// What `snapshot` returns if nothing has read the agent before.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct AgentSnapshotTests {
    /// Returns an idle agent that has run 100 actions.
    private static func filled(_ agent: Agent<[Int]>) async throws -> Agent<[Int]> {
        for number in 0..<100 { agent.send { $0.append(number) } }
        try await waitUntil { agent.isIdle }
        return agent
    }

    @Test("during an action, snapshot has all that the idle agent had", .proves("agent-3"), arguments: [false, true])
    func duringAction(hasRules: Bool) async throws {
        let system = ActorSystem("agents")
        let agent = try await Self.filled(hasRules ? Agent([], in: system, rules: AgentRules()) : Agent([], in: system))
        let begun = Journal<Void>()
        let gate = DispatchSemaphore(value: 0)
        agent.send { state in
            state.removeAll()
            begun.note(())
            gate.wait()
        }
        _ = await begun.first(1)
        #expect(agent.snapshot == Array(0..<100))
        gate.signal()
        await system.shutdown()
    }

    #if os(Linux)
        @Test("after a trap, snapshot has all that the idle agent had", .proves("agent-3", "worker-6"))
        func afterTrap() async {
            await #expect(processExitsWith: .success) {
                let system = ActorSystem("agents", trapIsolation: .upTo(1), failureOutput: .none)
                let agent = try await AgentSnapshotTests.filled(Agent([], in: system))
                agent.send { state in
                    state.removeAll()
                    state.removeLast()
                }
                _ = try await agent.terminated()
                #expect(agent.snapshot == Array(0..<100))
            }
        }
    #endif

    @Test("an agent that changes in place renews its copy a second after each change", .proves("agent-8"))
    func renewal() async throws {
        let world = SteppedWorld()
        let agent = try Agent([Int](), in: world.system, rules: AgentRules(copiesForSnapshots: false))
        for number in 1...2 {
            agent.send { $0.append(number) }
            world.settle()
            world.advance(by: .seconds(1))
            world.settle()
        }
        let seen = Guarded([Int]())
        agent.send { _ in seen.withLock { $0 = agent.snapshot } }
        world.settle()
        #expect(seen.withLock { $0 } == [1, 2])
        await world.shutdown()
    }

    @Test("an idle agent releases objects that an action has removed", .proves("agent-3"), arguments: [true, false])
    func removedObjects(copies: Bool) async throws {
        final class Token: Sendable {}
        let world = SteppedWorld()
        weak var removed: Token?
        func makeAgent() throws -> Agent<[Token]> {
            let token = Token()
            removed = token
            return try Agent([token], in: world.system, rules: AgentRules(copiesForSnapshots: copies))
        }
        let agent = try makeAgent()
        agent.send { $0.removeAll() }
        world.settle()
        if !copies { world.advance(by: .seconds(1)) }
        world.settle()
        #expect(removed == nil)
        #expect(agent.snapshot.isEmpty)
        await world.shutdown()
    }
}
