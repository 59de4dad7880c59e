import ConclaveTestSupport
import Synchronization
import Testing

@testable import Conclave

/// The default limits for restarts.
@Suite(.admitted(.alone), .timeLimit(.minutes(1))) struct RestartBudgetTests {
    @Test("two failures among many children end the others only with OTP's intensity", .proves("restart-8"))
    func unrelatedFailures() async throws {
        for (intensity, survives) in [(nil, true), (RestartIntensity.otp, false)] {
            let world = SteppedWorld()
            let rooms = try world.system.spawn("rooms") {
                DynamicSupervisor(options: .transient, intensity: intensity) { (_: Int) in Puppet() }
            }
            let started = Journal<ActorRef<Puppet.Message>>()
            try world.system.spawn { Puppet() }.act { context in
                for number in 0..<1000 {
                    context.ask(rooms) {
                        .start(number, $0)
                    } _: { answer in
                        if case .success(let room) = answer { started.note(room) }
                        return .note("")
                    }
                }
            }
            world.settle()
            #expect(started.count == 1000)
            for room in started.entries[..<2] { room.act { _ in throw Planned() } }
            world.settle()
            #expect(started.entries[999].cell.hasEnded.load(ordering: .relaxed) == !survives)
            #expect(world.system.counts.restarts == (survives ? 2 : 1))
            await world.shutdown()
        }
    }

    @Test("stopping permanent actors restarts them and does not end the system", .proves("restart-8"))
    func stoppedActors() async throws {
        let world = SteppedWorld()
        let actors = try (0..<20).map { _ in try world.system.spawn(options: .permanent) { Puppet() } }
        for round in 1...3 {
            for actor in actors { actor.stop() }
            world.settle()
            #expect(world.system.counts.restarts == 20 * round)
        }
        #expect(world.system.root != nil)
        await world.shutdown()
    }

    @Test("a dynamic child that fails too often ends, and its siblings keep running", .proves("restart-9"))
    func dynamicChild() async throws {
        let system = ActorSystem("rooms", failureOutput: .none)
        let events = Journal<String>()
        system.onEvent { event in
            if case .restartsUsedUp(let path, let child) = event { events.note("\(path) abandons \(child)") }
        }
        let rooms = try system.spawn("rooms") { DynamicSupervisor(options: .permanent) { (_: Int) in Puppet() } }
        let bad = try await rooms.start(1, name: "bad")
        let good = try await rooms.start(2, name: "good")
        for _ in 0...RestartIntensity.default.maximum { bad.act { _ in throw Planned() } }
        // `noProcess` if it has ended already.
        #expect(try await ["failed(Planned())", "noProcess"].contains("\(bad.terminated())"))
        try await good.settle()
        // The supervisor learns of the end a little later.
        try await waitUntil { try await rooms.children() == [good] }
        #expect(await events.first(1) == ["/rooms abandons /rooms/bad"])
        await system.shutdown()
    }

    @Test("a parent that is not dynamic ends when one child fails too often")
    func staticChild() async throws {
        let world = SteppedWorld()
        let parent = try world.system.spawn { Puppet() }
        parent.act { context in
            let child = try context.spawn(options: .permanent) { Puppet() }
            for _ in 0...RestartIntensity.default.maximum { child.act { _ in throw Planned() } }
        }
        world.settle()
        #expect(world.system.counts.restarts == RestartIntensity.default.maximum)
        #expect(try "\(await parent.terminated())" == "noProcess")
        await world.shutdown()
    }

    @Test("a warning is published when a quarter of the allowed restarts is left", .proves("restart-10"))
    func warning() async throws {
        let world = SteppedWorld(restartIntensity: RestartIntensity(8, per: .seconds(5)))
        let warnings = Journal<String>()
        world.system.onEvent { event in
            if case .restartsNearlyUsedUp(let path, let child, let left) = event {
                warnings.note("\(path) \(child) \(left)")
            }
        }
        let actor = try world.system.spawn("actor", options: .permanent) { Puppet() }
        for failures in 1...8 {
            actor.act { _ in throw Planned() }
            world.settle()
            #expect(warnings.entries == (failures < 6 ? [] : ["/ /actor 2"]))
        }
        await world.shutdown()
    }

    @Test("restarts older than the period are forgotten, even of children that have ended")
    func forgotten() {
        var budget = RestartBudget()
        let rules = SupervisionRules()
        let second: UInt64 = 1_000_000_000
        // Many children fail once each, one second apart.
        for number in 1...10_000 {
            let left = budget.restartsLeft(after: ChildNumber(UInt64(number)), at: UInt64(number) * second, rules)
            #expect(left == rules.intensity.maximum - 1)
        }
        #expect(budget.histories.count <= 64)
    }
}
