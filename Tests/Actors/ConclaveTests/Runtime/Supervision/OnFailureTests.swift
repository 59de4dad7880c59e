import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct OnFailureTests {
    private struct Harmless: Error {}
    private struct Fatal: Error {}

    private let options = SpawnOptions(restart: .permanent) { error in
        switch error {
        case is Harmless: .resume
        case is Fatal: .stop
        default: .restart
        }
    }

    @Test("the error decides whether an actor resumes, restarts or ends", .proves("restart-13"))
    func decisions() async throws {
        let system = ActorSystem("decisions", failureOutput: .none)
        let plain = try system.spawn(options: options) { Puppet() }
        let awaiting = try system.spawn(options: options) { AsyncPuppet() }
        func counts(after error: any Error, times: Int = 1) async -> [String] {
            for _ in 0..<times {
                plain.act { _ in throw error }
                awaiting.act { _ in throw error }
            }
            return [
                await askFailure { try await plain.ask(timeout: .seconds(45)) { .count($0) } },
                await askFailure { try await awaiting.ask(timeout: .seconds(45)) { .count($0) } },
            ]
        }
        #expect(await counts(after: Harmless(), times: 50) == ["answered: 51", "answered: 51"])
        #expect(await counts(after: Planned()) == ["answered: 1", "answered: 1"])
        #expect(await counts(after: Fatal()) == ["stopped(failed(Fatal()))", "stopped(failed(Fatal()))"])
        #expect(system.counts.failures == 104)
        #expect(system.counts.restarts == 2)
        await system.shutdown()
    }

    @Test("an ask whose handler resumes after an error fails at once", .proves("restart-13"))
    func ask() async throws {
        let system = ActorSystem("resumed", failureOutput: .none)
        let actor = try system.spawn(options: SpawnOptions { _ in .resume }) { Puppet() }
        #expect(await askFailure { try await actor.ask(timeout: .seconds(45)) { .fail($0) } } == "unanswered")
        await system.shutdown()
    }

    @Test("an agent restarts instead of resuming, and serves later actions", .proves("restart-13"))
    func agent() async throws {
        let system = ActorSystem("agent", failureOutput: .none)
        let agent = try Agent(1, in: system, name: nil, options: SpawnOptions { _ in .resume })
        agent.sendBlocking { _ in throw Planned() }
        agent.send { $0 += 1 }
        await agent.settled()
        #expect(agent.snapshot == 2)
        await system.shutdown()
    }

    @Test("a failed restart is not repeated if onFailure returns stop", .proves("restart-13"))
    func failedRestart() async throws {
        let world = SteppedWorld()
        let starts = Counter()
        let actor = try world.system.spawn(options: options) {
            Puppet { _ in
                starts.up()
                if starts.value > 1 { throw starts.value == 2 ? Harmless() : Fatal() }
            }
        }
        actor.stop()
        world.settle()
        #expect(starts.value == 3)
        #expect(ActorHandle(actor).isKnownToHaveEnded)
        await world.shutdown()
    }

    @Test("a child that an error has stopped does not return with its group", .proves("restart-13"))
    func group() async throws {
        let world = SteppedWorld()
        let starts = Counter()
        let (_, children) = try world.system.spawnSupervisor(strategy: .oneForAll) { context in
            (
                stopped: try context.spawn(options: SpawnOptions { _ in .stop }) { Puppet { _ in starts.up() } },
                sibling: try context.spawn(options: .permanent) { Puppet() }
            )
        }
        for child in [children.stopped, children.sibling] {
            child.act { _ in throw Planned() }
            world.settle()
        }
        #expect(world.system.counts.restarts == 1)
        #expect(starts.value == 1)
        await world.shutdown()
    }
}
