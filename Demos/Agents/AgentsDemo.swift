// Agents: functions as messages.

import Conclave
import ConclaveDemoSupport
import Foundation

struct Refused: Error {}

@main
struct AgentsDemo {
    static func main() async throws {
        let demo = Demo(
            "agents",
            about: """
                Agents: you send functions to a state. They run one at a time, in the order sent. Any thread can read the
                state at any moment, without a message and without waiting.
                """
        )
        // An action fails on purpose.
        let system = ActorSystem("agents", failureOutput: .none)
        try await counting(demo, system)
        try await heldSends(demo, system)
        try await failing(demo, system)
        try await blocking(demo, system)
        await system.shutdown()
    }

    static func counting(_ demo: Demo, _ system: ActorSystem) async throws {
        demo.part("Eight tasks send 10,000 increments each, without a lock")
        let hits = Agent(0, in: system)
        let seen = await withTaskGroup(of: Void.self) { group in
            for _ in 0..<8 { group.addTask { for _ in 0..<10_000 { hits.send { $0 += 1 } } } }
            let early = hits.snapshot
            await group.waitForAll()
            return early
        }
        print("   a snapshot meanwhile: \(seen)")
        await hits.settled()
        demo.expect(try await hits.get() == 80_000, "after all of them: 80000")
    }

    static func heldSends(_ demo: Demo, _ system: ActorSystem) async throws {
        demo.part("What an action sends to agents is held until it succeeds, and dropped if it throws")
        let journal = Agent([String](), in: system)
        let stock = Agent(1, in: system, onError: .continue { error, stock in print("   the second order: \(error)") })
        for order in ["first", "second"] {
            stock.send { stock in
                journal.send { $0.append("shipped the \(order) order") }
                stock -= 1
                if stock < 0 { throw Refused() }
            }
        }
        let left = try await stock.get()
        demo.expect(left == 0, "the stock is 0: the action that threw left no trace")
        let entries = try await journal.get()
        demo.expect(entries == ["shipped the first order"], "the journal says: \(entries.joined(separator: ", "))")
    }

    static func failing(_ demo: Demo, _ system: ActorSystem) async throws {
        demo.part("By default an error stops an agent: its queue is kept until the agent is restarted")
        let agent = Agent(10, in: system)
        agent.send { _ in throw Refused() }
        agent.send { $0 += 1 }
        demo.expect(await !agent.settled(), "it has failed: \(agent.failure.map { "\($0)" } ?? "no")")
        try await agent.restart(with: 20)
        demo.expect(try await agent.get() == 21, "restarted with 20, it ran what had waited: 21")
    }

    static func blocking(_ demo: Demo, _ system: ActorSystem) async throws {
        demo.part(
            "sendBlocking runs where it may block: 20 agents wait 0.1 s each on \(ActorSystem.processorCount) workers"
        )
        let slow = (0..<20).map { _ in Agent(0, in: system) }
        let clock = ContinuousClock()
        let start = clock.now
        let starting = DispatchGroup()
        for _ in slow { starting.enter() }
        for agent in slow {
            agent.sendBlocking { state in
                starting.leave()
                // Counts only if all 20 actions are running at once.
                if starting.wait(timeout: .now() + 45) == .success { state += 1 }
                Thread.sleep(forTimeInterval: 0.1)
            }
        }
        let quick = try await Agent(1, in: system).get()
        let quickTime = clock.now - start
        for agent in slow { await agent.settled() }
        let time = clock.now - start
        print("   another agent answered after \(quickTime.text), all were done after \(time.text)")
        demo.expect(quick == 1, "the other agent answered")
        demo.expect(
            slow.allSatisfy { $0.snapshot == 1 },
            "they waited side by side, not one after the other (which takes 2 s)"
        )
    }
}
