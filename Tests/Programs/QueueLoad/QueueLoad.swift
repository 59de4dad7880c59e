import Conclave
import ConclaveCluster
import ConclaveRaft
import ConclaveSimulation
import Foundation

/// Runs an `OverloadTrial` in real time, and prints its result. Scripts/bench/overload calls it.
@main struct QueueLoad {
    /// The work sleeps, so that the callers need not compete with it for a processor.
    private static func work(milliseconds: Int) { Thread.sleep(forTimeInterval: Double(milliseconds) / 1000) }

    private struct Report: DurableBehavior {
        struct Message: Codable {
            let milliseconds: Int
            let reply: Reply<Done>
        }

        static let kind = "report"
        var count = 0

        mutating func receive(_ message: consuming Message, _ turn: inout Turn<Self>) {
            work(milliseconds: message.milliseconds)
            count += 1
            message.reply()
        }
    }

    private struct Tally: CodableStateMachine {
        var count = 0

        mutating func apply(_ milliseconds: Int) -> Int {
            count += 1
            return answer(milliseconds)
        }

        func answer(_ milliseconds: Int) -> Int {
            work(milliseconds: milliseconds)
            return count
        }
    }

    private typealias Attempt = @Sendable (_ number: Int) async throws -> Void

    private static let timeout = Duration.seconds(2)

    static func main() async throws {
        let arguments = CommandLine.arguments
        guard arguments.count == 5, let factor = Double(arguments[2]), let milliseconds = Int(arguments[3]),
            case let system = ActorSystem("load", failureOutput: .none),
            let attempt = try await start(arguments[1], milliseconds, in: arguments[4], system)
        else {
            print("usage: QueueLoad (key | pool | commands | queries) FACTOR MILLISECONDS DIRECTORY")
            exit(64)
        }
        try await attempt(-1)
        let capacity = 1000 / Double(milliseconds)
        let trial = OverloadTrial(capacity: capacity, factor: factor, timeout: timeout, clock: system.clock)
        let result = try await trial.run(attempt)
        print(result)
        exit(result.finding == nil ? 0 : 1)
    }

    private static func start(_ queue: String, _ milliseconds: Int, in directory: String, _ system: ActorSystem)
        async throws -> Attempt?
    {
        switch queue {
        case "key":
            let reports = try await ActorCluster(directory: directory, in: system).host(Report.self)
            return { number in
                _ = try await reports.ask("all", requestID: "\(number)", timeout: timeout) {
                    Report.Message(milliseconds: milliseconds, reply: $0)
                }
            }
        case "pool":
            let options = PoolOptions(runsOn: .ownThread)
            let pool = try WorkerPool(workers: 1, in: system, options: options) { (_: Int) in
                work(milliseconds: milliseconds)
            }
            return { try await pool.submit($0, timeout: timeout) }
        case "commands", "queries":
            var options = RaftNodeOptions(cluster: "load", id: NodeID(1), members: [NodeID(1)])
            options.isNewCluster = true
            let transport = RaftTransport.inMemory(RaftNetwork())
            let node = try RaftNode(
                options,
                machine: Tally(),
                storage: .directory(directory),
                transport: transport,
                in: system
            )
            let client = try RaftClient([node], in: system)
            if queue == "queries" { return { _ in _ = try await client.query(milliseconds, timeout: timeout) } }
            return { _ in _ = try await client.submit(milliseconds, timeout: timeout) }
        default: return nil
        }
    }
}
