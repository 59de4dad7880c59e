import Conclave
import ConclaveTestSupport
import Testing

@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct StartedChildrenTests {
    @Test("a supervisor's starter gets its children, and the references survive restarts", .proves("start-5"))
    func references() async throws {
        let system = ActorSystem("references", failureOutput: .none)
        let journal = Journal<String>()
        let (supervisor, children) = try system.spawnSupervisor("pair", strategy: .oneForAll) { context in
            (
                first: try context.spawn("first", options: .permanent) { Puppet(journal) },
                second: try context.spawn("second", options: .permanent) { Puppet(journal) }
            )
        }
        #expect(supervisor.path == "/pair" && children.second.path == "/pair/second")
        children.first.act { _ in throw Planned() }
        children.first.send(.note("after the restart"))
        #expect(await journal.first(1) == ["after the restart"])
        system.stop(supervisor)
        _ = try await children.second.terminated()
        await system.shutdown()
    }

    @Test("spawnSupervisor throws the error of a child and leaves no actor", .proves("start-5"))
    func failure() async throws {
        let system = ActorSystem("failure", failureOutput: .none)
        #expect(throws: Planned.self) {
            try system.spawnSupervisor { context in
                try context.spawn { Puppet() }
                try context.spawn { Puppet(starting: { _ in throw Planned() }) }
            }
        }
        await system.shutdown()
        #expect(system.liveCellCount == 0)
    }

    @Test("a dynamic supervisor can have asynchronous children, and their start can fail", .proves("restart-4"))
    func asynchronous() async throws {
        let system = ActorSystem("dynamic", failureOutput: .none)
        let parent = try system.spawn {
            DynamicSupervisor { (fails: Bool) in AsyncPuppet(starting: { _ in if fails { throw Planned() } }) }
        }
        let child = try await parent.start(false)
        try await child.settle()
        await #expect(throws: Planned.self) { try await parent.start(true) }
        #expect(try await parent.children() == [child])
        await system.shutdown()
    }
}
