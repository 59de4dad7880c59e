import Conclave
import ConclaveKeyValue
import ConclaveNet
import ConclaveRaft
import ConclaveRaftLog
import Dispatch
import RaftCore
import SocketTestSupport
import Synchronization

@testable import ConclaveAdmin
@testable import ConclaveCommand
@testable import ConclaveLauncher
@testable import ConclaveProgram

/// Servers as `conclave node` runs them, but in this process, with logs in memory and on free ports.
final class AdminCluster: Sendable {
    private struct Node: Sendable {
        let system: ActorSystem
        let server: RaftServer<KeyValueMachine>
        let service: KeyValueService
    }

    private struct Ports: Sendable {
        let peers: Socket
        let clients: Socket
    }

    private let cluster = ClusterID(high: UInt64.random(in: .min ... .max), low: 1)
    private let ports: [NodeID: Ports]
    private let nodes = Mutex<[NodeID: Node]>([:])
    let founders: [NodeID]
    private let clientLimits: ClientLimits
    private let password: Secret?
    private let memoryLimits: [NodeID: MemoryLimit]

    /// - Parameter others: servers that wait to be added.
    init(
        _ count: UInt64,
        others: UInt64 = 0,
        clientLimits: ClientLimits = ClientLimits(),
        password: Secret? = nil,
        memoryLimits: [NodeID: MemoryLimit] = [:]
    ) throws {
        self.clientLimits = clientLimits
        self.password = password
        self.memoryLimits = memoryLimits
        founders = (1...count).map { NodeID($0) }
        let all = (1...count + others).map { NodeID($0) }
        ports = try Dictionary(
            uniqueKeysWithValues: all.map { id in
                (
                    id,
                    Ports(
                        peers: try Socket.listen(on: .loopback(port: 0)),
                        clients: try Socket.listen(on: .loopback(port: 0))
                    )
                )
            }
        )
        for id in all { try start(id) }
    }

    /// The address for other servers.
    func peerAddress(_ id: NodeID) -> String { Self.text(ports[id]?.peers.localAddress) }

    /// The address for clients.
    func clientAddress(_ id: NodeID) -> String { Self.text(ports[id]?.clients.localAddress) }

    private static func text(_ address: SocketAddress?) -> String {
        guard let address else { preconditionFailure("a socket that listens nowhere") }
        return "\(address)"
    }

    private func start(_ id: NodeID) throws {
        guard let sockets = ports[id] else { preconditionFailure("no server \(id)") }
        var options = WriteAheadLog.Options()
        options.segmentSizeBytes = 1 << 20
        options.zeroAheadBytes = 0
        let disk = MemoryDisk(location: "disk of \(id)")
        let (log, recovered) = try WriteAheadLog.openServer(id, of: cluster, on: disk, options: options)
        let incarnation = recovered.identity.incarnation
        let founding = Configuration(
            voters: founders,
            records: founders.map { MemberRecord($0, peerAddress: peerAddress($0)) }
        )
        var configuration = RaftServerConfiguration(
            id: id,
            founders: founders.contains(id) ? founding : .unknown,
            seed: UInt64.random(in: .min ... .max),
            process: UInt64.random(in: .min ... .max)
        )
        configuration.isNewCluster = founders.count == 1
        configuration.options.memoryLimit = memoryLimits[id]
        // Slow enough that no leader is deposed on a busy machine.
        configuration.options.tick = .milliseconds(memoryLimits.isEmpty ? 60 : 150)
        configuration.own = MemberRecord(
            id,
            peerAddress: peerAddress(id),
            clientAddress: clientAddress(id),
            incarnation: incarnation
        )
        let handshake = Handshake(cluster: cluster.number, node: id, incarnation: incarnation)
        var transport = TCPTransport.Configuration(handshake: handshake, peers: [:])
        transport.acceptsStrangers = true
        let system = ActorSystem.pauseless("\(id)")
        let store = StoreBoard()
        let server = try RaftServer(
            configuration,
            machine: KeyValueMachine(board: store),
            log: log,
            recovered: recovered,
            transport: TCPTransport(
                listeningOn: sockets.peers,
                transport,
                events: system.socketEvents(.urgent)
            ),
            in: system,
            onFailure: { _ in }
        )
        let information = ServerInformation(
            of: server,
            store: store,
            clientPort: Int(sockets.clients.localAddress?.port ?? 0),
            conclaveVersion: conclaveVersion,
            clusterID: "\(cluster)",
            incarnation: incarnation
        )
        let service = KeyValueService(
            server,
            information: information,
            limits: clientLimits,
            password: password
        )
        try service.listen(on: sockets.clients, events: system.socketEvents(), in: system, shardCount: 2)
        nodes.withLock { $0[id] = Node(system: system, server: server, service: service) }
    }

    func service(_ id: NodeID) -> KeyValueService? { nodes.withLock { $0[id]?.service } }

    func stop(_ id: NodeID) async {
        await nodes.withLock { $0.removeValue(forKey: id) }?.system.shutdown()
    }

    /// Finishes the commands of a server's clients, as a server does before it stops.
    func finishClients(of id: NodeID, within limit: Duration) async {
        await nodes.withLock { $0[id] }?.service.finish(within: limit)
    }

    func shutdown() async {
        for id in ports.keys.sorted() { await stop(id) }
    }

    func status(_ id: NodeID) -> RaftStatus {
        guard let node = nodes.withLock({ $0[id] }) else { preconditionFailure("\(id) is not running") }
        return node.server.status.current
    }

    /// Waits until all founders follow the same leader and know each other's data directories.
    func leader() async -> NodeID {
        while true {
            let leaders = Set(founders.map { status($0).leader })
            let areKnown = founders.allSatisfy { id in
                status(id).configuration.records.count { $0.incarnation != nil } == founders.count
            }
            if leaders.count == 1, let leader = leaders.first ?? nil, areKnown { return leader }
            await Task.yield()
        }
    }

    /// The result of a `conclave` command.
    struct Outcome: Sendable {
        var code: ExitCode
        var output = ""
        var error = ""
        var lines: [Substring] { output.split(separator: "\n") }
    }

    /// Runs a verb on its own thread, because it blocks. Asks all servers unless `endpoints` are given.
    func conclave(_ words: String..., endpoints: [String]? = nil, patience: Patience = .endless) async -> Outcome {
        await conclave(words: words, endpoints: endpoints, patience: patience)
    }

    func conclave(words: [String], endpoints: [String]? = nil, patience: Patience = .endless) async -> Outcome {
        let endpoints = endpoints ?? ports.keys.sorted().map(clientAddress)
        let arguments = words + ["--endpoints", endpoints.joined(separator: ",")]
        return await withCheckedContinuation { continuation in
            DispatchQueue(label: "verb").async {
                continuation.resume(returning: Self.run(arguments, patience: patience))
            }
        }
    }

    /// Runs the command as the process does, and captures its output.
    static func run(_ arguments: [String], patience: Patience = .endless) -> Outcome {
        do {
            guard case .admin(var options) = try CommandLineRequest(arguments: arguments) else {
                preconditionFailure("\(arguments) is not an administrative command")
            }
            options.patience = patience
            var output = ""
            do throws(CommandFailure) {
                let code = try runAdmin(options) { output += $0 }
                return Outcome(code: code, output: output)
            } catch {
                return Outcome(code: error.code, output: output, error: error.message)
            }
        } catch {
            return Outcome(code: .usage, error: error.description)
        }
    }
}

/// A timeout that no test reaches.
let endlessSeconds = 86_400

extension Patience {
    static var endless: Patience {
        var patience = Patience()
        patience.allSeconds = endlessSeconds
        return patience
    }
}

/// For blocking code, because Swift's task threads are few.
func onOwnThread<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async throws -> Value {
    try await withCheckedThrowingContinuation { continuation in
        DispatchQueue(label: "blocking").async { continuation.resume(with: Result { try body() }) }
    }
}
