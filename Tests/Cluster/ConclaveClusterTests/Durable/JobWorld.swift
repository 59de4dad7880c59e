import ConclaveSimulation
import Synchronization
import Testing

@testable import ConclaveCluster

struct Errand: DurableJob {
    static let kind = "errand"
    static let trapsIfFailed = "traps if failed"
    let name: String
    var padding: [UInt8] = []

    func message(for outcome: JobOutcome<String>) -> Errands.Message {
        if case .failed = outcome { precondition(name != Self.trapsIfFailed, "the test's message traps") }
        return .ended(name, outcome)
    }
}

/// Starts errands, and keeps their outcomes.
struct Errands: DurableBehavior {
    static let kind = "errands"

    enum Message: Codable {
        case start([Errand], throwsAfterwards: Bool = false, Reply<[String]>)
        case cancel(String, Reply<Done>)
        case delete(starting: [Errand] = [], keepsJobs: Bool = false, Reply<Done>)
        case ended(String, JobOutcome<String>)
    }

    var jobs: [String: JobID] = [:]
    var outcomes: [String: [JobOutcome<String>]] = [:]

    mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) throws {
        switch message {
        case .start(let errands, let throwsAfterwards, let reply):
            for errand in errands { jobs[errand.name] = try turn.start(errand) }
            if throwsAfterwards { throw Journal.Refusal() }
            reply(errands.compactMap { jobs[$0.name]?.key })
        case .cancel(let name, let reply):
            if let job = jobs[name] { try turn.cancel(job) }
            reply()
        case .delete(let errands, let keepsJobs, let reply):
            for errand in errands { try turn.start(errand) }
            if keepsJobs { turn.delete(keepingJobs: true) } else { turn.delete() }
            reply()
        case .ended(let name, let outcome): outcomes[name, default: []].append(outcome)
        }
    }
}

/// A simulated cluster whose servers run errands, and record each attempt.
struct JobWorld: Sendable {
    struct Attempt {
        let name: String
        let key: String
        let number: Int
        let server: NodeID
        let beganAt: Duration
        var endedAt: Duration?
    }

    typealias Work = @Sendable (Errand, JobAttempt, ActorCluster) async throws -> String

    private final class Record: Sendable {
        let attempts = Mutex<[Attempt]>([])
        let lines = Mutex<[LogLine]>([])
    }

    let simulation: Simulation
    let servers: SimulatedActorCluster<ActorRef<KeyedMessage<String, Errands.Message>>>
    private let record = Record()

    init(
        seed: UInt64 = 1,
        servers count: Int = 3,
        limit: Int = 16,
        timeout: Duration = .seconds(600),
        attempts: Int? = nil,
        options: (inout ActorClusterOptions) -> Void = { _ in },
        _ work: @escaping Work
    ) throws {
        let jobs = JobOptions(limit: limit, timeout: timeout, attempts: attempts)
        try self.init(seed: seed, servers: count, jobs: jobs, options: options, work)
    }

    init(
        seed: UInt64 = 1,
        servers count: Int = 3,
        jobs: JobOptions,
        options: (inout ActorClusterOptions) -> Void = { _ in },
        _ work: @escaping Work
    ) throws {
        simulation = Simulation(seed: seed)
        servers = try SimulatedActorCluster(simulation, servers: count, options: options) {
            [record, weak simulation] cluster in
            cluster.system.onLog(from: .warning) { line in record.lines.withLock { $0.append(line) } }
            try cluster.run(Errand.self, options: jobs) {
                [weak simulation, weak cluster] job, attempt in
                guard let cluster, let now = simulation?.time else { throw CancellationError() }
                let entry = Attempt(
                    name: job.name,
                    key: attempt.key,
                    number: attempt.number,
                    server: cluster.id,
                    beganAt: now
                )
                let index = record.attempts.withLock {
                    $0.append(entry)
                    return $0.count - 1
                }
                defer { record.attempts.withLock { [now = simulation?.time] in $0[index].endedAt = now } }
                return try await work(job, attempt, cluster)
            }
            return try cluster.host(Errands.self)
        }
        try simulation.advance(by: .seconds(3))
    }

    /// Each errand returns its name at once.
    init(seed: UInt64 = 1) throws { try self.init(seed: seed, servers: 3) { job, _, _ in job.name } }

    var attempts: [Attempt] { record.attempts.withLock { $0 } }
    var warnings: [String] { record.lines.withLock { $0.map(\.text) } }
    var lines: [LogLine] { record.lines.withLock { $0 } }
    var running: [NodeID] { servers.servers.filter { servers.cluster(on: $0) != nil } }

    func cluster(_ server: NodeID? = nil) throws -> ActorCluster {
        try #require(servers.cluster(on: server ?? running[0]))
    }

    func ask<Value: Sendable>(
        _ key: String = "s",
        timeout: Duration = .seconds(5),
        _ message: @escaping @Sendable (Reply<Value>) -> Errands.Message
    ) throws -> Value {
        let senders = try #require(servers.program(on: running[0]))
        return try simulation.run { try await senders.ask(key, timeout: timeout) { message($0) } }
    }

    /// Returns the jobs' keys, once their first attempts have had time to begin.
    @discardableResult
    func start(_ names: [String]) throws -> [String] {
        let keys = try ask { .start(names.map { Errand(name: $0) }, $0) }
        try simulation.advance(by: .milliseconds(200))
        return keys
    }

    /// The outcomes after this much more time.
    func outcomes(after time: Duration = .seconds(1), on server: NodeID? = nil) throws -> [String: [JobOutcome<String>]]
    {
        try simulation.advance(by: time)
        let cluster = try cluster(server)
        return try simulation.run { try await cluster.wait(for: Errands.self, key: "s") { _ in true } }.outcomes
    }

    /// What operators see of a job.
    func json(of key: String) throws -> String {
        let directory = try cluster().durableActors
        return try simulation.run { try await directory.actor(key, of: "conclave.job/errand").stateJSON ?? "" }
    }

    /// The keys of the jobs that have no outcome yet.
    func storedJobs() throws -> [String] {
        let directory = try cluster().durableActors
        return try simulation.run { try await directory.keys(of: "conclave.job/errand") }
    }
}

extension JobWorld {
    /// Work that takes this long, and returns the errand's name.
    static func taking(_ time: Duration) -> Work {
        { job, _, cluster in
            try await cluster.system.clock.sleep(for: time)
            return job.name
        }
    }
}

extension JobOptions {
    static var endingBlamedJobs: JobOptions {
        var options = JobOptions(timeout: .seconds(600))
        options.endsBlamedJobs = true
        return options
    }
}

/// A value that a test and its simulated servers share.
final class SharedValue<Value: Sendable>: Sendable {
    private struct Box { var value: Value }

    private let box: Mutex<Box>

    init(_ value: Value) { box = Mutex(Box(value: value)) }

    var value: Value {
        get { box.withLock { $0.value } }
        set { box.withLock { $0.value = newValue } }
    }
}
