import Conclave
import ConclaveKeyValue
import ConclaveNet
import ConclaveRaft
import ConclaveRaftLog
import Dispatch
import RaftCore
import RaftTestSupport

@testable import ConclaveAdmin
@testable import ConclaveCommand
@testable import ConclaveLauncher
@testable import ConclaveProgram

extension TestCluster<KeyValueMachine> {
    /// Servers as `conclave node` runs them, but in this process, with logs in memory and on free ports.
    ///
    /// - Parameter others: servers that wait to be added.
    static func ofStore(
        _ count: Int,
        others: Int = 0,
        clientLimits: ClientLimits = ClientLimits(),
        password: Secret? = nil,
        memoryLimits: [NodeID: MemoryLimit] = [:]
    ) throws -> TestCluster {
        try TestCluster(
            founders: count,
            starting: count + others,
            links: .tcp,
            program: { store(clientLimits, password) },
            configure: { configuration in
                configuration.options.memoryLimit = memoryLimits[configuration.id]
                // Slow enough that no leader is deposed on a busy machine.
                configuration.options.tick = .milliseconds(memoryLimits.isEmpty ? 60 : 150)
            }
        )
    }

    private static func store(_ limits: ClientLimits, _ password: Secret?) -> Program {
        let store = SharedStoreState()
        return Program(KeyValueMachine(sharedState: store)) { node, clients, system in
            let information = ServerInformation(
                of: node.server,
                store: store,
                clientPort: Int(clients.localAddress?.port ?? 0),
                conclaveVersion: conclaveVersion,
                clusterID: "\(node.identity.cluster)",
                incarnation: node.identity.incarnation
            )
            let service = KeyValueService(node.server, information: information, limits: limits, password: password)
            try service.listen(on: clients, events: system.socketEvents(), in: system, shardCount: 2)
            return service
        }
    }

    func service(_ id: NodeID) -> KeyValueService? { service(id, as: KeyValueService.self) }

    /// Finishes the commands of a server's clients, as a server does before it stops.
    func finishClients(of id: NodeID, within limit: Duration) async { await service(id)?.finish(within: limit) }

    /// Runs a subcommand on its own thread, because it blocks. Asks all servers unless `endpoints` are given.
    func conclave(_ words: String..., endpoints: [String]? = nil, timeouts: TimeoutOverrides = .endless) async
        -> SubcommandOutcome
    {
        await conclave(words: words, endpoints: endpoints, timeouts: timeouts)
    }

    func conclave(words: [String], endpoints: [String]? = nil, timeouts: TimeoutOverrides = .endless) async
        -> SubcommandOutcome
    {
        let endpoints = endpoints ?? disks.keys.sorted().map(clientAddress)
        let arguments = words + ["--endpoints", endpoints.joined(separator: ",")]
        return await withCheckedContinuation { continuation in
            DispatchQueue(label: "subcommand").async {
                continuation.resume(returning: SubcommandOutcome.run(arguments, timeouts: timeouts))
            }
        }
    }
}

/// The result of a `conclave` command.
struct SubcommandOutcome: Sendable {
    var code: ExitCode
    var output = ""
    var error = ""
    var lines: [Substring] { output.split(separator: "\n") }

    /// Runs the command as the process does, and captures its output.
    static func run(_ arguments: [String], timeouts: TimeoutOverrides = .endless) -> SubcommandOutcome {
        do {
            guard case .admin(var options) = try CommandLineRequest(arguments: arguments) else {
                preconditionFailure("\(arguments) is not an administrative command")
            }
            options.timeouts = timeouts
            var output = ""
            do throws(CommandFailure) {
                let code = try runAdmin(options) { output += $0 }
                return SubcommandOutcome(code: code, output: output)
            } catch {
                return SubcommandOutcome(code: error.code, output: output, error: error.message)
            }
        } catch {
            return SubcommandOutcome(code: .usage, error: error.description)
        }
    }
}

/// A timeout that no test reaches.
let endlessSeconds = 86_400

extension TimeoutOverrides {
    static var endless: TimeoutOverrides {
        var timeouts = TimeoutOverrides()
        timeouts.allSeconds = endlessSeconds
        return timeouts
    }
}

/// For blocking code, because Swift's task threads are few.
func onOwnThread<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value {
    try await withCheckedThrowingContinuation { continuation in
        DispatchQueue(label: "blocking").async { continuation.resume(with: Result { try body() }) }
    }
}
