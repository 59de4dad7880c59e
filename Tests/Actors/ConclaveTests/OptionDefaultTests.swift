import ConclaveTestSupport
import Testing

@testable import Conclave

/// What an omitted argument means, and that one call takes all options.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct OptionDefaultTests {
    @Test("an actor is temporary by default, and transient if it has onFailure")
    func restartType() {
        let decide: @Sendable (any Error) -> OnFailure = { _ in .restart }
        #expect(SpawnOptions().restart == .temporary)
        #expect(SpawnOptions(onFailure: nil).restart == .temporary)
        #expect(SpawnOptions(onFailure: decide).restart == .transient)
        #expect(SpawnOptions(shutdown: .infinite, onFailure: decide).restart == .transient)
        #expect(SpawnOptions(restart: .temporary, onFailure: decide).restart == .temporary)
    }

    @Test("the initialiser of SpawnOptions sets the options that are off by default")
    func spawnOptions() {
        let plain = SpawnOptions()
        #expect(!plain.restartsWithoutLimit)
        #expect(plain.startTimeout == nil && plain.borrowsTaskThreads == nil && plain.onFailure == nil)
        let unlimited = SpawnOptions(restartsWithoutLimit: true, startTimeout: .seconds(3))
        #expect(unlimited.restartsWithoutLimit && unlimited.startTimeout == .seconds(3))
        #expect(SpawnOptions(borrowsTaskThreads: false).borrowsTaskThreads == false)
    }

    @Test("one call gives an actor a bounded mailbox and onFailure")
    func mailboxAndOnFailure() async throws {
        let world = SteppedWorld()
        let journal = Journal<String>()
        let options = SpawnOptions(mailbox: .bounded(2, overflow: .dropNewest)) { _ in .resume }
        let actor = try world.system.spawn(options: options) { Puppet(journal) }
        actor.act { _ in throw Planned() }
        actor.send(.note("kept"))
        actor.send(.note("dropped"))
        world.settle()
        #expect(journal.entries == ["kept"])
        #expect(world.system.counts.failures == 1 && world.system.counts.restarts == 0)
        await world.shutdown()
    }

    @Test("a system lends no threads of tasks by default")
    func system() async {
        let system = ActorSystem("plain", workers: 1, failureOutput: .none)
        #expect(!system.borrowsTaskThreads)
        await system.shutdown()
    }

    @Test("AgentRules copies by default, and a trailing closure is its validator")
    func agentRules() {
        #expect(AgentRules<Int>().copiesForSnapshots)
        let rules = AgentRules<Int> { _ in }
        #expect(rules.copiesForSnapshots && rules.validator != nil && rules.errorHandler == nil)
    }

    @Test("an agent takes options without a name or rules")
    func agentWithOptions() async throws {
        let world = SteppedWorld()
        let agent = try Agent(1, in: world.system, options: .permanent)
        agent.send { $0 += 10 }
        agent.send { _ in throw Planned() }
        agent.send { $0 += 1 }
        world.scheduler.release()
        #expect(try await agent.get() == 2)
        await world.shutdown()
    }
}
