import ConclaveActorSimulation
import ConclaveCluster
import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

private let shipping = JobKind("ship", input: Int.self, outcome: Parcel.Message.shipped)

private struct Parcel: DurableBehavior {
    static let kind = "parcel"
    enum Message: Codable { case ship(Int), shipped(JobOutcome<Done>), label(String), remind, due(Date) }
    var isShipped = false
    var label = ""
    var lateness: Double?
    var isDueByRealClock: Bool?

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .ship(let number): try turn.start(shipping, with: number)
        case .shipped: isShipped = true
        case .label(let text): label = text
        case .remind:
            let date = Date(timeIntervalSince1970: turn.now.timeIntervalSince1970.rounded(.up) + 2)
            try turn.startTimer("due", at: date, send: .due(date))
        case .due(let date):
            lateness = turn.now.timeIntervalSince(date)
            isDueByRealClock = Date() >= date
        }
    }
}

/// A later build, which lacks the message of the timer.
private struct NewParcel: DurableBehavior {
    static let kind = Parcel.kind
    enum Message: Codable { case remind }
    var isShipped = false
    var label = ""

    func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {}
}

/// What `explore` does to running attempts and to timers, and how its stories tell that.
@Suite(.admitted(.computing)) struct ExploredJobTests {
    private typealias Servers = SimulatedActorCluster<ActorRef<KeyedMessage<String, Parcel.Message>>>

    private let first = NodeID(1)

    private func start(
        _ simulation: Simulation,
        servers: Int = 1,
        _ work: @escaping @Sendable (Int, JobAttempt) async throws -> Void = { _, _ in }
    ) throws -> Servers {
        let servers = try Servers(simulation, servers: servers) { cluster in
            try cluster.run(shipping) {
                try await work($0, $1)
                return Done()
            }
            return try cluster.host(Parcel.self)
        }
        try simulation.advance(by: .seconds(2))
        return servers
    }

    private func story(seeds: Int = 1, _ body: (Simulation) throws -> Void) throws -> String {
        try #require(throws: ExplorationFailure.self) { try Simulation.explore(seeds: seeds) { try body($0) } }
            .description
    }

    @Test("a checkpoint before its effect is found, and the story names it", .proves("job-11"))
    func earlyCheckpoint() throws {
        func trial(_ simulation: Simulation, isEarly: Bool) throws {
            let written = SharedValue<Set<Int>>([])
            let servers = try start(simulation) { _, attempt in
                for batch in try (attempt.lastCheckpoint(as: Int.self) ?? 0)..<5 {
                    if isEarly { try attempt.saveCheckpoint(batch + 1) }
                    await simulation.sleep(for: .milliseconds(20))
                    try Task.checkCancellation()
                    written.value.insert(batch)
                    try attempt.saveCheckpoint(batch + 1)
                }
            }
            servers.injectFaults(for: .seconds(20))
            servers.program(on: first)?.send(.ship(1), to: "a")
            var isShipped = false
            for _ in 0..<25 where !isShipped {
                try simulation.advance(by: .seconds(1))
                isShipped = try servers.state(of: Parcel.self, key: "a")?.isShipped == true
            }
            if isShipped, written.value.count < 5 { simulation.fail("a batch is missing") }
        }
        let story = try story(seeds: 20) { try trial($0, isEarly: true) }
        #expect(story.contains("a batch is missing") && story.contains("saves checkpoint 1"), "\(story)")
        try Simulation.explore(seeds: 11) { try trial($0, isEarly: false) }
    }

    @Test(
        "the seeds cause each ending, and attempts overlap only on several servers",
        .proves("job-11"),
        arguments: [1, 3]
    )
    func endings(count: Int) throws {
        let overlaps = SharedValue(false)
        let coverage = try Simulation.cover(seeds: 11) { simulation in
            let running = SharedValue<Set<Int>>([])
            let servers = try start(simulation, servers: count) { number, _ in
                if !running.value.insert(number).inserted { overlaps.value = true }
                await simulation.sleep(for: .milliseconds(200))
                running.value.remove(number)
            }
            servers.injectFaults(for: .seconds(20))
            for number in 0..<12 { servers.program(on: first)?.send(.ship(number), to: "\(number)") }
            try simulation.advance(by: .milliseconds(500))
        }
        let missing = Surprise.Kind.endings.filter { coverage.surprises[$0.rawValue] == nil }
        #expect(missing == (count == 1 ? [.overlappingAttempts, .hungAttempt] : []) && overlaps.value == (count > 1))
    }

    @Test("with an odd seed a timer is late, but only during faults", .proves("job-11"), arguments: [false, true])
    func lateTimer(hasFaults: Bool) throws {
        var lateness: [Double?] = []
        try Simulation.explore(seeds: 2) { simulation in
            let servers = try start(simulation)
            servers.program(on: first)?.send(.remind, to: "a")
            try simulation.advance(by: .seconds(1))
            if hasFaults { servers.injectFaults(for: .seconds(3)) }
            try simulation.advance(by: .seconds(15))
            lateness.append(try servers.state(of: Parcel.self, key: "a")?.lateness)
        }
        let odd = try #require(lateness[1])
        let isLate = abs(odd) >= 0.001
        #expect(isLate == hasFaults, "\(lateness)")
        if !hasFaults { #expect(lateness[0] == 0) }
    }

    @Test("a run in the future shows a handler that reads the real clock", arguments: [0, 3_000_000_000])
    func realClock(shift: Int) throws {
        let simulation = Simulation(seed: 1)
        let servers = try start(simulation, servers: 3)
        for server in servers.servers { servers.setClockShift(of: server, seconds: shift) }
        try simulation.advance(by: .seconds(2))
        servers.program(on: first)?.send(.remind, to: "a")
        try simulation.advance(by: .seconds(4))
        #expect(try servers.state(of: Parcel.self, key: "a")?.isDueByRealClock == (shift == 0))
    }

    @Test("a story names a send that is lost with its server", arguments: ["in the mailbox", "waiting", "afterwards"])
    func lostSend(moment: String) throws {
        let story = try story { simulation in
            let servers = try start(simulation, servers: 3)
            let parcels = try #require(servers.program(on: first))
            servers.partition([first])
            if moment == "afterwards" { servers.kill(first) }
            parcels.send(.ship(1), to: "a")
            if moment == "waiting" { try simulation.advance(by: .milliseconds(100)) }
            servers.kill(first)
            try simulation.advance(by: .milliseconds(100))
            simulation.fail("nothing is shipped")
        }
        #expect(story.contains(" lost"), "\(story)")
    }

    @Test("a story names a graceful stop, and a stored message that a build cannot read")
    func deployment() throws {
        let story = try story { simulation in
            let isNew = SharedValue(false)
            let servers = try SimulatedActorCluster(simulation, servers: 1) { cluster in
                if isNew.value {
                    _ = try cluster.host(NewParcel.self)
                } else {
                    try cluster.host(Parcel.self).send(.remind, to: "a")
                }
            }
            try simulation.advance(by: .seconds(1))
            try simulation.run { await servers.stop(NodeID(1)) }
            isNew.value = true
            try servers.restart(first)
            try simulation.advance(by: .seconds(5))
            simulation.fail("no reminder")
        }
        for text in ["begins a graceful stop", "has stopped", "gets a stored message from its timer", "cannot read"] {
            #expect(story.contains(text) && !story.contains("crash"), "\(story)")
        }
    }

    @Test("a long story keeps the first of two equal attempts", arguments: [100, 1100])
    func firstOfTwo(messages: Int) throws {
        let story = try story { simulation in
            let servers = try start(simulation)
            defer { withExtendedLifetime(servers) {} }
            let parcels = try #require(servers.program(on: first))
            for number in [6, 7, 8] { parcels.send(.ship(number), to: "a") }
            try simulation.advance(by: .milliseconds(100))
            for index in 0..<messages { parcels.send(.label(String(repeating: "x", count: index % 23)), to: "a") }
            parcels.send(.ship(7), to: "a")
            try simulation.advance(by: .seconds(1))
            simulation.fail("shipped twice")
        }
        for text in ["ship#2 begins attempt 1: 7", "ship#2 ends attempt 1", "ship#4 begins attempt 1: 7", "left out"] {
            #expect(story.contains(text), "\(story)")
        }
    }
}
