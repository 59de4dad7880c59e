import ConclaveActorSimulation
import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Testing

private let bill = JobKind("bill", input: Int.self, outcome: Meter.Message.billed)

private struct Meter: DurableBehavior {
    struct NoSuchTariff: Error {}

    static let kind = "meter"
    enum Message: Codable { case add(Int), failLater, fail, billed(JobOutcome<Done>) }
    var units = 0

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .add(let more):
            units += more
            try turn.start(bill, with: more)
        case .failLater: try turn.startTimer("fail", after: .seconds(1), send: .fail)
        case .fail: throw NoSuchTariff()
        case .billed: break
        }
    }
}

@Suite(.admitted(.computing)) struct ExploredDurableTests {
    private typealias Servers = SimulatedActorCluster<ActorRef<KeyedMessage<String, Meter.Message>>>

    private func start(_ simulation: Simulation, servers count: Int = 1) throws -> Servers {
        let servers = try Servers(simulation, servers: count) { cluster in
            try cluster.run(bill) { _, _ in Done() }
            return try cluster.host(Meter.self)
        }
        try simulation.advance(by: .seconds(3))
        return servers
    }

    private func setAside(_ simulation: Simulation) throws -> Servers {
        let servers = try start(simulation)
        servers.program(on: NodeID(1))?.send(.failLater, to: "home")
        try simulation.skip(by: .seconds(600))
        return servers
    }

    @Test("a message that is set aside fails the run, with its error")
    func messageSetAside() throws {
        let failure = try #require(throws: ExplorationFailure.self) {
            try Simulation.explore(seeds: 1) { _ = try setAside($0) }
        }
        #expect("\(failure.cause)".contains("meter/home has set a message aside"))
        #expect("\(failure.cause)".contains("NoSuchTariff"))
    }

    @Test("the story of a condition that never holds names a paused job")
    func pausedJob() throws {
        let failure = try #require(throws: ExplorationFailure.self) {
            try Simulation.explore(seeds: 1) { simulation in
                let servers = try Servers(simulation, servers: 1) { cluster in
                    let options = JobOptions(attempts: 1, pausesAfterLastAttempt: true)
                    try cluster.run(bill, options: options) { _, _ in throw Meter.NoSuchTariff() }
                    return try cluster.host(Meter.self)
                }
                try simulation.advance(by: .seconds(3))
                servers.program(on: NodeID(1))?.send(.add(1), to: "home")
                try simulation.advance(by: .seconds(3))
                try simulation.eventually("it is billed", within: .seconds(1)) { false }
            }
        }
        #expect("\(failure)".contains("note: the job bill of meter/home is paused: "))
    }

    @Test("a test may allow a message that is set aside, or discard it")
    func allowed() throws {
        try Simulation.explore(seeds: 1) { simulation in
            simulation.allowFailures { path, error in path == "meter/home" && "\(error)".contains("NoSuchTariff") }
            _ = try setAside(simulation)
        }
        try Simulation.explore(seeds: 1) { simulation in
            let directory = try #require(try setAside(simulation).cluster(on: NodeID(1))).durableActors
            try simulation.run {
                for message in try await directory.setAsideMessages() { try await directory.discard(message) }
            }
        }
    }

    @Test("always sees a committed state that lasts only a moment")
    func committedState() throws {
        let failure = try #require(throws: ExplorationFailure.self) {
            try Simulation.explore(seeds: 1) { simulation in
                let servers = try start(simulation)
                simulation.always("no meter is negative") {
                    try servers.state(of: Meter.self, key: "a")?.units ?? 0 >= 0
                }
                for units in [-1, 1] {
                    servers.program(on: NodeID(1))?.send(.add(units), to: "a")
                    try simulation.advance(by: .milliseconds(10))
                }
            }
        }
        #expect("\(failure.cause)".contains("no meter is negative"))
    }

    @Test("shrinking gives up a run that has not failed long after the best one")
    func lateCandidates() throws {
        var ends: [Duration] = []
        let failure = try #require(throws: ExplorationFailure.self) {
            try Simulation.explore(repeating: 1) { simulation in
                defer { ends.append(simulation.time) }
                // Seed 0 only measures the length of a run.
                guard simulation.seed != 0 else { return }
                let servers = try start(simulation)
                servers.injectFaults(for: .seconds(20))
                let first = try #require(servers.cluster(on: NodeID(1)))
                simulation.always("the server never restarts") { servers.cluster(on: NodeID(1)) === first }
                try simulation.advance(by: .seconds(600))
            }
        }
        #expect("\(failure.cause)".contains("never restarts"))
        #expect(ends.count > 3 && ends.allSatisfy { $0 < .seconds(100) }, "\(ends)")
    }

    @Test("the committed state never goes back while servers replay their logs")
    func replay() throws {
        let simulation = Simulation(seed: 1)
        let servers = try start(simulation, servers: 3)
        servers.program(on: NodeID(1))?.send(.add(5), to: "a")
        try simulation.advance(by: .seconds(1))
        #expect(try servers.state(of: Meter.self, key: "a")?.units == 5)
        #expect(try servers.state(of: Meter.self, key: "other")?.units == 0)
        simulation.always("the units stay") { [weak servers] in
            try servers?.state(of: Meter.self, key: "a")?.units ?? 5 == 5
        }
        for id in servers.servers { servers.cutPower(id) }
        #expect(try servers.state(of: Meter.self, key: "a") == nil)
        for id in servers.servers { try servers.restart(id) }
        try simulation.advance(by: .seconds(3))
        #expect(try servers.state(of: Meter.self, key: "a")?.units == 5)
    }

    @Test("a pass counts turns and attempts, also those of a server that has crashed")
    func counts() throws {
        let coverage = try Simulation.cover(seeds: 2) { simulation in
            let servers = try start(simulation)
            for _ in 0..<2 {
                servers.program(on: NodeID(1))?.send(.add(1), to: "a")
                try simulation.advance(by: .seconds(1))
                servers.kill(NodeID(1))
                try servers.restart(NodeID(1))
                try simulation.advance(by: .seconds(5))
            }
        }
        #expect(coverage.turns == 8 && coverage.attempts == 4, "\(coverage)")
    }
}
