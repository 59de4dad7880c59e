import ConclaveSimulation
import ConclaveTestSupport
import Foundation
import Testing

@testable import ConclaveCluster

private let day = Duration.seconds(86_400)
private let call = JobKind("call", input: Int.self, outcome: Reminder.Message.called)

private struct Reminder: DurableBehavior {
    static let kind = "reminder"
    enum Message: Codable { case remind(days: Int), due, call, called(JobOutcome<Done>) }
    var startedAt: Date?
    var waited: [Double] = []
    var outcome: JobOutcome<Done>?

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .remind(let days):
            startedAt = turn.now
            try turn.startTimer("due", after: day * days, send: .due)
        case .due: waited.append(turn.now.timeIntervalSince(startedAt ?? .distantPast))
        case .call: try turn.start(call, with: 0)
        case .called(let outcome): self.outcome = outcome
        }
    }
}

/// Reports the time on its own clock at each interval.
private struct Chime: Behavior {
    let interval: Duration
    let ring: @Sendable (Duration) -> Void
    var start: ActorClock.Instant?

    mutating func started(_ context: borrowing Context<Bool>) {
        start = context.now
        context.every(interval) { true }
    }

    func receive(_ message: consuming Bool, _ context: borrowing Context<Bool>) {
        ring(start?.duration(to: context.now) ?? .zero)
    }
}

private struct Office: Sendable {
    let simulation: Simulation
    let servers: SimulatedActorCluster<ActorRef<KeyedMessage<String, Reminder.Message>>>
    let warnings = SharedValue<[String]>([])

    init(seed: UInt64 = 1, _ setUp: @escaping @Sendable (ActorCluster) throws -> Void = { _ in }) throws {
        simulation = Simulation(seed: seed)
        servers = try SimulatedActorCluster(simulation, servers: 3) { [warnings] cluster in
            cluster.system.onLog(from: .warning) { warnings.value.append($0.text) }
            try setUp(cluster)
            return try cluster.host(Reminder.self)
        }
        try simulation.advance(by: .seconds(5))
    }

    func send(_ message: sending Reminder.Message, to key: String) throws {
        let reminders = try #require(servers.program(on: NodeID(1)))
        reminders.send(message, to: key)
    }

    func state(_ key: String) throws -> Reminder { try #require(try servers.state(of: Reminder.self, key: key)) }

    /// What an election, a lost lease or a lost connection would change.
    var standing: [String] {
        servers.servers.compactMap(servers.cluster).map {
            "\($0.replica.raft.status.current.term) \($0.localStatus.epoch ?? 0) \($0.status.singletons)"
                + "\($0.status.members.map(\.isConnected)) \($0.replica.view.clock.problem ?? "")"
        }
    }
}

@Suite(.admitted(.computing)) struct SkipTests {
    @Test("timers, retries and sleeps end in order, and the servers notice nothing", .proves("timer-12"))
    func order() throws {
        for seed: UInt64 in 1...3 {
            let events = SharedValue<[String]>([])
            let office = try Office(seed: seed) { cluster in
                try cluster.run(call) { _, attempt in
                    events.value.append("attempt \(attempt.number)")
                    if attempt.number < 3 { throw JobRetry("busy", after: day * 9) }
                    return Done()
                }
                _ = try cluster.singleton("chime") { _ in
                    Chime(interval: day * 13) { events.value.append("singleton \(Int($0 / day))") }
                }
            }
            let simulation = office.simulation
            let desk = try simulation.machine("desk") { _ in }.system
            _ = try desk.spawn { Chime(interval: day * 11) { events.value.append("actor \(Int($0 / day))") } }
            let server = try #require(office.servers.cluster(on: NodeID(2)))
            let connections = SharedValue(0)
            let listener = try desk.spawn { Chime(interval: day * 99) { _ in connections.value += 1 } }
            server.links.events.subscribe(listener) { _ in true }
            Task(executorPreference: server.system.taskExecutor) {
                try? await server.system.clock.sleep(for: day * 15)
                events.value.append("clock")
                await simulation.sleep(for: day * 2)
                events.value.append("sleep")
            }
            try office.send(.call, to: "call")
            for days in [10, 20, 31] {
                try office.send(.remind(days: days), to: "\(days)")
                Task(executorPreference: server.system.taskExecutor) {
                    _ = try? await server.wait(for: Reminder.self, key: "\(days)", timeout: day * 40) {
                        !$0.waited.isEmpty
                    }
                    events.value.append("timer \(days)")
                }
            }
            let standing = office.standing
            try simulation.skip(by: day * 30)
            #expect(
                events.value == [
                    "attempt 1", "attempt 2", "timer 10", "actor 11", "singleton 13", "clock", "sleep", "attempt 3",
                    "timer 20", "actor 22", "singleton 26",
                ],
                "seed \(seed)"
            )
            #expect(simulation.time == .seconds(5) + day * 30 && simulation.steps < 50_000)
            for days in [10, 20] {
                let late = try office.state("\(days)").waited.map { $0 - Double(days) * 86_400 }
                #expect(late.count == 1 && late.allSatisfy((0..<0.05).contains), "seed \(seed): \(late)")
            }
            try simulation.advance(by: .seconds(10))
            #expect(office.standing == standing && connections.value == 0, "seed \(seed)")
            #expect(office.warnings.value.allSatisfy { $0.contains("busy") }, "seed \(seed)")
            try simulation.skip(by: day * 2)
        }
    }

    @Test("a skip lets the others take over from a server that has just failed", arguments: [false, true])
    func afterFailure(isPartition: Bool) throws {
        let office = try Office()
        let keys = (0..<8).map(String.init)
        for key in keys { try office.send(.remind(days: 3), to: key) }
        try office.simulation.skip(by: day)
        let leader = try #require(office.servers.cluster(on: NodeID(1))?.status.leader)
        if isPartition { office.servers.partition([leader]) } else { office.servers.kill(leader) }
        try office.simulation.skip(by: day * 30)
        for key in keys { #expect(try office.state(key).waited.map { Int($0) } == [3 * 86_400]) }
    }

    @Test("a skip ends without a majority, and the timer fires when there is one again")
    func withoutMajority() throws {
        let office = try Office()
        try office.send(.remind(days: 3), to: "a")
        try office.simulation.skip(by: day)
        for id in [NodeID(2), NodeID(3)] { office.servers.cutPower(id) }
        try office.simulation.skip(by: day * 9)
        try office.servers.restart(NodeID(2))
        try office.simulation.skip(by: day)
        #expect(try office.state("a").waited.map { Int($0 / 86_400) } == [10])
    }

    @Test("clocks that drift and slow links do not disturb a skip")
    func driftAndDelay() throws {
        let office = try Office()
        office.servers.machine(of: NodeID(1)).setClockRate(partsPerMillion: 40_000)
        office.servers.machine(of: NodeID(2)).setClockRate(partsPerMillion: -40_000)
        var faults = NetworkFaults()
        faults.delay = .milliseconds(40) ... .milliseconds(60)
        office.servers.setNetworkFaults(faults)
        let standing = office.standing
        try office.send(.remind(days: 20), to: "a")
        try office.simulation.skip(by: day * 30)
        try office.simulation.advance(by: .seconds(5))
        #expect(try office.state("a").waited.map { Int($0) } == [20 * 86_400])
        #expect(office.standing == standing && office.warnings.value.isEmpty)
    }

    @Test("an attempt has its whole time limit during a skip, from its last checkpoint")
    func attempts() throws {
        let lasted = SharedValue<[Duration]>([])
        let office = try Office { cluster in
            let options = JobOptions(timeout: .seconds(12), checkpointRestartsTimeout: true, attempts: 1)
            try cluster.run(call, options: options) { [clock = cluster.system.clock] _, attempt in
                let start = clock.now
                defer { lasted.value.append(start.duration(to: clock.now)) }
                try await clock.sleep(for: .seconds(3))
                try attempt.saveCheckpoint(1)
                try await clock.sleep(for: day)
                return Done()
            }
        }
        try office.simulation.skip(by: day)
        try office.send(.call, to: "a")
        try office.simulation.skip(by: day * 2)
        #expect(lasted.value.map { ($0 / .seconds(1)).rounded() } == [15])
        #expect(try office.state("a").outcome != nil)
    }

    @Test("a skip repeats with its seed, also after random faults")
    func repeatable() throws {
        try Simulation.twice(seed: 5) { simulation in
            let servers = try SimulatedActorCluster(simulation, servers: 3) { try $0.host(Reminder.self) }
            try simulation.advance(by: .seconds(3))
            servers.program(on: NodeID(1))?.send(.remind(days: 2), to: "a")
            try simulation.advance(by: .seconds(1))
            servers.injectFaults(for: .seconds(10))
            try simulation.skip(by: day * 3)
            #expect(try servers.state(of: Reminder.self, key: "a")?.waited.map { Int($0) } == [2 * 86_400])
        }
    }
}
