import Conclave
import ConclaveRaft
import ConclaveSimulation
import ConclaveTestSupport
import Synchronization
import Testing

@testable import ConclaveActorSimulation

private let endless = Duration.seconds(Int.max)
private let year = Duration.seconds(365 * 86_400)

private struct Counting: Behavior {
    var count = 0

    mutating func receive(_ delay: consuming Duration?, _ context: borrowing Context<Duration?>) {
        if let delay { context.after(delay, send: nil) } else { count += 1 }
    }
}

private struct Endless: AsyncBehavior {
    func receive(_ message: consuming Int, _ context: borrowing Context<Int>) async throws {
        try await context.system.clock.sleep(for: endless)
    }
}

private struct Sum: CodableStateMachine {
    var total = 0

    mutating func apply(_ amount: Int) -> Int {
        total += amount
        return total
    }

    func answer(_ query: Int) -> Int { total }
}

@Suite("Endless and negative durations in a simulation", .admitted(.computing))
struct EndlessDurationTests {
    private let simulation = Simulation(seed: 1)

    /// An actor with a timer for each delay, and a closure that returns how many have fired.
    private func timers(_ delays: Duration...) throws -> (machine: SimulatedMachine, fired: () -> Int?) {
        let machine = try simulation.machine("one") { _ in }
        let actor = try machine.system.spawn("counting") { Counting() }
        for delay in delays { actor.send(delay) }
        try simulation.settle()
        return (machine, { simulation.state(of: actor, as: Counting.self)?.count })
    }

    @Test("a run ends although a handler is endless, whether or not its actor is stopped", arguments: 0..<3)
    func endlessHandler(way: Int) throws {
        try Simulation.explore(seeds: 3) { simulation in
            let system = try simulation.machine("one") { _ in }.system
            let actor = try system.spawn { Endless() }
            actor.send(0)
            try simulation.advance(by: .seconds(1))
            if way == 0 { return }
            let start = simulation.time
            try simulation.run {
                if way == 1 { actor.stop() } else { await system.shutdown() }
                _ = try await actor.terminated()
            }
            #expect(simulation.time - start >= .seconds(5))
        }
    }

    @Test("an endless deadline is no limit")
    func deadlines() throws {
        try Simulation.explore(seeds: 3, for: endless) { simulation in
            try simulation.run(deadline: endless) { await simulation.sleep(for: .seconds(1)) }
            try simulation.eventually("a year passes", within: endless) { simulation.time > year }
        }
    }

    @Test("a condition that never holds is a violation", arguments: [Int.max, Int.min])
    func unmetCondition(seconds: Int) {
        let error = #expect(throws: SimulationError.self) {
            try simulation.eventually("never", within: .seconds(seconds)) { false }
        }
        #expect(error?.description.contains("does not hold") == true)
    }

    @Test("only a cancellation ends an endless sleep")
    func sleep() throws {
        try simulation.run {
            async let _ = simulation.sleep(for: endless)
            await simulation.sleep(for: .seconds(1))
        }
        #expect(throws: SimulationError.self) {
            try simulation.run(deadline: endless) { await simulation.sleep(for: endless) }
        }
        #expect(simulation.time == .seconds(1))
    }

    @Test("an endless advance ends with the last timer that is not endless")
    func advance() throws {
        let (_, fired) = try timers(year * 400, endless)
        try simulation.advance(by: endless)
        try simulation.advance(by: .seconds(Int.min))
        #expect(fired() == 1 && simulation.time == year * 400)
    }

    @Test("an endless pause lasts until another pause replaces it")
    func pause() throws {
        let (machine, fired) = try timers(.seconds(1))
        machine.pause(for: endless)
        try simulation.advance(by: endless)
        #expect(fired() == 0)
        machine.pause(for: .seconds(-1))
        try simulation.advance(by: .seconds(1))
        #expect(fired() == 1)
    }

    @Test("an endless jump of a clock fires all timers that are not endless", arguments: [0, 50_000, -50_000])
    func jump(rate: Int) throws {
        let (machine, fired) = try timers(year * 400, endless)
        machine.setClockRate(partsPerMillion: rate)
        for _ in 0..<2 {
            machine.jumpClock(by: endless)
            try simulation.advance(by: year * 2)
            #expect(fired() == 1)
        }
    }

    @Test("eventually does not wait for endless faults")
    func machineFaults() throws {
        let (machine, _) = try timers()
        machine.injectFaults(for: .seconds(-1))
        machine.injectFaults(for: endless)
        try simulation.advance(by: .seconds(60))
        #expect(throws: SimulationError.self) { try simulation.eventually("true", within: .zero) { true } }
    }

    @Test("the window for early alarms may be endless")
    func earlyAlarms() throws {
        var configuration = Simulation.Configuration()
        configuration.earlyAlarmWindow = endless
        configuration.earlyAlarmsPerMille = 1000
        #expect(try Simulation(seed: 1, configuration).run { 1 } == 1)
    }

    @Test("a cluster survives endless faults", arguments: ["pause", "slow", "hang", "jump", "network", "skip"])
    func cluster(fault: String) throws {
        let cluster = try SimulatedCluster(simulation, nodes: 3) { _ in Sum() }
        try simulation.advance(by: .seconds(2))
        let machine = cluster.machine(of: cluster.nodes[2])
        var network = NetworkFaults()
        switch fault {
        case "pause": machine.pause(for: endless)
        case "slow": machine.slowDisk(by: endless)
        case "hang": machine.hangDisk(for: endless)
        case "jump": machine.jumpClock(by: endless)
        case "network": network.delay = endless...endless
        default: try simulation.skip(by: endless)
        }
        cluster.setNetworkFaults(network)
        try simulation.advance(by: .seconds(1))
        cluster.setNetworkFaults(NetworkFaults())
        try simulation.eventually("a command is applied", within: .seconds(60)) {
            try await cluster.submit(1, to: cluster.nodes[0]) > 0
        }
    }

    @Test("events that are scheduled together keep their order among all events")
    func scheduling() throws {
        let order = Mutex<[Int]>([])
        func event(_ number: Int) -> @Sendable () -> Void { { order.withLock { $0.append(number) } } }
        let now = simulation.world.now
        simulation.world.at(now + 2, event(2))
        simulation.world.schedule([(now + 2, event(3)), (now + 1, event(1)), (now + 2, event(4))])
        simulation.world.at(now + 2, event(5))
        try simulation.advance(by: endless)
        let numbers = order.withLock { $0 }
        #expect(numbers == [1, 2, 3, 4, 5])
    }

    @Test("the random faults of a cluster take any duration", arguments: [Int.max, Int.min])
    func clusterFaults(seconds: Int) throws {
        let raft = try SimulatedCluster(simulation, nodes: 1) { _ in Sum() }
        raft.injectFaults(for: .seconds(seconds))
        try simulation.advance(by: .seconds(5))
        try Simulation.explore(seeds: 1) { simulation in
            let actors = try SimulatedActorCluster(simulation, servers: 1) { _ in }
            actors.injectFaults(for: .seconds(seconds))
            try simulation.advance(by: .seconds(5))
        }
    }
}
