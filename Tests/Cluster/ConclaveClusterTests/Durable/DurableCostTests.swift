import Conclave
import ConclaveSimulation
import ConclaveTestSupport
import Testing

@testable import ConclaveCluster

private struct Chore: DurableJob {
    static let kind = "chore"

    func message(for outcome: JobOutcome<Int>) -> Chores.Message { .ended }
}

private struct Chores: DurableBehavior {
    static let kind = "chores"

    enum Message: Codable {
        case write(Reply<Done>)
        case start(Reply<Done>)
        case read(Reply<Done>)
        case ended
    }

    var changes = 0

    func receiveReadOnly(_ message: Message) -> Bool {
        guard case .read(let reply) = message else { return false }
        reply()
        return true
    }

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        changes += 1
        switch message {
        case .write(let reply): reply()
        case .start(let reply):
            try turn.start(Chore())
            reply()
        case .read, .ended: break
        }
    }
}

/// Counts the allocations of a whole simulated server, from the caller through the log and back.
///
/// The limits are about 3 % above the counts. Unoptimized code allocates many times as often as a release build.
@Suite(
    .admitted(.alone),
    .timeLimit(.minutes(3)),
    .enabled(if: Steps.areCounted, "this build or system cannot count steps")
)
struct DurableCostTests {
    private typealias Reference = ActorRef<KeyedMessage<String, Chores.Message>>

    private static let callers = 32
    private static let rounds = 10

    /// - Parameter turns: how many turns follow from one call. The count ends when they have all run.
    private func allocations(
        turns: Int = 1,
        of call: @escaping @Sendable (Reference, _ key: String, _ number: Int) async throws -> Done
    ) throws -> Double {
        let simulation = Simulation(seed: 1)
        let servers = try SimulatedActorCluster(simulation, servers: 1) {
            $0.durable.changeHooks { $0.recountsTable = false }
        } setUp: { cluster in
            try cluster.run(Chore.self, options: JobOptions(limit: Self.callers)) { _, _ in 0 }
            return try cluster.host(Chores.self)
        }
        try simulation.advance(by: .seconds(3))
        let cluster = try #require(servers.cluster(on: servers.servers[0]))
        let chores = try #require(servers.program(on: cluster.id))
        var numbers = 0..<0
        let count = try Steps.allocations(per: Self.callers * Self.rounds) {
            numbers = numbers.upperBound..<numbers.upperBound + Self.rounds
            try simulation.run { [numbers] in
                try await withThrowingDiscardingTaskGroup { group in
                    for key in (0..<Self.callers).map({ "\($0)" }) {
                        group.addTask {
                            for number in numbers { _ = try await call(chores, key, number) }
                            guard turns > 1 else { return }
                            let changes = turns * numbers.upperBound
                            _ = try await cluster.wait(for: Chores.self, key: key) { $0.changes == changes }
                        }
                    }
                }
            }
        }
        try #require(count >= 10, "the counter does not see the simulation")
        return count
    }

    @Test("a durable turn stays within its allocations")
    func turn() throws {
        let count = try allocations { chores, key, _ in try await chores.ask(key) { .write($0) } }
        #expect(count < 228)
    }

    @Test("a durable turn with a request id stays within its allocations")
    func turnWithRequestID() throws {
        let count = try allocations { try await $0.ask($1, requestID: "\($2)") { .write($0) } }
        #expect(count < 347)
    }

    // Counts the messages between actors, including those that an actor sends to itself.
    @Test("one caller's ask on a lone server stays within its hand-offs", arguments: [(true, 12), (false, 7)])
    func handOffs(writes: Bool, messages: Int) throws {
        let simulation = Simulation(seed: 2)
        let servers = try SimulatedActorCluster(simulation, servers: 1) { try $0.host(Chores.self) }
        let server = servers.servers[0]
        try simulation.advance(by: .seconds(3))
        servers.setRunsAlone(server, true)
        servers.kill(server)
        try servers.restart(server)
        try simulation.advance(by: .seconds(3))
        let chores = try #require(servers.program(on: server))
        let counts = try simulation.run {
            _ = try await chores.ask("a") { .write($0) }
            var counts: [Int] = []
            for _ in 0..<21 {
                let start = SimulatedThread.sendCount
                _ = try await chores.ask("a") { writes ? .write($0) : .read($0) }
                counts.append(Int(SimulatedThread.sendCount &- start))
            }
            return counts
        }
        // The median leaves out ticks.
        #expect(counts.sorted()[10] == messages)
    }

    @Test("a job, with the turns of its start and outcome, stays within its allocations")
    func job() throws {
        let count = try allocations(turns: 2) { chores, key, _ in try await chores.ask(key) { .start($0) } }
        #if compiler(>=6.3)
            #expect(count < 1090)
        #else
            #expect(count < 1085)
        #endif
    }
}
