import Conclave
import ConclaveTestSupport
import Dispatch
import Testing

/// Actions wait in the agent's mailbox, so all rules of a mailbox apply to them.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct AgentMailboxTests {
    private let system = ActorSystem("agents", failureOutput: .none)

    @Test(
        "behind a blocking action, the limit holds and get still answers",
        .proves("agent-7"),
        arguments: [Mailbox.Overflow.dropOldest, .rejectNewest]
    )
    func limit(overflow: Mailbox.Overflow) async throws {
        let options = SpawnOptions(mailbox: .bounded(3, overflow: overflow))
        let agent = try Agent([Int](), in: system, name: "agent", options: options)
        let gate = DispatchSemaphore(value: 0)
        let begun = Journal<Void>()
        agent.sendBlocking { _ in
            begun.note(())
            gate.wait()
        }
        _ = await begun.first(1)
        for number in 0..<10 { agent.send { $0.append(number) } }
        async let state = agent.get(timeout: .seconds(45))
        try await waitUntil { await system.snapshot()["/agent"]?.mailboxDepth == 4 }
        gate.signal()
        #expect(try await state == (overflow == .dropOldest ? [7, 8, 9] : [0, 1, 2]))
        #expect(system.deadLetterCount == 7)
        await system.shutdown()
    }

    @Test("shutdown runs all blocking actions, and their sends", .proves("agent-7", "stop-8"))
    func shutdown() async throws {
        let other = Agent(0, in: system)
        let agent = try Agent([Int](), in: system, name: nil, options: SpawnOptions(shutdown: .infinite))
        for number in 0..<100 {
            agent.sendBlocking { state in
                state.append(number)
                other.send { $0 += 1 }
            }
        }
        await system.shutdown()
        #expect(agent.snapshot == Array(0..<100))
        #expect(other.snapshot == 100)
    }

    @Test("a snapshot shows a failed agent and its mail, and no shutdown waits for it", .proves("agent-7"))
    func failed() async throws {
        let agent = try Agent(0, in: system, name: "agent", options: SpawnOptions(shutdown: .infinite))
        agent.send { _ in throw Planned() }
        for _ in 0..<50 { agent.send { $0 += 1 } }
        try await waitUntil { await system.snapshot()["/agent"]?.details?.failure is Planned }
        #expect(await !agent.settled())
        let actor = await system.snapshot(patience: .seconds(45))["/agent"]
        #expect(actor?.description == "/agent  suspended, mailbox 50, failed: Planned()")
        await system.shutdown(within: nil)
        #expect(system.deadLetterCount == 50)
    }

    @Test("a failed agent with a full mailbox can be restarted", .proves("agent-7"), arguments: [false, true])
    func restartWhenFull(discards: Bool) async throws {
        let options = SpawnOptions(mailbox: .bounded(3, overflow: .rejectNewest))
        let agent = try Agent(0, in: system, name: nil, options: options)
        agent.send { _ in throw Planned() }
        await agent.settled()
        for _ in 0..<5 { agent.send { $0 += 1 } }
        try await agent.restart(with: 10, discardingHeld: discards)
        #expect(try await agent.get() == (discards ? 10 : 13))
        #expect(system.deadLetterCount == (discards ? 5 : 2))
        await system.shutdown()
    }

    #if os(Linux)
        @Test("a blocking action that traps fails its agent, which can block again", .proves("worker-6"))
        func trap() async {
            await #expect(processExitsWith: .success) {
                let system = ActorSystem("trap", trapIsolation: .upTo(4), failureOutput: .none)
                let agent = Agent(0, in: system)
                agent.sendBlocking { _ in fatalError("planned") }
                agent.sendBlocking { $0 += 1 }
                #expect(await !agent.settled())
                #expect(agent.failure is AgentError)
                try await agent.restart(with: 1)
                #expect(try await agent.get() == 2)
            }
            await system.shutdown()
        }
    #endif
}
