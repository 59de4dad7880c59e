import Conclave
import ConclaveTestSupport
import Dispatch
import Testing

/// Reading, validating and watching the state of an agent.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct AgentStateTests {
    private let system = ActorSystem("agents", failureOutput: .none)

    /// Counts how often a change had to duplicate its storage.
    private struct Table: Sendable {
        private final class Storage: Sendable {}
        private var storage = Storage()
        private(set) var copies = 0

        mutating func change() {
            if isKnownUniquelyReferenced(&storage) { return }
            storage = Storage()
            copies += 1
        }
    }

    @Test("without copiesForSnapshots, the state is copied once for each read", .proves("agent-8"))
    func copies() async throws {
        let world = SteppedWorld()
        let other = Agent(0, in: world.system)
        let inPlace = try Agent(Table(), in: world.system, rules: AgentRules(copiesForSnapshots: false))
        let copying = try Agent(Table(), in: world.system, rules: AgentRules(copiesForSnapshots: true))
        for round in 1...3 {
            for agent in repeatElement([inPlace, copying], count: 10).joined() {
                agent.send { table in
                    table.change()
                    other.send { $0 += 1 }
                }
                world.settle()
            }
            #expect(inPlace.snapshot.copies == round)
            #expect(copying.snapshot.copies == 10 * round)
        }
        world.scheduler.release()
        for _ in 0..<10 { try await inPlace.ask { $0.change() } }
        #expect(inPlace.snapshot.copies == 4)
        await world.shutdown()
        await system.shutdown()
    }

    @Test("an action's state can be read when its sends arrive", .proves("agent-2"), arguments: [false, true])
    func stateBeforeSends(isBlocking: Bool) async throws {
        let source = Agent([Int](), in: system)
        let stale = Agent(0, in: system)
        let action: @Sendable (inout [Int]) -> Void = { state in
            state.append(0)
            stale.send(state.count) { if source.snapshot.count < $1 { $0 += 1 } }
        }
        for _ in 0..<500 { if isBlocking { source.sendBlocking(action) } else { source.send(action) } }
        await source.settled()
        #expect(try await stale.get(timeout: .seconds(45)) == 0)
        await system.shutdown()
    }

    @Test("without copiesForSnapshots, a busy agent shows the state of the last read", .proves("agent-8"))
    func busy() async throws {
        let agent = try Agent([0], in: system, rules: AgentRules(copiesForSnapshots: false))
        let gate = DispatchSemaphore(value: 0)
        let seen = Journal<[Int]>()
        agent.send { $0.append(1) }
        await agent.settled()
        agent.send { $0.append(2) }
        agent.send { state in
            state.append(3)
            seen.note([])
            gate.wait()
            seen.note(agent.snapshot)
        }
        agent.send { _ in seen.note(agent.snapshot) }
        _ = await seen.first(1)
        #expect(agent.snapshot == [0, 1])
        gate.signal()
        #expect(await seen.first(3) == [[], [0, 1], [0, 1, 2, 3]])
        await system.shutdown()
    }

    private static let positive = AgentRules<Int>(validator: { if $0 <= 0 { throw Planned() } })

    @Test("a validator refuses the state of a start, an action and a restart", .proves("agent-9"), arguments: 0..<3)
    func validator(form: Int) async throws {
        #expect(throws: Planned.self) { try Agent(0, in: system, rules: Self.positive) }
        let other = Agent(0, in: system)
        let agent = try Agent(2, in: system, rules: Self.positive)
        let take: @Sendable (inout Int) -> Void = { state in
            state -= 1
            other.send { $0 += 1 }
        }
        for _ in 0..<2 {
            switch form {
            case 0: agent.send(take)
            case 1: agent.send(()) { state, _ in take(&state) }
            default: agent.sendBlocking(take)
            }
        }
        #expect(await !agent.settled())
        await #expect(throws: Planned.self) { try await agent.restart(with: 0) }
        #expect(agent.failure is Planned)
        #expect(agent.snapshot == 1)
        #expect(try await other.get() == 1)
        await system.shutdown()
    }

    @Test("the error handler runs in each mode, and an invalid repair changes nothing", .proves("agent-9"))
    func errorHandler() async throws {
        let errors = Journal<String>()
        var rules = Self.positive
        rules.errorHandler = { errors.note("\($0) at \($1)") }
        let failing = try Agent(1, in: system, rules: rules)
        let supervised = try Agent(2, in: system, options: .permanent, rules: rules)
        rules.onError = .continue { $1 = -1 }
        let continuing = try Agent(3, in: system, rules: rules)
        for agent in [failing, supervised, continuing] {
            agent.send { $0 = 0 }
            await agent.settled()
        }
        #expect(errors.entries == ["Planned() at 1", "Planned() at 2", "Planned() at 3"])
        #expect(try await continuing.get() == 3)
        await system.shutdown()
    }

    @Test("a watcher gets each change in order, until the agent ends", .proves("agent-10"), arguments: [false, true])
    func changes(isSupervised: Bool) async throws {
        let agent = try Agent("", in: system, name: nil, options: isSupervised ? .permanent : SpawnOptions())
        let all = agent.changes()
        let latest = agent.changes(limit: 1)
        agent.send { $0 += "a" }
        agent.sendBlocking { $0 += "b" }
        agent.send { _ in throw Planned() }
        agent.send { $0 += "c" }
        if await !agent.settled() { try await agent.restart(with: "") }
        await system.shutdown()
        #expect(await all.reduce([]) { $0 + ["\($1.old)>\($1.new)"] } == [">a", "a>ab", "ab>", ">c"])
        #expect(await latest.reduce("") { $0 + $1.new } == "c")
        #expect(latest.droppedCount == 3)
        #expect(await !agent.changes().contains { _ in true })
    }

    @Test("a thread waits for its actions, and learns of a failure", .proves("agent-3"))
    func thread() async throws {
        let agent = Agent(0, in: system)
        let results = Journal<String>()
        DispatchQueue(label: "thread").async {
            for fails in [false, true] {
                agent.sendBlocking { if fails { throw Planned() } else { $0 += 1 } }
                do { results.note("\(try agent.getBlocking(timeout: .seconds(45)))") } catch {
                    results.note("\(error)")
                }
            }
        }
        #expect(await results.first(2) == ["1", "the agent has failed: Planned()"])
        await system.shutdown()
    }
}
