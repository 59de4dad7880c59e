import Conclave
import ConclaveTestSupport
import Testing

/// Group restarts with other events in between.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct GroupRestartTests {
    private func start(
        _ strategy: SupervisionStrategy,
        intensity: RestartIntensity = RestartIntensity(1, per: .seconds(5)),
        restart: RestartType = .temporary,
        _ members: [Family.Member]
    ) throws -> (SteppedWorld, Family, ActorRef<Puppet.Message>) {
        let world = SteppedWorld()
        let family = Family()
        let parent = try world.system.spawn("parent", options: SpawnOptions(restart: restart)) {
            family.parent(strategy, intensity: intensity, members)
        }
        _ = family.news()
        return (world, family, parent)
    }

    @Test("restarted children keep their reference, mailbox and position", .proves("shape-7"))
    func keepsAll() async throws {
        let (world, family, _) = try start(
            .oneForAll,
            intensity: RestartIntensity(2, per: .seconds(5)),
            ["a", "b", "c"].map { Family.Member($0) }
        )
        let before = ["a", "b", "c"].map(family.ref)
        family.ref("b").act { _ in throw Planned() }
        for ref in before { ref.send(.note("kept by \(ref.path)")) }
        // Only b runs. The others are told to stop before they receive their message.
        world.scheduler.runNewestFirst()
        let news = family.news()
        #expect(news.filter { $0.hasPrefix("+") } == ["+a", "+b", "+c"])
        #expect(
            news.filter { $0.hasPrefix("kept") }.sorted() == [
                "kept by /parent/a", "kept by /parent/b", "kept by /parent/c",
            ]
        )
        #expect(["a", "b", "c"].map(family.ref) == before)
        family.ref("c").act { _ in throw Planned() }
        world.settle()
        #expect(family.news().filter { $0.hasPrefix("+") } == ["+a", "+b", "+c"])
        await world.shutdown()
    }

    @Test("a start that fails in a group restart counts and is tried again with its group", .proves("restart-7"))
    func failedStart() async throws {
        let (world, family, _) = try start(
            .oneForAll,
            intensity: RestartIntensity(2, per: .seconds(5)),
            ["a", "b", "c"].map { Family.Member($0) }
        )
        family.failNextStart(of: "b")
        family.ref("a").act { _ in throw Planned() }
        world.settle()
        #expect(
            family.news() == [
                "-a failed(Planned())", "-c shutdown", "-b shutdown", "+a", "!b", "-a shutdown", "+a", "+b", "+c",
            ]
        )
        await world.shutdown()
    }

    @Test("a supervisor that exceeds its intensity stops its children and ends", .proves("restart-7"))
    func givesUp() async throws {
        let (world, family, parent) = try start(
            .restForOne,
            restart: .transient,
            ["a", "b", "c"].map { Family.Member($0) }
        )
        let downs = Journal<String>()
        try world.system.spawn {
            Puppet(downs, starting: { $0.monitor(parent) { .note("parent \($0)") } })
        }
        for _ in 0..<2 {
            family.ref("b").act { _ in throw Planned() }
            world.settle()
        }
        #expect(
            family.news() == [
                "-b failed(Planned())", "-c shutdown", "+b", "+c",
                "-b failed(Planned())", "-c shutdown", "-a shutdown", "-parent shutdown",
            ]
        )
        #expect(downs.entries == ["parent shutdown"])
        await world.shutdown()
    }

    @Test("a supervisor that exceeded its intensity is restarted with an empty history")
    func permanentSupervisor() async throws {
        let world = SteppedWorld(restartIntensity: RestartIntensity(10, per: .seconds(5)))
        let family = Family()
        try world.system.spawn("parent", options: .permanent) { family.parent(.oneForOne, [Family.Member("a")]) }
        for _ in 0..<4 {
            family.ref("a").act { _ in throw Planned() }
            world.settle()
        }
        let crash = "-a failed(Planned())"
        #expect(
            family.news() == [
                "+a", crash, "+a", crash, "-parent shutdown", "+a", crash, "+a", crash, "-parent shutdown", "+a",
            ]
        )
        await world.shutdown()
    }

    @Test("a transient child that ended normally restarts with its group")
    func endedTransient() async throws {
        let (world, family, parent) = try start(
            .oneForAll,
            [Family.Member("a"), Family.Member("b", .transient), Family.Member("c")]
        )
        let first = family.ref("b")
        first.act { $0.stop() }
        world.settle()
        #expect(family.news() == ["-b normal"])
        family.ref("c").act { _ in throw Planned() }
        world.settle()
        #expect(family.news() == ["-c failed(Planned())", "-a shutdown", "+a", "+b", "+c"])
        #expect(family.ref("b") != first)
        #expect(family.ref("b").path == "/parent/b")
        let order = Journal<String>()
        parent.act { context in for child in context.children { order.note(child) } }
        world.settle()
        #expect(order.entries == ["/parent/a", "/parent/b", "/parent/c"])
        await world.shutdown()
    }

    @Test("a failed restart of an ended transient child counts and is tried again")
    func endedTransientFails() async throws {
        let (world, family, _) = try start(
            .oneForAll,
            intensity: RestartIntensity(2, per: .seconds(5)),
            [Family.Member("a"), Family.Member("b", .transient)]
        )
        family.ref("b").act { $0.stop() }
        world.settle()
        family.failNextStart(of: "b")
        family.ref("a").act { _ in throw Planned() }
        world.settle()
        #expect(
            family.news() == ["-b normal", "-a failed(Planned())", "+a", "!b", "-a shutdown", "+a", "+b"]
        )
        await world.shutdown()
    }

    @Test("a group restart continues if a new child takes the name of one that ended")
    func endedTransientReplaced() async throws {
        let (world, family, parent) = try start(
            .oneForAll,
            intensity: RestartIntensity(2, per: .seconds(5)),
            [Family.Member("a"), Family.Member("b", .transient), Family.Member("c")]
        )
        family.ref("b").act { $0.stop() }
        world.settle()
        family.ref("a").act { _ in throw Planned() }
        world.scheduler.step()  // a fails
        world.scheduler.step()  // the parent tells c to stop
        parent.act { try family.spawn(Family.Member("b"), $0) }
        world.scheduler.stepNewest()  // the parent spawns another b
        world.settle()
        #expect(family.news().filter { $0.hasPrefix("+") } == ["+b", "+a", "+c"])
        family.ref("c").act { _ in throw Planned() }
        world.settle()
        #expect(family.news().filter { $0.hasPrefix("+") } == ["+a", "+c", "+b"])
        await world.shutdown()
    }

    @Test("with oneForOne a transient child that ended is released")
    func endedTransientOneForOne() async throws {
        let (world, family, _) = try start(.oneForOne, [Family.Member("a"), Family.Member("b", .transient)])
        let cells = world.system.liveCellCount
        family.ref("b").act { $0.stop() }
        family.ref("a").act { _ in throw Planned() }
        world.settle()
        #expect(family.news() == ["-b normal", "-a failed(Planned())", "+a"])
        // The test itself keeps the reference.
        #expect(world.system.liveCellCount == cells)
        await world.shutdown()
    }

    // MARK: Races

    @Test(
        "two children that fail at once cause one group restart",
        arguments: [SupervisionStrategy.oneForAll, .restForOne]
    )
    func twoAtOnce(_ strategy: SupervisionStrategy) async throws {
        let (world, family, _) = try start(strategy, ["a", "b", "c"].map { Family.Member($0) })
        for name in ["a", "c"] { family.ref(name).act { _ in throw Planned() } }
        world.settle()
        #expect(
            family.news() == ["-a failed(Planned())", "-c failed(Planned())", "-b shutdown", "+a", "+b", "+c"]
        )
        await world.shutdown()
    }

    @Test("with restForOne the later of two failed children is handled first")
    func laterThenEarlier() async throws {
        let (world, family, _) = try start(
            .restForOne,
            intensity: RestartIntensity(2, per: .seconds(5)),
            ["a", "b", "c"].map { Family.Member($0) }
        )
        for name in ["b", "a"] { family.ref(name).act { _ in throw Planned() } }
        world.settle()
        #expect(
            family.news() == [
                "-b failed(Planned())", "-a failed(Planned())", "-c shutdown", "+b", "+c", "-c shutdown", "-b shutdown",
                "+a", "+b", "+c",
            ]
        )
        await world.shutdown()
    }

    @Test("a child that fails while its siblings are stopped is not counted again")
    func diesWhileStopping() async throws {
        let (world, family, _) = try start(.oneForAll, ["a", "b", "c"].map { Family.Member($0) })
        family.ref("c").act { _ in throw Planned() }
        world.scheduler.step()  // c fails
        world.scheduler.step()  // the parent tells b to stop
        family.ref("a").act { _ in throw Planned() }
        world.settle()
        let news = family.news()
        #expect(news.filter { $0.hasPrefix("+") } == ["+a", "+b", "+c"])
        #expect(news.contains("-a failed(Planned())"))
        await world.shutdown()
    }

    @Test("a parent stopped during a group restart stops the rest, youngest first")
    func parentStopped() async throws {
        for steps in 0..<12 {
            let (world, family, parent) = try start(.oneForAll, ["a", "b", "c"].map { Family.Member($0) })
            family.ref("b").act { _ in throw Planned() }
            for _ in 0..<steps { world.scheduler.step() }
            parent.stop()
            world.settle()
            let news = family.news()
            #expect(news.last == "-parent shutdown", "\(steps)")
            for name in ["a", "b", "c"] {
                let starts = news.count { $0 == "+\(name)" } + 1
                #expect(news.count { $0.hasPrefix("-\(name)") } == starts, "\(name) after \(steps) steps: \(news)")
            }
            #expect(world.system.liveCellCount <= 5)
            await world.shutdown()
            #expect(world.system.liveTimerCount == 0)
        }
    }

    @Test("a parent that exceeds its intensity during a group restart stops all in reverse")
    func exceededAmid() async throws {
        let (world, family, _) = try start(.oneForAll, ["a", "b", "c"].map { Family.Member($0) })
        family.failNextStart(of: "b")
        family.ref("c").act { _ in throw Planned() }
        world.settle()
        #expect(
            family.news() == [
                "-c failed(Planned())", "-b shutdown", "-a shutdown", "+a", "!b", "-a shutdown", "-parent shutdown",
            ]
        )
        await world.shutdown()
    }

    @Test("a child that its parent stops during a group restart is not restarted")
    func stoppedForGood() async throws {
        let (world, family, parent) = try start(.oneForAll, ["a", "b", "c"].map { Family.Member($0) })
        let b = family.ref("b")
        parent.act { context in
            family.ref("c").act { _ in throw Planned() }
            world.scheduler.step()  // c fails; the report waits until this handler returns
            context.stop(b)
        }
        world.settle()
        #expect(family.news().filter { $0.hasPrefix("+") } == ["+a", "+c"])
        await world.shutdown()
    }

    @Test("a child spawned during a group restart is not part of it")
    func spawnedAmid() async throws {
        let (world, family, parent) = try start(.oneForAll, ["a", "b"].map { Family.Member($0) })
        family.ref("a").act { _ in throw Planned() }
        world.scheduler.step()  // a fails
        world.scheduler.step()  // the parent tells b to stop
        parent.act { try family.spawn(Family.Member("late"), $0) }
        world.settle()
        let news = family.news()
        #expect(news.count { $0 == "+late" } == 1)
        #expect(!news.contains("-late shutdown"))
        await world.shutdown()
    }
}
