import Conclave
import ConclaveTestSupport
import Testing

/// A stop that was asked for happens, whatever else ends the actor. `LifeOfEachKindTests` has a handler that throws.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct AskedStopTests {
    private let world = SteppedWorld()
    private let family = Family()

    @Test("a transient actor ends if batchEnded throws at the end of its mail", .proves("stop-18"))
    func failedFlush() async throws {
        let actor = try world.system.spawn(options: .transient) { Puppet(batchEnding: { _ in throw Planned() }) }
        actor.send(.note("last"))
        actor.stop()
        world.settle()
        #expect(world.system.counts.restarts == 0 && world.system.counts.failures == 1)
        await world.shutdown()
    }

    @Test("a stop applies to an actor that has failed and waits for its children", .proves("stop-18"))
    func whileEnding() async throws {
        let actor = try world.system.spawn(options: .transient) { Puppet(starting: { try $0.spawn { Puppet() } }) }
        actor.act { _ in throw Planned() }
        world.scheduler.step()
        actor.stop()
        world.settle()
        #expect(world.system.counts.restarts == 0)
        await world.shutdown()
    }

    /// When the parent calls `context.stop` for a transient child that ends by itself.
    enum Moment: CaseIterable { case unread, afterItsEnd, afterGroupRestart }

    @Test(
        "a group restart does not start a finished child that its parent has stopped",
        .proves("stop-18"),
        arguments: Moment.allCases
    )
    func finishedChild(_ moment: Moment) async throws {
        let intensity = RestartIntensity(5, per: .seconds(5))
        let parent = try world.system.spawn { [family] in
            family.parent(.oneForAll, intensity: intensity, [.init("a"), .init("job", .transient)])
        }
        let job = family.ref("job")
        if moment == .unread {
            // The parent runs during the child's last handler, as on another thread.
            job.act { [scheduler = world.scheduler] context in
                context.stop()
                parent.act { $0.stop(job) }
                scheduler.step()
            }
        } else {
            job.act { $0.stop() }
            world.settle()
            if moment == .afterGroupRestart { family.ref("a").kill() }
            world.settle()
            parent.act { $0.stop(job) }
        }
        world.settle()
        _ = family.news()
        family.ref("a").kill()
        world.settle()
        #expect(family.news() == ["+a"])
        await world.shutdown()
    }
}
