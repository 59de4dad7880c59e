internal import Conclave
internal import ConclaveActorSimulation
internal import ConclaveCluster
internal import ConclaveRaft
internal import RaftCore

/// A run without faults: an `OverloadTrial` of a durable key, a pool or a `RaftClient`, as the seed chooses.
///
/// It also checks that no refused call has taken effect.
struct Overloads: Sendable {
    private enum Queue: String, CaseIterable { case durableKey = "durable-key", pool, raftClient = "raft-client" }

    private struct Ledger: DurableBehavior {
        struct Message: Codable {
            let number: Int
            let reply: Reply<Done>
        }

        static let kind = "ledger"
        var numbers: [Int] = []

        mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
            numbers.append(message.number)
            message.reply()
        }
    }

    private struct Tally: CodableStateMachine {
        var count = 0

        mutating func apply(_ command: Int) -> Int {
            count += 1
            return count
        }

        func answer(_ query: Int) -> Int { count }

        func prepareSnapshot() -> Self { self }
    }

    private let simulation: Simulation
    private let options: RaftRunOptions
    private let queue: Queue
    private let factor: Double
    private let timeout: Duration
    /// What one request takes, except for a `RaftClient`.
    private let workTime: Duration
    private let workerCount: Int

    init(_ simulation: Simulation, _ options: RaftRunOptions) {
        self.simulation = simulation
        self.options = options
        var random = simulation.makeRandom()
        queue = Queue.allCases[Int(simulation.seed % 3)]
        factor = simulation.seed % 6 < 3 ? 2 : 10
        timeout = queue == .raftClient ? .seconds(5) : (.seconds(2) ... .seconds(10)).draw(&random)
        // Some take more than the tenth that the rule always leaves.
        workTime = (timeout / 100...timeout / 6).draw(&random)
        workerCount = Int.random(in: 1...4, using: &random)
    }

    func run() throws -> RaftRunReport {
        let result =
            switch queue {
            case .durableKey: try overloadKey()
            case .pool: try overloadPool()
            case .raftClient: try overloadClient()
            }
        let story = "a \(queue.rawValue) at \(Int(factor)) times its capacity: \(result)"
        if result.finding != nil { throw SimulationError.violation("overload: \(story)") }
        return RaftRunReport(
            seed: simulation.seed,
            signature: simulation.signature,
            virtualTime: simulation.time,
            operations: result.attemptCount,
            answered: result.answerCount,
            commits: 0,
            elections: 0,
            faults: 0,
            refusals: 0,
            procedureCounts: [queue.rawValue: 1],
            story: options.tellsStory ? [story] : []
        )
    }

    private func trial(
        capacity: Double,
        on clock: ActorClock,
        _ attempt: @escaping @Sendable (Int) async throws -> Void
    )
        throws -> OverloadTrial.Result
    {
        let trial = OverloadTrial(capacity: capacity, factor: factor, timeout: timeout, clock: clock)
        return try simulation.run(deadline: timeout * 20) { try await trial.run(attempt) }
    }

    private func requireNone(of refused: Set<Int>, among done: [Int]) throws {
        guard let number = done.first(where: refused.contains) else { return }
        throw SimulationError.violation("overload: the refused call \(number) has taken effect")
    }

    // MARK: Queues

    /// The callers use all servers.
    private func overloadKey() throws -> OverloadTrial.Result {
        let servers = try SimulatedActorCluster(simulation, servers: options.nodes) { options in
            options.durable.changeHooks { [workTime] in $0.callTime = { _ in workTime } }
        } setUp: {
            (ledgers: try $0.host(Ledger.self), clock: $0.system.clock)
        }
        defer { end { for id in servers.servers { servers.kill(id) } } }
        try simulation.advance(by: .seconds(10))
        let programs = servers.servers.compactMap(servers.program)
        guard programs.count == options.nodes else { throw Unsettled(description: "a server has not started") }
        let result = try trial(capacity: .seconds(1) / workTime, on: programs[0].clock) { [timeout] number in
            _ = try await programs[number % programs.count].ledgers.ask("key", requestID: "\(number)", timeout: timeout)
            {
                Ledger.Message(number: number, reply: $0)
            }
        }
        try requireNone(of: result.refused, among: servers.state(of: Ledger.self, key: "key")?.numbers ?? [])
        return result
    }

    private func overloadPool() throws -> OverloadTrial.Result {
        let system = try simulation.machine("pool") { _ in }.system
        let done = Guarded<[Int]>([])
        let pool = try WorkerPool(workers: workerCount, in: system) { [simulation, workTime] (number: Int) in
            done.withLock { $0.append(number) }
            await simulation.sleep(for: workTime)
        }
        defer { end { pool.stop() } }
        let result = try trial(capacity: .seconds(workerCount) / workTime, on: system.clock) { [timeout] in
            try await pool.submit($0, timeout: timeout)
        }
        try requireNone(of: result.refused, among: done.withLock { $0 })
        return result
    }

    /// A simulated state machine takes no time, so slow disks and the session's window limit the capacity.
    private func overloadClient() throws -> OverloadTrial.Result {
        let nodes = try SimulatedCluster(simulation, nodes: options.nodes) { _ in Tally() }
        defer { end { for id in nodes.nodes { nodes.kill(id) } } }
        let programs = try nodes.startProgram { node, system in (try RaftClient([node], in: system), system.clock) }
        guard let (client, clock) = programs.program(on: nodes.nodes[0]) else {
            throw Unsettled(description: "no program runs")
        }
        _ = try simulation.run { try await client.submit(0, timeout: .seconds(30)) }
        for id in nodes.nodes { nodes.machine(of: id).slowDisk(by: .milliseconds(400)) }
        let burst = 1024
        let start = simulation.time
        try simulation.run {
            try await withThrowingDiscardingTaskGroup { calls in
                for _ in 0..<burst { calls.addTask { _ = try await client.submit(0, timeout: .seconds(30)) } }
            }
        }
        let result = try trial(capacity: .seconds(burst) / (simulation.time - start), on: clock) { [timeout] in
            _ = try await client.submit($0, timeout: timeout)
        }
        let count = try simulation.run { try await client.query(0) } - burst - 1
        guard (result.answerCount...result.answerCount + result.unknownCount).contains(count) else {
            throw SimulationError.violation("overload: \(count) commands were applied; \(result)")
        }
        return result
    }

    /// The running actors refer to the simulation.
    private func end(_ stop: () -> Void) {
        stop()
        try? simulation.advance(by: .seconds(1))
    }
}
