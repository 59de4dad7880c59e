import Conclave
import ConclaveActorSimulation
import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Testing

private struct Bug: Error {}

private struct Mailer: Behavior {
    enum Place: CaseIterable { case started, receive, batchEnded, stopping }
    var place = Place.receive

    func started(_ context: borrowing Context<Int>) throws { if place == .started { throw Bug() } }
    func receive(_ letter: consuming Int, _ context: borrowing Context<Int>) throws {
        if place == .receive { throw Bug() }
        if place == .stopping { context.stop() }
    }
    func batchEnded(_ context: borrowing Context<Int>) throws { if place == .batchEnded { throw Bug() } }
    func stopping(_ reason: ExitReason, _ context: borrowing Context<Int>) throws {
        if place == .stopping { throw Bug() }
    }
}

private struct Sink: Behavior {
    var kept: [Reply<Int>] = []

    mutating func receive(_ reply: consuming Reply<Int>, _ context: borrowing Context<Reply<Int>>) {
        kept.append(reply)
    }
}

private struct Asker: AsyncBehavior {
    let sink: ActorRef<Reply<Int>>

    func receive(_ message: consuming Int, _ context: borrowing Context<Int>) async throws {
        _ = try await sink.ask { $0 }
    }
}

private struct Meter: DurableBehavior {
    static let kind = "meter"
    enum Message: Codable { case failLater, fail }

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        guard case .failLater = message else { throw Bug() }
        try turn.startTimer("fail", after: .seconds(1), send: .fail)
    }
}

@Suite(.admitted(.computing)) struct SingleSeedFailureTests {
    enum Call: CaseIterable { case run, advance, settle, skip, eventually }

    private let simulation = Simulation(seed: 1)

    private func make(_ call: Call, lasting time: Duration = .seconds(10)) throws {
        let end = simulation.time + time
        switch call {
        case .run: try simulation.run { await simulation.sleep(for: time) }
        case .advance: try simulation.advance(by: time)
        case .settle: try simulation.settle()
        case .skip: try simulation.skip(by: time)
        case .eventually: try simulation.eventually("time passes", within: time * 2) { simulation.time >= end }
        }
    }

    private static func startMailer(_ simulation: Simulation, failingIn place: Mailer.Place = .receive) throws {
        let system = try simulation.machine("shop") { _ in }.system
        (try? system.spawn("mailer") { Mailer(place: place) })?.send(1)
    }

    private static func startMeter(_ simulation: Simulation) throws {
        let servers = try SimulatedActorCluster(simulation, servers: 1) { try $0.host(Meter.self) }
        try simulation.advance(by: .seconds(3))
        servers.program(on: NodeID(1))?.send(.failLater, to: "home")
        simulation.always("the servers exist") { !servers.servers.isEmpty }
    }

    private func violation(_ body: () throws -> Void) -> String? {
        #expect(throws: SimulationError.self, performing: body)?.description
    }

    @Test("each call that runs a simulation throws the failure of an actor", arguments: Call.allCases)
    func calls(_ call: Call) throws {
        try Self.startMailer(simulation)
        #expect(violation { try make(call) } == "violation: the actor /mailer failed: Bug()")
    }

    @Test("an error of a start or a hook fails the run")
    func hooks() throws {
        for place in Mailer.Place.allCases {
            let simulation = Simulation(seed: 1)
            try Self.startMailer(simulation, failingIn: place)
            #expect(violation(simulation.settle) == "violation: the actor /mailer failed: Bug()", "\(place)")
        }
    }

    @Test("twice fails if an actor fails, also after its body has returned")
    func twice() {
        for place in Mailer.Place.allCases {
            let text = violation { try Simulation.twice(seed: 1) { try Self.startMailer($0, failingIn: place) } }
            #expect(text == "violation: the actor /mailer failed: Bug()", "\(place)")
        }
    }

    @Test("allowFailures allows only the failures that it names", arguments: ["/mailer", "/other"])
    func allowed(path: String) throws {
        simulation.allowFailures { $0 == path && $1 is Bug }
        try Self.startMailer(simulation)
        #expect(((try? simulation.settle()) != nil) == (path == "/mailer"))
    }

    @Test("an actor may fail with the timeout of an ask only after injectFaults", arguments: [false, true])
    func askTimeout(hasFaults: Bool) throws {
        let system = try simulation.machine("shop") { _ in }.system
        if hasFaults { try simulation.machine("other") { _ in }.injectFaults(for: .seconds(1)) }
        let sink = try system.spawn { Sink() }
        try system.spawn { Asker(sink: sink) }.send(1)
        #expect(((try? make(.advance)) != nil) == hasFaults)
        #expect(system.counts.failures == 1)
    }

    @Test("a singleton that fails fails the run of its cluster")
    func singleton() throws {
        let servers = try SimulatedActorCluster(simulation, servers: 1) { try $0.singleton("mailer") { _ in Mailer() } }
        try simulation.advance(by: .seconds(3))
        servers.program(on: NodeID(1))?.send(1)
        #expect(violation { try make(.advance) }?.hasSuffix("failed: Bug()") == true)
    }

    @Test(
        "a message that is set aside fails the call at whose end it is there",
        arguments: [Call.skip, .advance, .run]
    )
    func setAside(_ call: Call) throws {
        try Self.startMeter(simulation)
        let text = violation { try make(call, lasting: .seconds(120)) }
        #expect(text?.contains("meter/home has set a message aside") == true)
    }

    @Test("allowFailures allows a message that is set aside")
    func allowedSetAside() throws {
        simulation.allowFailures { path, error in path == "meter/home" && "\(error)".contains("Bug") }
        try Self.startMeter(simulation)
        try make(.skip, lasting: .seconds(120))
    }

    @Test("the faults of a cluster fail no run by themselves", arguments: 0..<4 as Range<UInt64>)
    func faults(seed: UInt64) throws {
        let simulation = Simulation(seed: seed)
        let servers = try SimulatedActorCluster(simulation, servers: 3) { try $0.host(Meter.self) }
        servers.injectFaults(for: .seconds(20))
        try simulation.advance(by: .seconds(25))
    }
}
