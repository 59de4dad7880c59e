import ConclaveTestSupport
import Testing

@testable import Conclave

@Suite(.admitted(.alone)) struct CodeDeadlineTests {
    private static let second: UInt64 = 1_000_000_000

    /// Three threads each post one order. The actor takes mail, handles it and restarts. Each step is atomic.
    private struct World: Hashable {
        /// An order is the second at which the actor must end. 0 stands for the parent's order to restart.
        var unsent: Set<UInt64> = [0, 1, 5, 9]
        var lane: [UInt64] = []
        var unread: [UInt64] = []
        /// The orders that this incarnation has handled.
        var handled: [UInt64] = []
        var deadline = CodeDeadline()

        static func mail(_ order: UInt64) -> SystemMail {
            switch order {
            case 0: .restart(notBefore: 0, isAnswered: false)
            case 1: .kill(at: second)
            default: .end(EndOrder(deadline: order * second, isFinal: false, kills: false))
            }
        }

        var next: [World] {
            var worlds = unsent.map { order in
                var world = self
                world.unsent.remove(order)
                world.lane.append(order)
                return world
            }
            var world = self
            if let order = unread.first {
                world.unread.removeFirst()
                world.handled = order == 0 ? [] : handled + [order]
                if order == 0 { world.deadline = CodeDeadline(unread: world.unread.map(Self.mail)) }
            } else {
                world.deadline.receive(lane.map(Self.mail))
                world.unread = lane
                world.lane = []
            }
            if world != self { worlds.append(world) }
            return worlds
        }
    }

    @Test("in every interleaving, the earliest order that applies to an incarnation counts", .proves("stop-3"))
    func interleavings() {
        let (_, ends) = explore(from: World()) { world in
            var seen = world.deadline
            seen.receive(world.lane.map(World.mail))
            let earliest = (world.handled + world.unread + world.lane).filter { $0 != 0 }.min()
            let expected = earliest.map { $0 * Self.second + CodeDeadline.graceNanoseconds }
            #expect(seen.wait(at: 0) == expected, "\(world)")
            return world.next
        }
        // The last incarnation has each of the three deadlines, or none.
        #expect(Set(ends.map(\.deadline)).count == 4)
    }

    @Test("a kill applies to the next incarnation if it is posted after the restart", arguments: [false, true])
    func killAndRestart(isAfter: Bool) async throws {
        let world = SteppedWorld()
        let waits = Journal<UInt64?>()
        let actor = try world.system.spawn(options: .permanent) {
            Puppet(starting: { waits.note($0.cell.latestCodeDeadline.wait(at: world.time.now)) })
        }
        actor.act { _ in throw Planned() }
        world.scheduler.step()
        if !isAfter { actor.kill() }
        world.scheduler.step()  // the parent orders the restart
        if isAfter { actor.kill() }
        world.time.advance(by: .seconds(1))  // the actor waits for a worker
        world.settle()
        #expect(waits.entries == (isAfter ? [nil, CodeDeadline.graceNanoseconds, nil] : [nil, nil]))
        await world.shutdown()
    }

    @Test("a later order does not give an awaiting handler more time")
    func awaitingHandler() async throws {
        let world = SteppedWorld()
        let gate = AsyncGate()
        let actor = try world.system.spawn(options: SpawnOptions(shutdown: .timeout(.seconds(5)))) { AsyncPuppet() }
        actor.act { _ in await gate.wait() }
        world.settle()
        for wait in [4, 1] {
            world.system.stop(actor)
            world.settle()
            #expect(!actor.cell.isKnownToHaveEnded)
            world.advance(by: .seconds(wait))
        }
        #expect(!actor.cell.isKnownToHaveEnded)
        world.advance(by: .seconds(1))  // the time to return after the cancellation
        #expect(actor.cell.isKnownToHaveEnded)
        gate.open()
        await world.shutdown()
    }

    @Test("code that begins after the check for its order gets another check")
    func checksAgain() async throws {
        let world = SteppedWorld()
        let grace = CodeDeadline.graceNanoseconds
        let killed = try world.system.spawn { Puppet() }
        killed.kill()
        world.time.advance(by: .seconds(1))
        killed.cell.expectEndOfHook()
        #expect(world.scheduler.checks.entries.last == world.time.now + grace)
        world.settle()

        let finishing = try world.system.spawn { Puppet() }
        finishing.send(.note("waits"))
        world.system.stop(finishing)
        world.scheduler.step()
        let before = world.scheduler.checks.entries.count
        world.time.advance(by: .milliseconds(500))
        #expect(Array(world.scheduler.checks.entries[before...]) == [world.time.now + 5_000_000_000 + grace])
        await world.shutdown()
    }

    @Test("a later order does not extend the deadline of a kill", arguments: [false, true])
    func shortestWins(killsFirst: Bool) async throws {
        let world = SteppedWorld()
        let actor = try world.system.spawn { Puppet() }
        if killsFirst { actor.kill() }
        world.system.stop(actor)
        if !killsFirst { actor.kill() }
        #expect(actor.cell.latestCodeDeadline.wait(at: world.time.now) == CodeDeadline.graceNanoseconds)
        await world.shutdown()
    }
}
